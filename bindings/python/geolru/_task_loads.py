"""Runs asynchronous loaders.

A loader that borrows from its caller runs in the caller's task, and so is cancelled with it. Any other gets a
task of its own, so that cancelling one caller does not affect the others.
"""
import asyncio
import collections
import contextlib
import functools
import inspect
import weakref
from typing import Any

from . import _core, _terms
from ._load import Load
from ._options import EntryOptions, Key
from ._replica import MISSING, resolve
from ._running import Name
from ._terms import NO_ROW, Compute, Terms

awaited: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, collections.Counter[Name]]
awaited = weakref.WeakKeyDictionary()
"""For each event loop, how many of its calls wait for each key."""


async def _result_of(compute: Compute) -> Any:
    result = compute()
    return await result if inspect.isawaitable(result) else result


class _TaskLoad(Load):
    was_cancelled = False  # The call's own loader ended without a result or an Exception.
    _has_ended = False
    _promise: _core.Promise | None = None
    _is_due_here = False  # The caller is to run the loader of `_promise`.
    _limit: asyncio.Timeout | None = None  # Set while the caller runs the loader.

    def _hold(self, promise: _core.Promise, task: asyncio.Task[Any] | None) -> None:
        """An event loop holds its tasks only weakly."""
        self.replica.process.tasks.setdefault(self._loop, {})[promise] = self.name, task

    def _release(self, promise: _core.Promise) -> None:
        tasks = self.replica.process.tasks
        if tasks.get(self._loop, {}).pop(promise, None) and not tasks[self._loop]:
            del tasks[self._loop]
        promise.abandon()

    async def _run(self, promise: _core.Promise, is_awaited: bool) -> None:
        try:
            with self.loading(is_awaited):
                self.fulfil(promise, await _result_of(self.compute))
        except Exception as error:
            self.fail(promise, error)

    def _start(self, is_awaited: bool, promise: _core.Promise | None) -> None:
        if promise:
            task = self._loop.create_task(self._run(promise, is_awaited), context=self.context.copy())
            self._hold(promise, task)
            task.add_done_callback(functools.partial(self._on_task_done, promise))

    def _on_task_done(self, promise: _core.Promise, task: asyncio.Task[None]) -> None:
        self.was_cancelled = task.cancelled() or task.exception() is not None
        self._release(promise)

    async def _run_here(self, promise: _core.Promise) -> None:
        """Cancels the loader if the call ends first, with an expired value after `wait_at_most`."""
        self._hold(promise, None)
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(None) as self._limit:
                    await self._run(promise, True)
        finally:
            self._limit = None
            self._release(promise)

    def _on_event(self, promise: _core.Promise | None) -> None:
        if promise is None:
            counts = awaited[self._loop]
            counts[self.name] -= 1
            if not counts[self.name]:
                del counts[self.name]
            self._has_ended = True
            if self._limit:
                self._limit.reschedule(0)
            resolve(self._woken)
        elif self.has_left or self._woken.cancelled():  # The caller's event loop may be about to close.
            promise.abandon()
        elif self.hit is not None or self.terms.borrows(self.compute):
            self._promise, self._is_due_here = promise, True
            resolve(self._woken)
        else:
            self._promise = promise
            self._start(True, promise)

    async def _await_end(self) -> None:
        self._woken: asyncio.Future[None] = self._loop.create_future()
        awaited.setdefault(self._loop, collections.Counter())[self.name] += 1
        self.replica.listen(self.call, self._on_event)
        try:
            await self._woken
            if self._promise and self._is_due_here and not self._has_ended:
                self._woken = self._loop.create_future()
                await self._run_here(self._promise)
                await self._woken
        finally:
            self.has_left = True
            if self._promise:
                (self._promise.abandon if self._is_due_here else self._promise.note_caller_left)()

    async def finish(self) -> Any:
        self._loop = asyncio.get_running_loop()
        if self.hit is not None and not self.needs_caller():
            self.has_left = True
            self.replica.listen(self.call, functools.partial(self._start, False))
            return self.held()
        with contextlib.closing(self.call), self.waiting():
            await self._await_end()
            return self.outcome()


async def get_or_load(cache: _core.Reader, key: Key, compute: Compute, options: EntryOptions | None,
                      terms: Terms) -> Any:
    replica = cache._own()
    if replica.is_joining:
        await replica.ajoin((key,))
    has_erased = False
    while True:
        value = cache._begin_load(key, options, terms.decoder, terms.namespace, terms.reloads)
        if type(value) is _core.Call:
            load = _TaskLoad(replica, value, key, compute, options, terms)
            try:
                value = await load.finish()
            except _core.Abandoned:
                if load.was_cancelled:  # Another attempt would only repeat that.
                    raise asyncio.CancelledError from None
                continue
        if value is MISSING and has_erased:
            value = _terms.unstored(replica, await _result_of(compute), options, terms)
        if value is not MISSING:
            return None if value is NO_ROW else value
        has_erased = True
        replica.node.erase(key)
