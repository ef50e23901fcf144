"""What a worker of a server does with all its caches when it starts and when it stops."""
import math
import sys
import time
from collections.abc import Callable

from . import _base, _options
from ._options import Duration
from ._replica import Replica

WARMING_SECONDS_MAX = 30
NOT_WARM = "The caches are not warm yet, so this worker serves with fewer entries; see cache.health()"

_DRAINING_SECONDS_MAX = 5
_POLL_SECONDS = 0.01


def _make_caches_of_django() -> None:
    """Django makes a back end only when it is first used."""
    conf = sys.modules.get("django.conf")
    if conf and conf.settings.configured:
        from . import django
        django.make_configured_caches()


def all_caches() -> list[_base.Base]:
    """Returns the caches that this process has not closed, also those in Django's settings."""
    _make_caches_of_django()
    return [cache for cache in list(_base.caches.values()) if not cache._use().is_closed]


def open_caches() -> list[_base.Base]:
    return [cache for cache in list(_base.caches.values()) if cache._opened() and not cache._use().is_closed]


def _open_and_wait(seconds_for: Callable[[Replica], float], goes_on: Callable[[], bool]) -> bool:
    began = time.monotonic()
    cold = [cache._own() for cache in all_caches()]
    while cold := [replica for replica in cold if not replica.node.health()["warm"]]:
        if time.monotonic() >= began + max(map(seconds_for, cold)) or not goes_on():
            return False
        time.sleep(_POLL_SECONDS)
    return True


def warm_up(goes_on: Callable[[], bool] = lambda: True) -> bool:
    """`open_all` for a new worker. A follower has nothing to copy, and waits only for its member's answer."""
    def seconds_for(replica: Replica) -> float:
        return min(WARMING_SECONDS_MAX, math.inf if replica.role.joins else replica.connect_timeout)

    return _open_and_wait(seconds_for, goes_on)


def open_all(timeout: Duration | None = 5) -> bool:
    """Opens this process's caches, also those in Django's settings, and waits until they are warm.

    Call it when a worker starts, so that the worker copies the entries before an older one leaves. Returns
    False after the timeout; the caches then go on copying. Caches that this process has closed stay closed.
    """
    seconds = _options.timeout_of(timeout) / 1000
    return _open_and_wait(lambda _: seconds, lambda: True)


def drain_all(stays: Callable[[_base.Base], object] = lambda cache: False) -> None:
    """Hands the keys of this process's open caches to their neighbours, all at once."""
    deadline = time.monotonic() + _DRAINING_SECONDS_MAX
    nodes = [cache._node() for cache in open_caches() if not stays(cache)]
    while (nodes := [node for node in nodes if not node.drain(0)]) and time.monotonic() < deadline:
        time.sleep(_POLL_SECONDS)
