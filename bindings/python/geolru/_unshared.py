"""Finds a back end whose cache is local to one of several workers."""
import gc
import os
import sys

from . import _base, _markers, _process


def _has_other_workers() -> bool:
    """These servers do not tell an application their configuration, so it is found through its class."""
    for server in ("gunicorn", "uvicorn", "hypercorn"):
        kind = getattr(sys.modules.get(f"{server}.config"), "Config", None)
        if kind and any(type(each) is kind and each.workers > 1 for each in gc.get_referrers(kind)):
            return True
    return getattr(sys.modules.get("uwsgi"), "numproc", 1) > 1


def warn_if_unshared(cache: _base.Base) -> None:
    """Warns, in one of a server's workers, of a cache that the application expects them to share."""
    is_local = not cache._options.summary()["replicated"]
    if is_local and _has_other_workers() and _markers.claim(f"unshared-{os.getpgrp()}"):
        _process.logger.warning("Each worker of this server has its own cache, so they share no logins, "
                                "locks or invalidations; set the option listen, seeds or follow")
