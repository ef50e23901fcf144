"""Warns of a back end whose cache is not shared with the other workers of its server."""
import hashlib
import os
import time

from . import _base, _markers, _process, _servers
from ._replica import Replica

_SIBLING_SECONDS = 3
_POLL_SECONDS = 0.05


def _warn_once(advice: str) -> None:
    if _markers.claim(f"unshared-{os.getpgrp()}"):
        _process.logger.warning("Each worker of this server has its own cache, so they share no logins, "
                                "locks or invalidations; %s", advice)


def warn_if_local(cache: _base.Base, advice: str) -> None:
    if not cache._options.summary()["replicated"] and _servers.worker_count() > 1:
        _warn_once(advice)


def warn_if_alone(replica: Replica, name: str, advice: str) -> None:
    """Warns, after a while, if a sibling has opened the cache `name` and this member has not found it.

    Workers open their caches at their first request, so a member may rightly be alone for a long time. The
    first worker to open the cache therefore claims a marker, and only the later ones expect a sibling.
    """
    marker = f"opened-{os.getpgrp()}-{os.getppid()}-{hashlib.sha256(name.encode()).hexdigest()[:16]}"

    def watch() -> None:
        deadline = time.monotonic() + _SIBLING_SECONDS
        while not replica.node.stats()["links_opened"] and _markers.is_claimed(marker):
            if time.monotonic() > deadline:
                return _warn_once(advice)
            time.sleep(_POLL_SECONDS)

    if replica.has_threads and not _markers.claim(marker):
        replica.process.run_in_background(watch)
