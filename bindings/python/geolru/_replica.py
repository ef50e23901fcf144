"""The node that one process has opened for a Cache."""
import asyncio
import contextlib
import functools
import inspect
import logging
import queue
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any, Literal, NamedTuple, cast

from . import _core, _errors, _process, _snapshots
from ._codecs import Codec, Raw
from ._options import EntryOptions, Key, Reach, milliseconds
from ._outage import Outage

Log = Callable[[int, str], object]

MISSING = _core.MISSING
"""Stands for a miss, since None is a value."""

NOT_HELD = object()

_LEVELS = (logging.DEBUG, logging.INFO, logging.WARNING, logging.ERROR)

# A node opens at a worker's first request. For this many seconds, a miss of a call that may wait anyway also
# waits for the join, so that the worker does not load what the cluster already holds. The other reads wait
# only if a read was the first call.
_JOINING_MAX = 1.0
_POLL = 0.005

# A long list of keys is fetched in parts of this size, each of which has its own `fetch_timeout`.
_FETCH_PART = 512


def log_line(log: Log, level: int, text: str) -> None:
    log(_LEVELS[level], _errors.shown_line(text))


class Fetched(NamedTuple):
    values: list[Any]  # Has a value or MISSING for each key.
    is_answered: bool  # False if a key that is missing may exist.


class GreenCall:
    """A `_core.Call` for gevent. It waits in a queue, so that the other greenlets of the thread can run."""

    def __init__(self, call: _core.Call, mailbox: _core.Mailbox) -> None:
        self._events: queue.Queue[_core.Promise | None] = queue.Queue()
        self._is_closed = False
        call.listen(mailbox, self._on_event)

    def wait(self, timeout: int | None = None) -> _core.Promise | Literal[False] | None:
        try:
            return self._events.get(timeout=timeout and timeout / 1000)
        except queue.Empty:
            return False

    def _on_event(self, promise: _core.Promise | None) -> None:
        self._events.put(promise)
        if self._is_closed:
            self.close()

    def close(self) -> None:
        self._is_closed = True
        while not self._events.empty():
            if promise := self._events.get():
                promise.abandon()


class Role(NamedTuple):
    """What a follower does differently from other nodes. No other code asks whether a node follows."""

    # An early miss waits until the node is ready. A follower's calls wait for its first link by themselves.
    joins: bool
    is_ready_alone: bool  # The node becomes ready even if it finds no peer.
    writes_wait: bool  # A write waits for a member, which has applied `confirm_writes` before it answers.
    has_own_entries: bool  # The node can scan, and knows what it holds without asking a member.
    # For so many seconds, `close` waits for refreshes on other threads. If all readers of a key are short
    # jobs, no refresh would finish otherwise.
    refresh_wait: float


_MEMBER = Role(joins=True, is_ready_alone=True, writes_wait=False, has_own_entries=True, refresh_wait=0)
_FOLLOWER = Role(joins=False, is_ready_alone=False, writes_wait=True, has_own_entries=False, refresh_wait=2)


class Replica:
    def __init__(self, options: _core.Options, codec: Codec, log: Log, is_closed: bool,
                 snapshots: _snapshots.Directories, node: _core.Node | None = None) -> None:
        """Opens a node with `options`, unless `node` is given."""
        self.process = _process.current()
        self.codec = codec
        self.mailbox = self.process.calls.mailbox
        summary = options.summary()
        self.role = _FOLLOWER if summary["follow"] and not is_closed else _MEMBER
        self._may_be_guest: bool = summary["may_be_guest"]  # A guest's copy cannot answer a checked fetch.
        self.has_cluster: bool = summary["replicated"]
        self.serves_followers: bool = summary["serve_followers"]
        self.serves_stale: bool = summary["stale_if_error"] > 0
        self.has_source_lag: bool = summary["source_lag"] > 0
        self.confirms_writes: bool = summary["confirm_writes"] and self.has_cluster
        self.empty_ttl = milliseconds("empty_ttl", summary["empty_ttl"])
        self.refresh_after = milliseconds("refresh_after", summary["refresh_after"] or 0) or None
        self.unshared_loads = 0  # Abandoned loads whose result could not be stored.
        self._log, self._logged_causes = log, set[str]()
        self.refreshes: set[object] = set()  # The loads that have left their refresh to another thread.
        self.stores_none = not isinstance(codec, Raw)

        self._is_green = not inspect.isbuiltin(threading.get_ident)  # gevent has patched the threads.
        self.has_threads = not _process.is_uwsgi_master()
        mailbox = self.process.log.mailbox if self.has_threads else None
        open_node = functools.partial(options.open, mailbox, functools.partial(log_line, log), is_closed)
        directory = b"" if is_closed else summary["snapshot_dir"]
        self._snapshots = snapshots
        self.node = node or (snapshots.open(open_node, directory) if directory else open_node(b""))
        if is_closed and self.has_cluster:
            self.node.close()
        self.outage = Outage(self.node)
        if self.has_threads:
            self.process.log.start()
            self.process.calls.start()
        self.is_joining = self.has_cluster and self.role.joins
        self.holds_reads: bool | None = None  # Whether even a `get` joins. The first call decides that.
        self.connect_timeout: float = summary["connect_timeout"]
        self._joined_by = time.monotonic() + min(_JOINING_MAX, self.connect_timeout)

    def close(self) -> None:
        deadline = time.monotonic() + self.role.refresh_wait
        while self.refreshes and time.monotonic() < deadline:
            time.sleep(_POLL)
        self._snapshots.close(self.node)
        self.process.log.flush(timeout=1)

    def discard(self, key: Key) -> None:
        """Erases a key. A follower does not wait, since its link keeps later calls behind the erase."""
        if self.role.writes_wait:
            self.node.begin_write(key, None, None)
        else:
            self.node.erase(key)

    def decode(self, data: bytes | None, was_hit: bool, codec: Codec | None = None) -> Any:
        """Returns MISSING for None, and for bytes that the codec refuses."""
        if data is None:
            return MISSING
        try:
            return (codec or self.codec).decode(data)
        except Exception as error:
            _errors.raise_unless_repeated(error, (codec or self.codec).decode, data)
            self.node.note_decode_miss(was_hit)
            return MISSING

    def note_unstored(self, cause: str, detail: object) -> None:
        if cause not in self._logged_causes:
            self._logged_causes.add(cause)
            self._log(logging.WARNING, f"a loaded value is returned but not stored, because {cause}: "
                      f"{str(detail).removeprefix('geolru: ')}. This is logged only once")

    def note_call(self, is_read: bool) -> None:
        if self.holds_reads is None:
            self.holds_reads = is_read and self.is_joining

    def _still_joins(self) -> bool:
        if self.is_joining and (time.monotonic() >= self._joined_by or self.node.wait_ready(0)
                                or not self.node.health()["joining"]):
            self.is_joining = self.holds_reads = False
        return self.is_joining

    def _pauses(self, keys: tuple[Key, ...] | None, options: EntryOptions | None) -> Iterator[float]:
        """Yields the times to sleep for the join, unless the node has all keys. None stands for every key."""
        if self._still_joins() and (keys is None or not all(map(self.node.contains, keys))):
            limit = options.wait_at_most if options else None
            deadline = self._joined_by if limit is None else time.monotonic() + limit / 1000
            while (left := deadline - time.monotonic()) > 0 and self._still_joins():
                yield min(left, _POLL)

    def join(self, keys: tuple[Key, ...] | None, options: EntryOptions | None = None,
             blocks_loop: bool = False) -> None:
        """Waits for the join of a node that has just been opened, within the `wait_at_most` of `options`."""
        if self._still_joins() and (blocks_loop or not asyncio._get_running_loop()):
            for pause in self._pauses(keys, options):
                time.sleep(pause)

    async def ajoin(self, keys: tuple[Key, ...], options: EntryOptions | None = None) -> None:
        for pause in self._pauses(keys, options):
            await asyncio.sleep(pause)

    def join_first(self, keys: tuple[Key, ...] | None) -> bool:
        """`join` for the reads that do not wait otherwise. Returns False if no later one will wait."""
        if self.holds_reads:
            self.join(keys)
        return bool(self.holds_reads)

    def hit(self, key: Key, codec: Codec | None = None, is_checked: bool = False) -> Any:
        """The short way of a fetch. Returns the value or MISSING, or NOT_HELD if it takes `fetch_many`."""
        if (is_checked and self._may_be_guest) or (data := self.node.hit(key, is_checked)) is None:
            return NOT_HELD
        self.outage.note_answer()
        return self.decode(data, True, codec)

    def _begin_fetch(self, keys: tuple[Key, ...], reach: Reach | None,
                     timeout: int | None) -> list[_core.Pending]:
        return [self.node.fetch_many(keys[first:first + _FETCH_PART], reach, timeout)
                for first in range(0, len(keys), _FETCH_PART)]

    def _fetched(self, parts: list[_core.Pending], codec: Codec | None, began: float) -> Fetched:
        values, unreachable = [], 0
        for part in parts:
            for data, was_hit, is_unreachable in part.fetched():
                values.append(self.decode(data, was_hit, codec))
                unreachable += is_unreachable
        if unreachable < len(values):
            self.outage.note_answer()
        elif unreachable:
            self.outage.note_silence(began)
        return Fetched(values, not unreachable)

    def fetch_many(self, keys: tuple[Key, ...], reach: Reach | None, codec: Codec | None,
                   timeout: int | None = None) -> Fetched:
        """With a timeout, this is a checked fetch, which waits for a joining node by itself."""
        began = time.monotonic()
        if timeout is None:
            self.join(keys)
        parts = self._begin_fetch(keys, reach, timeout)
        for part in parts:
            if not part.has_ended():
                self.blocking(cast(_core.Call, part)).wait()
        return self._fetched(parts, codec, began)

    def blocking(self, call: _core.Call) -> _core.Call | GreenCall:
        """Returns the form of `call` for which this thread may wait."""
        return GreenCall(call, self.mailbox) if self._is_green else call

    async def afetch_many(self, keys: tuple[Key, ...], reach: Reach | None, codec: Codec | None,
                          timeout: int | None = None) -> Fetched:
        began = time.monotonic()
        if timeout is None:
            await self.ajoin(keys)
        parts = self._begin_fetch(keys, reach, timeout)
        for part in parts:
            if not part.has_ended():
                await self.end_of(cast(_core.Call, part))
        return self._fetched(parts, codec, began)

    def end_of(self, call: _core.Call) -> asyncio.Future[None]:
        """Returns a future of the running event loop for the end of a call that has no loader."""
        loop = asyncio.get_running_loop()
        done: asyncio.Future[None] = loop.create_future()
        self.listen_in_courier(call, functools.partial(call_in_loop, loop, functools.partial(resolve, done)))
        return done

    def listen_in_courier(self, call: _core.Call, listener: Callable[[_core.Promise | None], object]) -> None:
        self.process.calls.start()
        call.listen(self.mailbox, listener)


def resolve(future: asyncio.Future[None], _: object = None) -> None:
    if not future.done():
        future.set_result(None)


def call_in_loop(loop: asyncio.AbstractEventLoop, listener: Callable[[_core.Promise | None], object],
                 promise: _core.Promise | None) -> None:
    with contextlib.suppress(RuntimeError):  # The loop is closed.
        loop.call_soon_threadsafe(listener, promise)
