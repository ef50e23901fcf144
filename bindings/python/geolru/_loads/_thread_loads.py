"""Runs blocking loaders: on the caller's thread, or on a background thread if they borrow nothing."""
import asyncio
import contextlib
import functools
import inspect
import threading
from typing import Any

from .. import _core
from .._options import EntryOptions, Key
from .._replica import MISSING
from . import _task_loads, _terms
from ._load import Load
from ._terms import NO_ROW, Compute, Terms


class _ThreadLoad(Load):
    def _refresh(self, promise: _core.Promise | None) -> None:
        if not promise:
            self.replica.refreshes.discard(self)
        elif not self._run_in_background(promise, False):
            promise.abandon()

    def _run_in_background(self, promise: _core.Promise, is_awaited: bool) -> bool:
        work = functools.partial(self.context.copy().run, self._run, promise, is_awaited)
        return self.replica.process.run_in_background(work)

    def _run(self, promise: _core.Promise, is_awaited: bool) -> None:
        """If the loader is interrupted, one of the waiters loads instead."""
        try:
            with self.loading(is_awaited):
                result = self.compute()
                if inspect.iscoroutine(result):
                    result.close()
                    raise TypeError("geolru: the loader is a coroutine function; use "
                                    "`await aget_or_load(...)`")
                self.fulfil(promise, result)
        except Exception as error:
            self.fail(promise, error)
        finally:
            promise.abandon()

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

    def finish(self) -> Any:
        if self.hit is not None and not self.needs_caller():
            self.has_left = True
            with self:
                if self.replica.has_threads:  # Otherwise the refresh is dropped with the call.
                    self.replica.refreshes.add(self)
                    self.call.listen(self.replica.mailbox, self._refresh)
            return self.held()
        with self, contextlib.closing(self.replica.blocking(self.call)) as events, self.waiting():
            if self._would_block_the_loader():
                events.close()
                return _terms.unstored(self.replica, self.compute(), self.options, self.terms)
            try:
                while promise := events.wait():
                    if not (self._may_leave_early() and self._run_in_background(promise, True)):
                        self._run(promise, True)
            finally:
                self.has_left = True
            return self.outcome()


def get_or_load(cache: _core.Reader, key: Key, compute: Compute, options: EntryOptions | None,
                terms: Terms = _terms.PLAIN, no_row: Any = None) -> Any:
    """Returns the value, or `no_row` if the source has none."""
    if (replica := cache._for_read()).is_joining:
        replica.join((key,), options)
    begun = cache._begin_load(key, options, terms.decoder, terms.namespace, terms.reloads)
    if type(begun) is not _core.Call and begun is not MISSING:
        return begun
    return complete(cache, key, compute, options, terms, begun, no_row)


def complete(cache: _core.Reader, key: Key, compute: Compute, options: EntryOptions | None, terms: Terms,
             value: Any, no_row: Any = None) -> Any:
    """Continues `get_or_load` from the result of `_begin_load`."""
    replica, has_erased = cache._own(), False
    begin = functools.partial(cache._begin_load, key, options, terms.decoder, terms.namespace, terms.reloads)
    while True:
        if type(value) is _core.Call:
            try:
                value = _ThreadLoad(replica, value, key, compute, options, terms).finish()
            except _core.Abandoned:
                value = begin()
            continue
        # A second MISSING means that a program with another codec keeps writing the key.
        if value is _terms.LOAD_ALONE or value is MISSING and has_erased:
            value = _terms.unstored(replica, compute(), options, terms)
        if value is not MISSING:
            return no_row if value is NO_ROW else value
        has_erased = True
        replica.node.erase(key)
        value = begin()
