"""Runs Python loaders for the library, in threads and in asyncio.

The library decides who loads. A miss begins a `_core.Call`, which yields a promise if this caller is to run
its loader, and then the outcome. A caller that leaves earlier abandons the promise, and another one loads. A
hit that is due for a refresh is a call, too. Its promise comes later, and its loader runs in the background.
"""
import asyncio
import collections
import contextlib
import contextvars
import dataclasses
import functools
import inspect
import threading
import traceback
import weakref
from collections.abc import Callable, Iterator
from typing import Any

from . import _core, _records
from ._options import EntryOptions, Key, Loaded, entry_options
from ._process import Process, logger
from ._replica import MISSING, Replica, resolve

_Name = tuple[Replica, bytes]

NO_ROW: Any = object()
"""What a loader of the package returns if the source has no value, not even None."""


@dataclasses.dataclass(eq=False)
class _Running:
    """A loader that is running, in `Process.loads`."""

    thread: int
    waits_for: list[_Name] = dataclasses.field(default_factory=list)


# The loaders inside which the current code runs.
_enclosing: contextvars.ContextVar[tuple[_Running, ...]] = contextvars.ContextVar("geolru", default=())
# For each event loop, how many of its calls wait for each key.
_awaited: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, collections.Counter[_Name]]
_awaited = weakref.WeakKeyDictionary()


def bare(result: Any) -> Any:
    return result.value if isinstance(result, Loaded) else result


def encoded(replica: Replica, result: Any,
            options: EntryOptions | None) -> tuple[bytes, EntryOptions | None] | None:
    """Returns the bytes of a loader's result and the options that it chose, or None if it has no value."""
    value, chosen = bare(result), None
    if isinstance(result, Loaded):
        chosen = entry_options(result.ttl, result.tags, result.refresh_after, result.stale_if_error)
    if value is NO_ROW or value is None and not replica.stores_none:
        return None
    empty_ttl = options.empty_ttl if options and options.empty_ttl is not None else replica.empty_ttl
    if value is None and empty_ttl:
        if chosen is None:
            return None
        # A load without a value cannot choose options, so this None is stored as a value.
        if chosen.ttl is None:
            chosen = chosen._replace(ttl=empty_ttl)
    return replica.codec.encode(value), chosen


def _unstored(replica: Replica, result: Any, options: EntryOptions | None) -> Any:
    """Returns what a load would have made of a loader's result, for a call that bypasses the cache."""
    row = encoded(replica, result, options)
    value = replica.decode(row[0], False) if row else NO_ROW
    return bare(result) if value is MISSING else value


def as_bytes(key: Key) -> bytes:
    return key.encode() if isinstance(key, str) else key


@contextlib.contextmanager
def loading(replica: Replica, keys: list[bytes], is_awaited: bool) -> Iterator[None]:
    """Records that this thread loads these keys, and whether the enclosing loaders wait for that."""
    loads, running = replica.process.loads, _Running(threading.get_ident())
    loads.update(((replica, key), running) for key in keys)
    token = _enclosing.set((*_enclosing.get(), running) if is_awaited else (running,))
    try:
        yield
    finally:
        for key in keys:
            if loads.get((replica, key)) is running:
                loads.pop((replica, key), None)
        with contextlib.suppress(ValueError):  # A coroutine that is collected has left its context.
            _enclosing.reset(token)


def _abandon_loads_of_closed_loops(process: Process) -> None:
    """The tasks of an event loop that was closed never end, so other callers must load their keys."""
    for loop in list(process.tasks):
        if loop.is_closed():
            for name, promise in process.tasks.pop(loop, {}).values():
                process.loads.pop(name, None)
                promise.abandon()


class _Load:
    """One call of get_or_load or aget_or_load."""

    __slots__ = ("replica", "key", "compute", "options", "context", "has_led", "has_left", "error")

    def __init__(self, replica: Replica, key: Key, compute: Callable[[], Any],
                 options: EntryOptions | None) -> None:
        self.replica = replica
        self.key = key
        self.compute = compute
        self.options = options
        self.context = contextvars.copy_context()
        self.has_led = False  # The call's own loader has returned.
        self.has_left = False  # The caller no longer waits, so a failure of its loader is only logged.
        self.error = ""  # Describes the exception of the call's own loader.

    @property
    def name(self) -> _Name:
        return self.replica, as_bytes(self.key)

    @property
    def wait_at_most(self) -> int | None:
        return self.options.wait_at_most if self.options else None

    @contextlib.contextmanager
    def waiting(self) -> Iterator[None]:
        """Records that the enclosing loaders wait for this key. Raises if that would never end."""
        _abandon_loads_of_closed_loops(self.replica.process)
        enclosing = _enclosing.get() if self.wait_at_most is None else ()
        for running in enclosing:
            running.waits_for.append(self.name)
        try:
            if enclosing and self._leads_to(enclosing):
                raise RuntimeError(f"geolru: the loader of {self.key!r} loads its own key again, directly or "
                                   "through other loaders, and would wait for ever; let it read its source")
            yield
        finally:
            self.has_left = True
            for running in enclosing:
                running.waits_for.remove(self.name)

    def _leads_to(self, loaders: tuple[_Running, ...]) -> bool:
        names, seen = [self.name], set()
        while names:
            running = self.replica.process.loads.get(names.pop())
            if running in loaders:
                return True
            if running and running not in seen:
                seen.add(running)
                names += running.waits_for
        return False

    @contextlib.contextmanager
    def leading(self, promise: _core.Promise, is_awaited: bool) -> Iterator[None]:
        """Surrounds the loader, and passes its exception to the waiters.

        If the loader is interrupted or cancelled, one of the waiters loads instead.
        """
        try:
            with loading(self.replica, [as_bytes(self.key)], is_awaited):
                yield
        except Exception as error:
            if is_awaited and not self.has_left:
                self.error = "".join(traceback.format_exception_only(type(error), error)).strip()
            else:
                logger.warning("The background load of %r failed", self.key, exc_info=True)
            promise.fail(error)
        finally:
            promise.abandon()

    def fulfil(self, promise: _core.Promise, result: Any) -> None:
        self.has_led = True
        data, chosen = encoded(self.replica, result, self.options) or (None, None)
        promise.fulfil(data, chosen)

    def outcome(self, call: _core.Call) -> Any:
        """Returns the value, NO_ROW, or MISSING if decoding fails. Raises the loader's exception."""
        data = call.result()
        if self.error:
            logger.warning("The load of %r failed, so its expired value is served: %s", self.key, self.error)
        if data is not None:
            return self.replica.decode(data, False)
        if self.has_led or not call.is_overdue():
            return NO_ROW
        if _records.why(self.replica.node.why(self.key)).state == "absent":
            return NO_ROW
        raise TimeoutError(f"geolru: another caller's load of {self.key!r} took longer than wait_at_most")


class _ThreadLoad(_Load):
    __slots__ = ()

    def _refresh(self, promise: _core.Promise | None) -> None:
        if promise and not self._run_in_background(promise, False):
            promise.abandon()

    def _run_in_background(self, promise: _core.Promise, is_awaited: bool) -> bool:
        work = functools.partial(self.context.copy().run, self._run, promise, is_awaited)
        return self.replica.process.run_in_background(work)

    def _run(self, promise: _core.Promise, is_awaited: bool) -> None:
        with self.leading(promise, is_awaited):
            result = self.compute()
            if inspect.iscoroutine(result):
                result.close()
                raise TypeError("geolru: the loader is a coroutine function; use `await aget_or_load(...)`")
            self.fulfil(promise, result)

    def _would_block_the_loader(self) -> bool:
        """Returns True if a task of this very thread loads the key."""
        running = self.replica.process.loads.get(self.name)
        if running and running.thread == threading.get_ident():
            return True
        loop = asyncio._get_running_loop()
        return loop is not None and self.name in _awaited.get(loop, ())

    def _may_leave_early(self) -> bool:
        """Returns True if an expired value may end the call while its own loader still runs."""
        if self.options is None or self.options.wait_at_most is None:
            return False
        stale = self.options.stale_if_error
        return self.replica.serves_stale if stale is None else stale > 0

    def finish(self, call: _core.Call) -> Any:
        if (hit := call.hit()) is not None:
            if self.replica.has_threads:  # Otherwise the refresh is dropped with the call.
                call.listen(self.replica.mailbox, self._refresh)
            return self.replica.decode(hit, True)
        with contextlib.closing(self.replica.blocking(call)) as events, self.waiting():
            if self._would_block_the_loader():
                events.close()
                return _unstored(self.replica, self.compute(), self.options)
            while promise := events.wait():
                if not (self._may_leave_early() and self._run_in_background(promise, True)):
                    self._run(promise, True)
            return self.outcome(call)


async def _result_of(compute: Callable[[], Any]) -> Any:
    result = compute()
    return await result if inspect.isawaitable(result) else result


class _TaskLoad(_Load):
    __slots__ = ("loop", "was_cancelled")

    def __init__(self, replica: Replica, key: Key, compute: Callable[[], Any],
                 options: EntryOptions | None) -> None:
        super().__init__(replica, key, compute, options)
        self.loop = asyncio.get_running_loop()
        self.was_cancelled = False  # The call's own loader ended without a result or an Exception.

    def _start(self, is_awaited: bool, promise: _core.Promise | None) -> None:
        """The loader gets a task of its own, so that cancelling one caller does not affect the others."""
        if promise is None:
            return
        task = self.loop.create_task(self._run(promise, is_awaited), context=self.context.copy())
        # An event loop holds its tasks only weakly.
        self.replica.process.tasks.setdefault(self.loop, {})[task] = self.name, promise
        task.add_done_callback(functools.partial(self._on_task_done, promise))

    def _on_task_done(self, promise: _core.Promise, task: asyncio.Task[None]) -> None:
        tasks = self.replica.process.tasks
        del tasks[self.loop][task]
        if not tasks[self.loop]:
            del tasks[self.loop]
        self.was_cancelled = task.cancelled() or task.exception() is not None
        promise.abandon()

    async def _run(self, promise: _core.Promise, is_awaited: bool) -> None:
        with self.leading(promise, is_awaited):
            self.fulfil(promise, await _result_of(self.compute))

    def _on_event(self, done: asyncio.Future[None], promise: _core.Promise | None) -> None:
        if promise:
            if done.done():  # The caller was cancelled, and its event loop may be about to close.
                promise.abandon()
            else:
                self._start(True, promise)
            return
        awaited = _awaited[self.loop]
        awaited[self.name] -= 1
        if not awaited[self.name]:
            del awaited[self.name]
        resolve(done)

    async def finish(self, call: _core.Call) -> Any:
        if (hit := call.hit()) is not None:
            self.replica.listen(call, functools.partial(self._start, False))
            return self.replica.decode(hit, True)
        with contextlib.closing(call), self.waiting():
            done: asyncio.Future[None] = self.loop.create_future()
            _awaited.setdefault(self.loop, collections.Counter())[self.name] += 1
            self.replica.listen(call, functools.partial(self._on_event, done))
            await done
            return self.outcome(call)


def get_or_load(cache: _core.Reader, key: Key, compute: Callable[[], Any], options: EntryOptions | None,
                no_row: Any = None) -> Any:
    """Returns the value, or `no_row` if the source has none."""
    if cache._own().is_joining:
        cache._own().join((key,))
    begun = cache._begin_load(key, options)
    if type(begun) is not _core.Call and begun is not MISSING:
        return begun
    return complete(cache, key, compute, options, begun, no_row)


def complete(cache: _core.Reader, key: Key, compute: Callable[[], Any], options: EntryOptions | None,
             value: Any, no_row: Any = None) -> Any:
    """Continues `get_or_load` from the result of `_begin_load`."""
    replica, has_erased = cache._own(), False
    while True:
        if type(value) is _core.Call:
            try:
                value = _ThreadLoad(replica, key, compute, options).finish(value)
            except _core.Abandoned:
                value = cache._begin_load(key, options)
                continue
        if value is MISSING and has_erased:  # A program with another codec keeps writing the key.
            value = _unstored(replica, compute(), options)
        if value is not MISSING:
            return no_row if value is NO_ROW else value
        has_erased = True
        replica.node.erase(key)
        value = cache._begin_load(key, options)


async def aget_or_load(cache: _core.Reader, key: Key, compute: Callable[[], Any],
                       options: EntryOptions | None) -> Any:
    replica = cache._own()
    if replica.is_joining:
        await replica.ajoin((key,))
    has_erased = False
    while True:
        value = cache._begin_load(key, options)
        if type(value) is _core.Call:
            load = _TaskLoad(replica, key, compute, options)
            try:
                value = await load.finish(value)
            except _core.Abandoned:
                if load.was_cancelled:  # Another attempt would only repeat that.
                    raise asyncio.CancelledError from None
                continue
        if value is MISSING and has_erased:
            value = _unstored(replica, await _result_of(compute), options)
        if value is not MISSING:
            return None if value is NO_ROW else value
        has_erased = True
        replica.node.erase(key)
