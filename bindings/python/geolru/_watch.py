"""The subscriptions of Cache.watch."""
import functools
from collections.abc import Callable
from typing import Any

from . import _core, _process, _records
from ._options import Key
from ._replica import MISSING, Replica

# The library has the long queue. This one only lets Python take several events at once.
_EVENTS_AT_ONCE = 64


class Subscription:
    """A watch. It lasts until it or its cache is closed, and forked workers get one of their own.

    It resumes when the cache reopens, unless it began inside a `with` block or lifespan, whose next run would
    begin it again. It may miss the changes in between.
    """

    def __init__(self, prefix: Key, callback: Callable[[_records.Event], object],
                 active: list["Subscription"], resumes: bool) -> None:
        self._resumes = resumes
        self._prefix = prefix
        self._callback = callback
        self._active = active
        self._running: tuple[_process.Process, _process.Courier, _core.Watch] | None = None

    def _start(self, replica: Replica) -> None:
        self._stop(timeout=0)
        courier = _process.Courier("geolru-watch", _EVENTS_AT_ONCE)
        watch = replica.node.watch(self._prefix, courier.mailbox, functools.partial(self._deliver, replica))
        self._running = replica.process, courier, watch
        if not _process.is_uwsgi_master():
            courier.start()

    def _deliver(self, replica: Replica, fields: dict[str, Any]) -> None:
        value = replica.decode(fields["value"], False)
        self._callback(_records.event(fields, None if value is MISSING else value, value is not MISSING))

    def _stop(self, timeout: float = -1) -> None:
        running, self._running = self._running, None
        if running and running[0] is _process.current():
            running[1].stop(timeout)

    def close(self) -> None:
        """Ends the watch, and drops waiting events. Waits for the callback, unless that is the caller."""
        with _process.current().lock:
            if self in self._active:
                self._active.remove(self)
        self._stop()

    def __enter__(self) -> "Subscription":
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
