"""A cache that the processes of all regions share, in process.

    import geolru

    cache = geolru.Cache.from_env(capacity_bytes="256MiB", ttl="10m")

    @cache.cached(ttl=60, key="user:{user_id}")
    def user(user_id):
        return {"id": user_id, "name": "Ada"}  # Read your database here.

    user(42)             # Loads once for the whole region.
    user(42)             # A memory read.
    user.invalidate(42)  # Reaches every process, a network hop later.

With GEOLRU_URL set, the process follows a cluster's servers. Without any variable, the cache is local.
"""
from . import _interpreter  # noqa: F401
from ._cache import Cache
from ._codecs import Codec
from ._core import version as __version__
from ._decisions import KEEP, Unreachable
from ._options import Duration, Key, Loaded, ManualClock, Reach, WriteToken
from ._protocols import CachedFunction
from ._records import Event, Found, Health, Member, Problem, Staleness, Stats, Usage, Why
from ._test_cluster import TestCluster
from ._warnings import AmbiguousKeyWarning, ResultTypeWarning
from ._watch import Subscription
from ._workers import open_all

__all__ = [
    "KEEP", "AmbiguousKeyWarning", "Cache", "CachedFunction", "Codec", "Duration", "Event", "Found", "Health",
    "Key", "Loaded", "ManualClock", "Member", "Problem", "Reach", "ResultTypeWarning", "Staleness", "Stats",
    "Subscription", "TestCluster", "Unreachable", "Usage", "Why", "WriteToken", "__version__", "open_all",
]
