"""A cache that the processes of all regions share, in process.

    cache = geolru.Cache(ttl=600, region="eu-west", listen=":7400", seeds=["cache.us.internal:7400"])

    @cache.cached(ttl=60)
    def user(user_id: int) -> dict[str, str]: ...

Each process holds a replica, so a hit is a memory read. Writes reach the other processes a network hop later.
"""
from . import _interpreter  # noqa: F401
from ._cache import Cache
from ._codecs import Codec
from ._core import version as __version__
from ._decisions import KEEP, Unreachable
from ._options import Duration, Key, Loaded, ManualClock, Reach, WriteToken
from ._protocols import CachedFunction
from ._records import Event, Found, Health, Member, Problem, Staleness, Stats, Usage, Why
from ._warnings import AmbiguousKeyWarning, ResultTypeWarning
from ._watch import Subscription
from ._workers import open_all

__all__ = [
    "KEEP", "AmbiguousKeyWarning", "Cache", "CachedFunction", "Codec", "Duration", "Event", "Found", "Health",
    "Key", "Loaded", "ManualClock", "Member", "Problem", "Reach", "ResultTypeWarning", "Staleness", "Stats",
    "Subscription", "Unreachable", "Usage", "Why", "WriteToken", "__version__", "open_all",
]
