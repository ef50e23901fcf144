"""Runs asynchronous loaders.

A loader that borrows from its caller runs in the caller's task, and so is cancelled with it. Any other gets a
task of its own, so that cancelling one caller does not affect the others.
"""
import asyncio
import collections
import contextlib
import contextvars
import functools
import inspect
import time
import weakref
from collections.abc import Callable
from typing import Any

from .. import _core, _decisions
from .._options import EntryOptions, Key
from .._replica import MISSING, Replica, call_in_loop, resolve
from . import _running, _terms
from ._load import Load
from ._running import Name
from ._terms import NO_ROW, Compute, Terms

awaited: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, collections.Counter[Name]]
awaited = weakref.WeakKeyDictionary()
"""For each event loop, how many of its calls wait for each key."""

_YOUNG_LOOP_SECONDS = 1.0

# How long a stopped event loop may hold up other callers. The time doubles whenever a call loses its load, so
# that a loop which runs only now and then finishes a load in the end.
_PAUSE_SECONDS = 0.25


class _Loops:
    """The event loops in which the refreshes of one function were due.

    A background task ends with its loop, and some programs make a loop for each request. Once one of these
    loops has stopped, refreshes therefore run in the caller, until the caller's loop has proved to last.
    """

    def __init__(self) -> None:
        self._first_seen: dict[weakref.ref[asyncio.AbstractEventLoop], float] = {}
        self._has_one_stopped = False

    def on_stopped(self, loop: asyncio.AbstractEventLoop) -> None:
        self._first_seen.pop(weakref.ref(loop), None)
        self._has_one_stopped = True

    def may_end_soon(self, loop: asyncio.AbstractEventLoop) -> bool:
        for reference in self._first_seen.copy():
            if (other := reference()) is None or not other.is_running():
                self._first_seen.pop(reference, None)
                self._has_one_stopped = True
        now = time.monotonic()
        age = now - self._first_seen.setdefault(weakref.ref(loop), now)
        return self._has_one_stopped and age < _YOUNG_LOOP_SECONDS


_loops: weakref.WeakKeyDictionary[Replica, dict[str | None, _Loops]] = weakref.WeakKeyDictionary()


async def _result_of(compute: Compute) -> Any:
    result = compute()
    return await result if inspect.isawaitable(result) else result


def _discard(task: asyncio.Task[None]) -> None:
    """Cancels a task of a loop that does not run. A task that can never begin is dropped without warnings."""
    try:
        task.get_loop().call_soon_threadsafe(task.cancel)
    except RuntimeError:  # The loop is closed.
        coroutine: Any = task.get_coro()
        if inspect.iscoroutine(coroutine) and inspect.getcoroutinestate(coroutine) == inspect.CORO_CREATED:
            coroutine.close()
            task._log_destroy_pending = False  # type: ignore


class _TaskLoad(Load):
    was_cancelled = False  # The call's own loader ended without a result or an Exception.
    was_taken_back = False  # The event loop stopped, and the promise was abandoned from outside.
    pause_max = _PAUSE_SECONDS
    _has_ended = False
    _handed: _core.Promise | None = None  # The promise, from when the courier passes it to the event loop.
    _promise: _core.Promise | None = None  # The promise, once the event loop has accepted it for the caller.
    _task: asyncio.Task[None] | None = None
    _loops: _Loops | None = None  # Set if the call refreshes in the background.
    _unheard: list[_core.Call] | None = None  # Has the call while the courier does not listen to it.
    _is_due_here = False  # The caller is to run the loader of `_promise`.
    _limit: asyncio.Timeout | None = None  # Set while the caller runs the loader.

    def _listen(self, listener: Callable[[_core.Promise | None], None]) -> None:
        self.replica.listen_in_courier(self.call, functools.partial(self._hand_over, listener))

    def _hand_over(self, listener: Callable[[_core.Promise | None], None],
                   promise: _core.Promise | None) -> None:
        if promise:
            self._handed = promise
            self.replica.process.handovers.add(self._loop, self)
        call_in_loop(self._loop, listener, promise)
        if promise and self._loop.is_closed():
            self.take_back()

    def _take_promise(self) -> bool:
        """A miss that gets its promise at once needs no courier, since its own loader ends the call."""
        handovers = self.replica.process.handovers
        if self.hit is not None or self._has_deadline() or not handovers.try_add(self._loop, self):
            return False
        if not (promise := self.call.wait(0)):
            handovers.remove(self._loop, self)
            return False
        self._handed, self._unheard = promise, [self.call]
        self.call.detach()
        self._on_event(promise)
        return True

    def _listen_for_end(self) -> None:
        """Any thread may call this, and only the first call has an effect."""
        try:
            call = self._unheard.pop() if self._unheard else None
        except IndexError:
            return
        if call and asyncio._get_running_loop() is self._loop and call.wait(0) is None:
            self._on_event(None)
        elif call:
            self.replica.listen_in_courier(call, functools.partial(self._hand_over, self._on_event))

    def _release(self) -> None:
        self.replica.process.handovers.remove(self._loop, self)
        self._task = None
        if self._handed:
            self._handed.abandon()
        self._listen_for_end()

    def is_in_the_way(self, stopped_for: float) -> bool:
        """A refresh always is, because the hits that would refresh in its place do not wait."""
        return stopped_for >= self.pause_max and (
            self.hit is not None or self.terms.reloads or _running.is_waited_for(self.name))

    def take_back(self) -> None:
        self.was_taken_back = True
        if self._loops:
            self._loops.on_stopped(self._loop)
        loads = self.replica.process.loads
        if (running := loads.get(self.name)) and not running.can_proceed():
            loads.pop(self.name, None)
        if task := self._task:
            _discard(task)
        self._release()

    async def _run(self, promise: _core.Promise, is_awaited: bool) -> None:
        loading = self.loading(is_awaited)
        try:
            loading.enter()
            result = await _result_of(self.compute)
            if not self.was_taken_back:
                self.fulfil(promise, result)
                self._listen_for_end()
        except Exception as error:
            is_passed_on = not self.was_taken_back and self.fail(promise, error)
            if not is_passed_on and not self.was_taken_back:  # The load may have been taken back just now.
                raise
        finally:
            loading.is_active = False
            loading.leave()

    def _start(self, is_awaited: bool, promise: _core.Promise | None) -> None:
        if promise and not self.was_taken_back:
            self._task = self._loop.create_task(self._run(promise, is_awaited), context=self._context.copy())
            self._task.add_done_callback(self._on_task_done)

    def _on_task_done(self, task: asyncio.Task[None]) -> None:
        self.was_cancelled = (task.cancelled() or task.exception() is not None) and not self.was_taken_back
        self._release()

    async def _run_here(self, promise: _core.Promise) -> None:
        """Cancels the loader if the call ends first, with an expired value after `wait_at_most`."""
        try:
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(None) as self._limit:
                    await self._run(promise, True)
        finally:
            self._limit = None
            self._release()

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
            self._release()
        elif self.hit is not None or self.terms.borrows(self.compute):
            self._promise, self._is_due_here = promise, True
            resolve(self._woken)
        else:
            self._promise = promise
            self._start(True, promise)

    async def _await_end(self) -> None:
        self._woken: asyncio.Future[None] = self._loop.create_future()
        waiting = self.waiting()
        try:
            patience = waiting.enter()
            if (counts := awaited.get(self._loop)) is None:
                counts = awaited[self._loop] = collections.Counter()
            counts[self.name] += 1
            if not self._take_promise():
                self._listen(self._on_event)
            if patience and not (await asyncio.wait([self._woken], timeout=patience / 1000))[0]:
                waiting.check()
            await self._woken
            if self._promise and self._is_due_here and not self._has_ended and not self.was_taken_back:
                self._woken = self._loop.create_future()
                await self._run_here(self._promise)
                await self._woken
        finally:
            waiting.is_active, self.has_left = False, True
            if self._promise:
                (self._release if self._is_due_here else self._promise.note_caller_left)()
            self._listen_for_end()
            waiting.leave()

    def _refreshes_in_background(self) -> bool:
        if self.hit is None or self.needs_caller():
            return False
        loops = _loops.setdefault(self.replica, collections.defaultdict(_Loops))[self.terms.namespace]
        self._loops = None if loops.may_end_soon(self._loop) else loops
        return self._loops is not None

    async def finish(self) -> Any:
        self._loop = asyncio.get_running_loop()
        self._context: contextvars.Context = contextvars.copy_context()
        try:
            if self._refreshes_in_background():
                self._listen(functools.partial(self._start, False))
                return self.held()
            await self._await_end()
            return self.outcome()
        finally:
            _core.close_call(self.call)
            self.leave()


async def get_or_load(cache: _core.Reader, key: Key, compute: Compute, options: EntryOptions | None,
                      terms: Terms) -> Any:
    replica = cache._for_read()
    if replica.is_joining:
        await replica.ajoin((key,), options)
    has_erased, pause_max = False, _PAUSE_SECONDS
    begin = functools.partial(cache._begin_load, key, options, terms.decoder, terms.namespace, terms.reloads)
    value = begin()
    try:
        while True:
            if type(value) is _core.Call:
                load = _TaskLoad(replica, value, key, compute, options, terms)
                load.pause_max = pause_max
                try:
                    value = await load.finish()
                except _core.Abandoned:
                    if load.was_cancelled:  # Another attempt would only repeat that.
                        raise asyncio.CancelledError from None
                    if load.was_taken_back:
                        pause_max *= 2
                    value = begin()
                continue
            if value is _terms.LOAD_ALONE or value is MISSING and has_erased:
                value = _terms.unstored(replica, await _result_of(compute), options, terms)
            if value is not MISSING:
                return None if value is NO_ROW else value
            has_erased = True
            await _decisions.arun(replica, _decisions.erase(replica, [key]))
            value = begin()
    except BaseException:
        _core.close_call(value)
        raise
