"""The steps of a load that threads and asyncio share.

The library decides who loads. A miss begins a `_core.Call`, which yields a promise if this caller is to run
its loader, and then ends. A caller that leaves earlier abandons the promise, and another one loads. A hit
that is due for a refresh is a call, too. It has its value at once, and may yield a promise later.
"""
import contextlib
import traceback
from typing import Any

from .. import _core
from .._errors import shown
from .._options import EntryOptions, Key
from .._process import logger
from .._replica import MISSING, Replica
from . import _running, _terms
from ._terms import NO_ROW, Compute, Terms


class Load:
    """One call of get_or_load or aget_or_load that is not a plain hit."""

    def __init__(self, replica: Replica, call: _core.Call, key: Key, compute: Compute,
                 options: EntryOptions | None, terms: Terms) -> None:
        self.replica = replica
        self.call = call
        self.key = key
        self.name = replica, key.encode() if isinstance(key, str) else key
        self.compute = compute
        self.options = options
        self.terms = terms
        self.hit = call.hit()  # The held value, if the call is a refresh or a verification.
        self.has_left = False  # The caller no longer waits, so a failure of its loader is only logged.
        self._has_led = False  # The call's own loader has delivered `_data`.
        self._has_blocked = False  # The loader ran on the caller's thread, regardless of `wait_at_most`.
        self._data: bytes | None = None
        self._result: Any = None  # What `_data` was encoded from.
        self._has_as_of = False
        self._waiting: _running.Waiting | None = None
        self._declined: Any = MISSING  # The result of the call's own loader, if `condition` refused it.
        self._error = ""  # Describes the exception of the call's own loader.

    def leave(self) -> None:
        """Forgets the call, which may yet get an exception whose traceback refers to this object."""
        self.has_left = True
        del self.call  # The garbage collector cannot see that cycle.

    def needs_caller(self) -> bool:
        """Returns True if the loader must run in its caller, even for a refresh."""
        return self.terms.needs_thread or self.terms.borrows(self.compute)

    def _has_deadline(self) -> bool:
        return self.options is not None and self.options.wait_at_most is not None

    def waiting(self) -> _running.Waiting:
        self.replica.process.handovers.take_from_closed_loops()
        self._waiting = _running.Waiting(self.replica, (self.name,))
        self._waiting.is_limited = self._has_deadline() or self.terms.reloads or self.hit is not None
        return self._waiting

    def loading(self, is_awaited: bool) -> _running.Loading:
        loading = _running.Loading(self.replica, (self.name,), is_awaited)
        if self._waiting:
            self._waiting.needs[loading] = True
        return loading

    def fulfil(self, promise: _core.Promise, result: Any) -> None:
        if self.terms.condition and not self.terms.condition(_terms.bare(result)):
            self._declined = _terms.bare(result)
            # The waiting callers share the result if it can be encoded. Otherwise they load for themselves.
            with contextlib.suppress(TypeError, ValueError, _terms.Unstorable):
                quiet = self.terms._replace(on_unstorable=lambda reason: None)
                if row := _terms.encoded(self.replica, result, self.options, quiet):
                    promise.fulfil(row[0], None, False)
            return
        try:
            data, chosen = _terms.encoded(self.replica, result, self.options, self.terms) or (None, None)
        except _terms.Unstorable:
            self._declined = _terms.bare(result)
            if self.terms.reloads or self.hit is not None:  # The held result is out of date.
                self.replica.discard(self.key)
            if _terms.refuses_unshared(self.replica):
                promise.fulfil(_terms.UNSHARED, None, False)
            else:
                self.replica.unshared_loads += 1
            return
        chosen = _terms.in_namespace(chosen, self.options, self.terms, self.hit is not None)
        self.note_delivered(result, data)
        self._has_as_of = chosen is not None and chosen.as_of is not None
        promise.fulfil(data, chosen, True)

    def note_delivered(self, result: Any, data: bytes | None) -> None:
        self._has_led, self._data, self._result = True, data, result

    def fail(self, promise: _core.Promise, error: Exception) -> bool:
        """Passes the loader's exception to the waiters. Returns False if the load has already ended."""
        self._has_led = False
        if self.has_left:
            logger.warning("The background load of %r failed", shown(self.key), exc_info=error)
        elif self.hit is not None:
            what = "verification" if self.call.is_verification() else "refresh"
            logger.warning(f"The {what} of %r failed, so its held value is served", shown(self.key),
                           exc_info=error)
        else:
            self._error = "".join(traceback.format_exception_only(type(error), error)).strip()
        return promise.fail(error)

    def held(self) -> Any:
        return self.replica.decode(self.hit, True, self.terms.typed)

    def _is_still_held(self) -> bool:
        """Returns True if a refresh has left the held value in place, and its source may be behind."""
        may_lag = self._has_as_of or self.replica.has_source_lag or self.options and self.options.source_lag
        entry = self.replica.node.peek(self.key) if may_lag else None
        return entry is not None and entry.data() == self.hit

    def _decoded(self, data: bytes) -> Any:
        value = self.replica.decode(data, False, self.terms.typed)
        if value is MISSING and data == self._data:
            return _terms.unreadable(self.replica, self.key, self._result, self.terms)
        return value

    def outcome(self) -> Any:
        """Returns the value, NO_ROW, MISSING if it cannot be used, or the call for a value that is due.

        Raises the loader's exception.
        """
        if self.call.is_verification():
            return self.held()
        if self._declined is not MISSING:
            return self._declined
        if self.hit is not None and (not self._has_led or self._is_still_held()):
            return self.held()
        data = self.call.result() if self.hit is None else self._data
        if self._has_blocked and self._has_led and self._has_deadline():
            # The library ends the call with an expired value at the deadline, even if the caller cannot
            # leave. A caller that has waited for its loader gets the loader's result.
            data = self._data
        if self._error and data is None:
            logger.warning("The verification of the empty result %r failed: %s", shown(self.key), self._error)
        elif self._error:
            logger.warning("The load of %r failed, so its expired value is served: %s", shown(self.key),
                           self._error)
        if self.call.has_timed_out():
            raise TimeoutError(f"geolru: another caller's load of {shown(self.key)!r} took longer than "
                               "wait_at_most")
        if data == _terms.UNSHARED and _terms.refuses_unshared(self.replica):
            return _terms.LOAD_ALONE
        # The value may have come from another node, or from a load that began before `invalidate_all`.
        namespace = self.terms.namespace
        if namespace and not self._has_led and self.replica.node.predates_erase(self.key, namespace):
            return MISSING
        if data is not None and (sequel := self.call.sequel()):
            return sequel
        return NO_ROW if data is None else self._decoded(data)
