"""Runs blocking loaders: on the caller's thread, or on a background thread if they borrow nothing."""
import asyncio
import contextvars
import functools
import threading
from types import CoroutineType
from typing import Any, NoReturn

from .. import _core
from .._options import EntryOptions, Key
from .._replica import MISSING, GreenCall, Replica
from . import _running, _task_loads, _terms
from ._load import Load
from ._terms import NO_ROW, Compute, Terms


def _refuse(coroutine: Any) -> NoReturn:
    coroutine.close()
    raise TypeError("geolru: the loader is a coroutine function; use `await aget_or_load(...)`, or put "
                    "cached() directly above the `async def`")


class _ThreadLoad(Load):
    def _refresh(self, promise: _core.Promise | None) -> None:
        if not promise:
            self.replica.refreshes.discard(self)
        elif not self._run_in_background(promise, False):
            promise.abandon()

    def _run_in_background(self, promise: _core.Promise, is_awaited: bool) -> bool:
        work = functools.partial(self._context.copy().run, self._run, promise, is_awaited)
        return self.replica.process.run_in_background(work)

    def _run(self, promise: _core.Promise, is_awaited: bool) -> None:
        """If the loader is interrupted, one of the waiters loads instead."""
        loading = self.loading(is_awaited)
        try:
            loading.enter()
            if type(result := self.compute()) is CoroutineType:
                _refuse(result)
            self.fulfil(promise, result)
        except Exception as error:
            if not self.fail(promise, error):
                raise
        finally:
            loading.is_active = False
            promise.abandon()
            loading.leave()

    def _would_block_the_loader(self) -> bool:
        """Returns True if a task of this very thread loads the key."""
        if self.hit is not None or self.terms.reloads:
            return False
        running = self.replica.process.loads.get(self.name)
        if running and running.thread == threading.get_ident() and running.can_proceed():
            return True
        loop = asyncio._get_running_loop()
        return loop is not None and self.name in _task_loads.awaited.get(loop, ())

    def _may_leave_early(self) -> bool:
        """Returns True if an expired value may end the call while its own loader still runs."""
        if self.options is None or self.options.wait_at_most is None or self.terms.reloads:
            return False
        stale = self.options.stale_if_error
        return (self.replica.serves_stale if stale is None else stale > 0) and not self.needs_caller()

    def conclude(self) -> Any:
        """Returns the outcome of an uncontended load whose loader has run."""
        try:
            if self._data is not None and self.call.has_loaded(self._data):
                typed = self.terms.typed
                is_verbatim = typed and type(self._result) in typed.verbatim and not typed.keeps
                return self._result if is_verbatim else self._decoded(self._data)
            self.replica.blocking(self.call).wait()
            return self.outcome()
        finally:
            self.leave()

    def finish(self) -> Any:
        call, replica = self.call, self.replica
        try:
            self._context: contextvars.Context = contextvars.copy_context()
            if self.hit is None or self.needs_caller():
                return self._wait()
            self.has_left = True
            if replica.has_threads:  # Otherwise the refresh is dropped with the call.
                replica.refreshes.add(self)
                call.listen(replica.mailbox, self._refresh)
            return self.held()
        finally:
            self.leave()

    def _wait(self) -> Any:
        waiting, events = self.waiting(), self.replica.blocking(self.call)
        try:
            patience = waiting.enter()
            runs_alone = self._would_block_the_loader()
            while not runs_alone and (promise := events.wait(patience)) is not None:
                if promise is False:
                    waiting.check()
                elif self._may_leave_early() and self._run_in_background(promise, True):
                    self.call.detach()
                else:
                    self._has_blocked = True
                    self._run(promise, True)
        finally:
            waiting.is_active, self.has_left = False, True
            if isinstance(events, GreenCall):
                events.close()
            waiting.leave()
        if runs_alone:
            _core.close_call(self.call)
            return _terms.unstored(self.replica, self.compute(), self.options, self.terms)
        return self.outcome()


def _finish(replica: Replica, call: _core.Call, key: Key, compute: Compute, options: EntryOptions | None,
            terms: Terms) -> Any:
    """A miss that gets its promise at once is uncontended, and needs none of the records of a wait.

    If its result is a plain string, the extension encodes and stores it, and not even a `Load` is made.
    """
    name = replica, key.encode() if isinstance(key, str) else key
    if (name in replica.process.loads or options and options.wait_at_most is not None
            or call.hit() is not None or not (promise := call.wait(0))):
        return _ThreadLoad(replica, call, key, compute, options, terms).finish()
    loading, typed, data = _running.Loading(replica, (name,)), terms.typed, None
    try:
        loading.enter()
        if (kind := type(result := compute())) is CoroutineType:
            _refuse(result)
        if typed and kind in typed.verbatim and not terms.condition and (data := _core.pack_string(result)):
            promise.fulfil(data, _terms.in_namespace(None, options, terms, False), True)
            if call.has_loaded(data):
                return typed.decode(data) if typed.keeps else result
        load = _ThreadLoad(replica, call, key, compute, options, terms)
        if data:
            load.note_delivered(result, data)
        else:
            load.fulfil(promise, result)
    except Exception as error:
        load = _ThreadLoad(replica, call, key, compute, options, terms)
        if not load.fail(promise, error):
            raise
    finally:
        loading.is_active = False
        promise.abandon()
        loading.leave()
    return load.conclude()


def get_or_load(cache: _core.Reader, key: Key, compute: Compute, options: EntryOptions | None,
                terms: Terms = _terms.PLAIN, no_row: Any = None) -> Any:
    """Returns the value, or `no_row` if the source has none."""
    if (replica := cache._for_read()).is_joining:
        replica.join((key,), options)
    begun = cache._begin_load(key, options, terms.decoder, terms.namespace, terms.reloads)
    try:
        if type(begun) is not _core.Call and begun is not MISSING:
            return begun
        return complete(cache, key, compute, options, terms, begun, no_row)
    except BaseException:
        _core.close_call(begun)
        raise


def complete(cache: _core.Reader, key: Key, compute: Compute, options: EntryOptions | None, terms: Terms,
             value: Any, no_row: Any = None) -> Any:
    """Continues `get_or_load` from the result of `_begin_load`."""
    replica, has_erased = cache._own(), False
    try:
        while True:
            if type(call := value) is _core.Call:
                try:
                    value = _finish(replica, call, key, compute, options, terms)
                    continue
                except _core.Abandoned:
                    pass
                finally:
                    _core.close_call(call)
            else:
                # A second MISSING means that a program with another codec keeps writing the key.
                if value is _terms.LOAD_ALONE or value is MISSING and has_erased:
                    value = _terms.unstored(replica, compute(), options, terms)
                if value is not MISSING:
                    return no_row if value is NO_ROW else value
                has_erased = True
                replica.node.erase(key)
            value = cache._begin_load(key, options, terms.decoder, terms.namespace, terms.reloads)
    except BaseException:
        _core.close_call(value)
        raise
