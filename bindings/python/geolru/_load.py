"""The steps of a load that threads and asyncio share.

The library decides who loads. A miss begins a `_core.Call`, which yields a promise if this caller is to run
its loader, and then ends. A caller that leaves earlier abandons the promise, and another one loads. A hit
that is due for a refresh is a call, too. It has its value at once, and may yield a promise later.
"""
import contextlib
import contextvars
import traceback
from typing import Any

from . import _core, _running, _terms
from ._options import EntryOptions, Key, as_bytes
from ._process import Process, logger
from ._replica import MISSING, Replica
from ._terms import NO_ROW, Compute, Terms


def _abandon_loads_of_closed_loops(process: Process) -> None:
    """The tasks of an event loop that was closed never end, so other callers must load their keys."""
    for loop in list(process.tasks):
        if loop.is_closed():
            for promise, (name, _) in process.tasks.pop(loop, {}).items():
                process.loads.pop(name, None)
                promise.abandon()


class Load:
    """One call of get_or_load or aget_or_load that is not a plain hit."""

    def __init__(self, replica: Replica, call: _core.Call, key: Key, compute: Compute,
                 options: EntryOptions | None, terms: Terms) -> None:
        self.replica = replica
        self.call = call
        self.key = key
        self.name = replica, as_bytes(key)
        self.compute = compute
        self.options = options
        self.terms = terms
        self.context = contextvars.copy_context()
        self.hit = call.hit()  # The held value, if the call is a refresh.
        self.has_left = False  # The caller no longer waits, so a failure of its loader is only logged.
        self._has_led = False  # The call's own loader has delivered `_data`.
        self._data: bytes | None = None
        self._declined: Any = MISSING  # The result of the call's own loader, if `condition` refused it.
        self._error = ""  # Describes the exception of the call's own loader.

    def needs_caller(self) -> bool:
        """Returns True if the loader must run in its caller, even for a refresh."""
        return self.terms.needs_thread or self.terms.borrows(self.compute)

    def waiting(self) -> _running.Waiting:
        _abandon_loads_of_closed_loops(self.replica.process)
        has_deadline = self.options is not None and self.options.wait_at_most is not None
        return _running.Waiting(self.name, has_deadline or self.terms.reloads or self.hit is not None)

    def loading(self, is_awaited: bool) -> _running.Loading:
        return _running.Loading(self.replica, [self.name[1]], is_awaited)

    def fulfil(self, promise: _core.Promise, result: Any) -> None:
        if self.terms.condition and not self.terms.condition(_terms.bare(result)):
            self._declined = _terms.bare(result)
            # The waiting callers share the result if it can be encoded. Otherwise they load for themselves.
            with contextlib.suppress(TypeError, ValueError):
                if row := _terms.encoded(self.replica, result, self.options, self.terms):
                    promise.fulfil(row[0], None, False)
            return
        data, chosen = _terms.encoded(self.replica, result, self.options, self.terms) or (None, None)
        chosen = _terms.in_namespace(chosen, self.options, self.terms, self.hit is not None)
        self._has_led, self._data = True, data
        promise.fulfil(data, chosen, True)

    def fail(self, promise: _core.Promise, error: Exception) -> None:
        """Passes the loader's exception to the waiters."""
        self._has_led = False
        if self.has_left:
            logger.warning("The background load of %r failed", self.key, exc_info=error)
        elif self.hit is not None:
            logger.warning("The refresh of %r failed, so its held value is served", self.key, exc_info=error)
        else:
            self._error = "".join(traceback.format_exception_only(type(error), error)).strip()
        promise.fail(error)

    def held(self) -> Any:
        return self.replica.decode(self.hit, True, self.terms.typed)

    def outcome(self) -> Any:
        """Returns the value, NO_ROW, or MISSING if it cannot be used. Raises the loader's exception."""
        if self._declined is not MISSING:
            return self._declined
        if self.hit is not None and not self._has_led:
            return self.held()
        data = self.call.result() if self.hit is None else self._data
        if self._error:
            logger.warning("The load of %r failed, so its expired value is served: %s", self.key, self._error)
        if self.call.has_timed_out():
            raise TimeoutError(f"geolru: another caller's load of {self.key!r} took longer than wait_at_most")
        # The value may have come from another node, or from a load that began before `invalidate_all`.
        namespace = self.terms.namespace
        if namespace and not self._has_led and self.replica.node.predates_erase(self.key, namespace):
            return MISSING
        return NO_ROW if data is None else self.replica.decode(data, False, self.terms.typed)
