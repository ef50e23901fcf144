"""The class Cache."""
import enum
import functools
import inspect
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from typing import Any, ParamSpec, TypeVar, overload

from . import _batches, _cached, _codecs, _core, _loads, _options, _process, _records
from ._cached import CachedFunction, KeyRule, TagRule
from ._options import Duration, Key, WriteToken, entry_options, milliseconds
from ._replica import MISSING, Log, Replica
from ._watch import Subscription

P = ParamSpec("P")
R = TypeVar("R")
K = TypeVar("K", bound=Key)
C = TypeVar("C", bound="Cache")
Tags = Key | Iterable[Key]

_SCAN_STEP = 1000


class _Keep(enum.Enum):
    KEEP = enum.auto()


KEEP = _Keep.KEEP
"""What the function of `Cache.update` returns to leave the key alone."""


def _timeout(timeout: Duration | None) -> int:
    return _options.LONGEST_MS if timeout is None else milliseconds("timeout", timeout)


def _as_keys(keys: Iterable[K]) -> tuple[K, ...]:
    if isinstance(keys, (str, bytes)):
        raise TypeError("geolru: this call takes several keys; put a single key into a list")
    return tuple(keys)


def _found(keys: tuple[K, ...], values: Iterable[Any]) -> dict[K, Any]:
    return {key: value for key, value in zip(keys, values) if value is not MISSING}


class Cache(_core.Reader):
    """This process's replica of a cache that all nodes of a cluster share. Thread-safe.

    The keyword arguments are the options of the C++ library, such as `capacity_bytes`, `ttl`, `region`,
    `listen`, `seeds` and `secrets`. Durations are seconds, timedeltas or text such as "10m". Sizes are
    numbers or text such as "256MiB". Without `listen` and `seeds`, the cache is local to the process.

    The constructor only checks the options. Each process opens its own node at its first call, so a cache may
    be made at import, before a server forks its workers. Workers share the port of `listen`.

    Args:
        codec: "msgpack", "raw", "json", "pickle", or an object with `encode` and `decode`.
        loader: Makes `get` and `cache[key]` load a missed key, as `get_or_load` does. With `empty_ttl` or the
            raw codec, its None means that there is no value, and the call misses.
        clock: A ManualClock, for tests.
        log: Called as `log(level, text)` with the levels of `logging`. The default is the logger "geolru".
    """

    _reads_environment = False

    def __init__(self, *, codec: str | _codecs.Codec = "msgpack", loader: Callable[[Any], Any] | None = None,
                 log: Log | None = None, **options: Any) -> None:
        self._options = _options.parse(options, self._reads_environment)
        self._codec = _codecs.resolve(codec)
        self._loader = loader
        self._log = log or _process.logger.log
        for name, function in (("loader", loader), ("log", log)):
            if function is not None and not callable(function):
                raise TypeError(f"geolru: {name} must be a function, not a {type(function).__name__}")
        self._replica: Replica | None = None
        self._closed_in: _process.Process | None = None
        self._subscriptions: list[Subscription] = []
        decode = None if isinstance(self._codec, _codecs.Raw) else self._codec.decode
        super().__init__(decode, isinstance(self._codec, _codecs.Msgpack), loader is not None)

    @classmethod
    def from_env(cls: type[C], **defaults: Any) -> C:
        """Like the constructor, but the `GEOLRU_` variables of the environment replace the arguments."""
        cache = cls.__new__(cls)
        cache._reads_environment = True
        cache.__init__(**defaults)  # type: ignore[misc]
        return cache

    def _open(self) -> Replica:
        """Called by the base class at the first call in each process. Its `_own()` returns the result."""
        process = _process.current()
        with process.lock:
            if self._replica is None or self._replica.process is not process:
                self._replica = Replica(self._options, self._codec, self._log, self._closed_in is process)
                process.close_at_exit(self)
                for subscription in self._subscriptions:
                    subscription._start(self._replica)
            return self._replica

    def close(self) -> None:
        """Delivers this node's last writes, for at most a second, leaves the cluster, and ends the watches.

        The cache then goes on as a local one. Other processes, also those that are forked later, are not
        affected. The end of the interpreter closes every cache.
        """
        process = _process.current()
        with process.lock:
            self._closed_in = process
        if self._replica and self._replica.process is process:
            for subscription in list(self._subscriptions):
                subscription._stop(timeout=1)
            self._replica.close()

    def __enter__(self: C) -> C:
        self._node()
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __reduce__(self) -> Any:
        raise TypeError("geolru: a Cache cannot be pickled or copied; make it a global of a module, and each "
                        "process that imports the module opens its own node")

    # -- Reading. `get` and `cache[key]` are in the base class. --------------------------------------------

    def _load(self, key: Key) -> Any:
        """Called by the base class if there is a loader. Returns MISSING if the source has no value."""
        assert self._loader
        return _loads.get_or_load(self, key, functools.partial(self._loader, key), None, MISSING)

    def __contains__(self, key: Key) -> bool:
        """Whether this node holds a value, even one that does not decode. Does not count as a use."""
        return self._node().contains(key)

    def ttl(self, key: Key) -> float | None:
        """Returns the seconds for which `key` will still be served, or None on a miss."""
        return self._node().ttl(key)

    def get_many(self, keys: Iterable[K]) -> dict[K, Any]:
        """Like `get` for each key. The result lacks the keys that missed."""
        wanted, replica = _as_keys(keys), self._own()
        if self._loader:
            return _found(wanted, map(self._load, wanted))
        return _found(wanted, (replica.decode(data, True) for data in replica.node.get_many(wanted)))

    def fetch(self, key: Key, default: Any = None) -> Any:
        """Like `get`, but a miss waits up to `fetch_timeout` for the nodes that hold the key.

        Use it for values that are only ever set, such as sessions: full nodes each hold a part of the keys.
        """
        [value] = self._own().fetch_many((key,))
        return default if value is MISSING else value

    async def afetch(self, key: Key, default: Any = None) -> Any:
        """`fetch` for asyncio."""
        [value] = await self._own().afetch_many((key,))
        return default if value is MISSING else value

    def fetch_many(self, keys: Iterable[K]) -> dict[K, Any]:
        """Like `fetch` for all keys at once. The result lacks the keys that missed."""
        wanted = _as_keys(keys)
        return _found(wanted, self._own().fetch_many(wanted))

    async def afetch_many(self, keys: Iterable[K]) -> dict[K, Any]:
        """`fetch_many` for asyncio."""
        wanted = _as_keys(keys)
        return _found(wanted, await self._own().afetch_many(wanted))

    # -- Loading -------------------------------------------------------------------------------------------

    def get_or_load(self, key: K, load: Callable[[K], Any], ttl: Duration | None = None, *, tags: Tags = (),
                    refresh_after: Duration | None = None, stale_if_error: Duration | None = None,
                    empty_ttl: Duration | None = None, wait_at_most: Duration | None = None) -> Any:
        """Returns the value of `key`. If no node has one, stores and returns `load(key)`.

        One caller of the region loads, on its own thread. The others get its value, and those of the same
        process also its exception. All callers get the value as the codec decodes it. A write or erase that
        begins during the load wins over it. `load` may return a `Loaded`.

        Args:
            tags: Names by which `erase_tag` removes the entry; at most 8.
            refresh_after: A hit on an older value also runs `load` on a background thread.
            stale_if_error: For this long after its TTL, the value is returned if `load` raises or takes
                longer than `wait_at_most`. With both options, `load` runs on a background thread.
            empty_ttl: A result of None is remembered for this long, and `get` misses it. Without this option,
                None is a value like any other.
            wait_at_most: Raises TimeoutError after waiting this long for another caller's `load`.
        """
        options = entry_options(ttl, tags, refresh_after, stale_if_error, empty_ttl, wait_at_most)
        return _loads.get_or_load(self, key, functools.partial(load, key), options)

    async def aget_or_load(self, key: K, load: Callable[[K], Awaitable[Any]], ttl: Duration | None = None, *,
                           tags: Tags = (), refresh_after: Duration | None = None,
                           stale_if_error: Duration | None = None, empty_ttl: Duration | None = None,
                           wait_at_most: Duration | None = None) -> Any:
        """`get_or_load` for asyncio. `load` runs as a task of its own, which outlives a cancelled caller."""
        options = entry_options(ttl, tags, refresh_after, stale_if_error, empty_ttl, wait_at_most)
        return await _loads.aget_or_load(self, key, functools.partial(load, key), options)

    def get_or_load_many(self, keys: Iterable[K], load: Callable[[list[K]], Mapping[K, Any]],
                         ttl: Duration | None = None, *, tags: Tags = (),
                         refresh_after: Duration | None = None, stale_if_error: Duration | None = None,
                         empty_ttl: Duration | None = None) -> dict[K, Any]:
        """Like `get_or_load`, with one call `load(missed keys)` for up to 1,024 misses.

        `load` returns a mapping. The keys that it leaves out are missing from the result, too, and with
        `empty_ttl` so are those that it maps to None. Other nodes may load the same keys meanwhile, and a
        refresh runs in the call that finds it due.
        """
        options = entry_options(ttl, tags, refresh_after, stale_if_error, empty_ttl)
        return _batches.get_or_load_many(self, _as_keys(keys), load, options)

    @overload
    def cached(self, function: Callable[P, R], /) -> CachedFunction[P, R]: ...

    @overload
    def cached(self, /, *, ttl: Duration | None = None, key: KeyRule = None, tags: TagRule = (),
               refresh_after: Duration | None = None, stale_if_error: Duration | None = None,
               empty_ttl: Duration | None = None,
               wait_at_most: Duration | None = None) -> Callable[[Callable[P, R]], CachedFunction[P, R]]: ...

    def cached(self, function: Any = None, /, *, ttl: Duration | None = None, key: KeyRule = None,
               tags: TagRule = (), refresh_after: Duration | None = None,
               stale_if_error: Duration | None = None, empty_ttl: Duration | None = None,
               wait_at_most: Duration | None = None) -> Any:
        """Decorates a function, method or coroutine function, so that its calls go through `get_or_load`.

        `key` and `tags` are templates over the parameters, such as "user:{user_id}", or functions that take
        the same arguments. Without `key`, the key consists of the function's full name and its arguments.
        `function.invalidate(*args)` erases one result. The other options are those of `get_or_load`.
        """
        options = entry_options(ttl, (), refresh_after, stale_if_error, empty_ttl, wait_at_most)
        decorator = functools.partial(_cached.decorate, self, key=key, tags=tags, options=options)
        return decorator if function is None else decorator(function)

    # -- Writing -------------------------------------------------------------------------------------------

    def set(self, key: Key, value: Any, ttl: Duration | None = None, *, tags: Tags = (),
            refresh_after: Duration | None = None, stale_if_error: Duration | None = None) -> WriteToken:
        """Sets `key`: on this node at once, and on the others a network hop later.

        Raises TypeError if the codec cannot encode the value, and ValueError if the key is longer than 32 KiB
        or the encoded value longer than 8 MiB.
        """
        options = entry_options(ttl, tags, refresh_after, stale_if_error)
        return self._node().set(key, self._codec.encode(value), options)

    def __setitem__(self, key: Key, value: Any) -> None:
        self._node().set(key, self._codec.encode(value), None)

    def set_many(self, entries: Mapping[K, Any] | Iterable[tuple[K, Any]], ttl: Duration | None = None, *,
                 tags: Tags = (), refresh_after: Duration | None = None,
                 stale_if_error: Duration | None = None) -> WriteToken:
        """Sets all keys, or none if one is refused. Waiting for the token waits for all of them."""
        values = dict(entries)
        options = entry_options(ttl, tags, refresh_after, stale_if_error)
        return self._node().set_many(tuple(values), tuple(map(self._codec.encode, values.values())), options)

    def update(self, key: Key, function: Callable[[Any], Any], ttl: Duration | None = None, *,
               default: Any = None, tags: Tags = (), keep_ttl: bool = False) -> WriteToken | None:
        """Sets `key` to `function(value)`, or to `function(default)` if this node has no value.

        This is atomic on this node only, so it is no distributed lock or counter. `function` runs again if
        the key changes meanwhile. If it returns `geolru.KEEP`, nothing is written and the result is None.
        With `keep_ttl`, an existing entry keeps its expiry and tags.
        """
        def change(data: bytes | None) -> bytes | None:
            old = replica.decode(data, False)
            new = function(default if old is MISSING else old)
            return None if new is KEEP else self._codec.encode(new)

        replica = self._own()
        return replica.node.update(key, change, entry_options(ttl, tags), keep_ttl)

    def erase(self, key: Key) -> WriteToken:
        """Removes `key` on every node."""
        return self._node().erase(key)

    def __delitem__(self, key: Key) -> None:
        """Like `erase`. It raises no KeyError, since other nodes may hold a key that this one lacks."""
        self._node().erase(key)

    def erase_many(self, keys: Iterable[Key]) -> WriteToken:
        return self._node().erase_many(_as_keys(keys))

    def erase_tag(self, tag: Key) -> WriteToken:
        """Removes every older entry with this tag, on every node, by one small write."""
        return self._node().erase_tag(tag)

    def clear(self) -> WriteToken:
        """Removes every older entry of the cluster."""
        return self._node().clear()

    # -- Looking and listening -----------------------------------------------------------------------------

    def scan(self, prefix: Key = "") -> Iterator[_records.Found]:
        """Yields this node's entries in no particular order, including every one that is there throughout."""
        position: int | None = 0
        while position is not None:
            found, position = self._node().scan(position, _SCAN_STEP, prefix)
            yield from map(_records.Found, found)

    def __iter__(self) -> Iterator[Any]:
        """Yields the keys of `scan`."""
        return (found.key for found in self.scan())

    def watch(self, callback: Callable[[_records.Event], object], prefix: Key = "") -> Subscription:
        """Calls `callback(event)` for each change on this node, on a thread of its own.

        The events of one key come in order. Writers never wait: a callback that is too slow gets an "overrun"
        instead of the lost events. Its exceptions are logged.
        """
        if not callable(callback):
            raise TypeError(f"geolru: watch() takes a function, not {callback!r}; pass a prefix as prefix=")
        if inspect.iscoroutinefunction(callback):
            raise TypeError("geolru: watch() calls its function on a thread and cannot await it; pass a "
                            "plain function that hands the event to loop.call_soon_threadsafe")
        subscription, replica = Subscription(prefix, callback, self._subscriptions), self._own()
        with replica.process.lock:
            subscription._start(replica)
            self._subscriptions.append(subscription)
        return subscription

    # -- The cluster. A timeout of None waits without a limit. ---------------------------------------------

    def wait(self, token: str, regions: int | None = None, timeout: Duration | None = 5, *,
             neighbours: int = 0) -> bool:
        """Waits until so many other regions, and other nodes of this region, have acknowledged the write.

        Without either number, it waits for one region. Returns False after the timeout, and at once in a
        local cache.
        """
        if regions is None:
            regions = 0 if neighbours else 1
        if regions < 0 or neighbours < 0:
            raise ValueError("geolru: regions and neighbours are numbers of nodes, and cannot be negative")
        return self._node().wait(token, regions, neighbours, _timeout(timeout))

    def wait_applied(self, token: str, timeout: Duration | None = 5) -> bool:
        """Waits until this node has the write, wherever it was made. Returns False after the timeout."""
        return self._node().wait_applied(token, _timeout(timeout))

    def wait_ready(self, timeout: Duration | None = None) -> bool:
        """Waits until this node has caught up, or has found no peer for `connect_timeout`."""
        return self._node().wait_ready(_timeout(timeout))

    def drain(self, timeout: Duration | None = 30) -> bool:
        """Hands the keys that this node owns to its neighbours, before `close`. Returns True when done."""
        return self._node().drain(_timeout(timeout))

    def health(self) -> _records.Health:
        return _records.health(self._node().health())

    def stats(self) -> _records.Stats:
        return _records.Stats(self._node().stats())

    def members(self) -> list[_records.Member]:
        """Returns every known node, this one included."""
        return [_records.member(each) for each in self._node().members()]

    def staleness(self) -> list[_records.Staleness]:
        """Returns how far this node may be behind each other region."""
        return [_records.Staleness(each) for each in self._node().staleness()]

    def why(self, key: Key) -> _records.Why:
        """Explains which write of `key` won on this node and how it came, or why `get` misses."""
        return _records.why(self._node().why(key))

    def prometheus_text(self) -> str:
        """Returns the statistics and health of this process's node in Prometheus' text format."""
        return self._node().prometheus_text()
