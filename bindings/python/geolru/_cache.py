"""The class Cache, with the calls that write and report. Its base classes have the others."""
import inspect
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

from . import _errors, _process, _records
from ._atomic import Atomic
from ._base import K, Tags, as_keys
from ._decisions import KEEP
from ._loading import Loading
from ._options import Duration, Key, WriteToken, entry_options, options_of_ttl, timeout_of
from ._reading import Reading
from ._replica import MISSING
from ._signature import Constructible
from ._watch import Subscription

_SCAN_STEP = 1000


class Cache(Constructible, Reading, Loading, Atomic):
    """This process's replica of a cache that all nodes of a cluster share. Thread-safe.

        import geolru

        cache = geolru.Cache.from_env(capacity_bytes="256MiB", ttl="10m")

        user = cache.get_or_load("user:42", lambda key: {"name": "Ada"})
        cache.erase("user:42")

        cache.set("session:7", "Ada", ttl="30m")
        session = cache.fetch("session:7")
        is_dark = cache.get("feature:dark-mode", False)

    Most programs need only these five calls:

    - `get_or_load` reads a value that a database has. On a miss, one loader call serves the whole region.
    - `erase` removes a key in every region. Call it after the database's commit.
    - `set` writes a value that only the cache has, such as a session.
    - `fetch` reads such a value. On a miss, it asks the nodes that hold the key.
    - `get` reads only a running member's memory, for paths that must not wait.

    The keyword arguments are the options of the C++ library, such as `capacity_bytes`, `ttl`, `region`,
    `listen`, `seeds` and `secrets`. Durations are seconds, timedeltas or text such as "10m". Sizes are
    numbers or text such as "256MiB". Without `listen` and `seeds`, the cache is local to the process.

    The constructor only checks the options. Each process opens its own node at its first call, so a cache may
    be made at import, before a server forks its workers. Workers share the port of `listen`. If that
    call is a read, a member waits up to a second for its join, unless that would block an event loop.

    With `follow`, the process keeps only the entries that it reads, and a member executes its other calls.
    Misses and writes then wait for that member, and `scan` and `watch` raise RuntimeError. `get`, `get_many`,
    `in` and `ttl` find every key that the region holds.

    Args:
        codec: "msgpack", "raw", "json", "pickle", or an object with `encode` and `decode`.
        loader: Makes `get` and `cache[key]` load a missed key, as `get_or_load` does. With `empty_ttl` or the
            raw codec, its None means that there is no value, and the call misses.
        clock: A ManualClock, for tests.
        log: Called as `log(level, text)` with the levels of `logging`. The default is the logger "geolru".
    """

    # -- Writing -------------------------------------------------------------------------------------------

    def set(self, key: Key, value: Any, ttl: Duration | None = None, *, tags: Tags = (),
            refresh_after: Duration | None = None, stale_if_error: Duration | None = None,
            type: Any = None) -> WriteToken:
        """Sets `key`: on this node at once, and on the others a network hop later.

        Raises TypeError if the codec cannot encode the value, and ValueError if the key is longer than 32 KiB
        or the encoded value longer than 8 MiB. With `type`, the value may be anything that a read with that
        `type` can rebuild.
        """
        if not tags and refresh_after is None and stale_if_error is None and type is None:
            if ttl is None or ttl.__hash__ is not None:
                return self._set(key, value, None if ttl is None else options_of_ttl(ttl))
        options = entry_options(ttl, tags, refresh_after, stale_if_error)
        return self._node().set(key, (self._typed(type) or self._codec).encode(value), options)

    def __setitem__(self, key: Key, value: Any) -> None:
        self._set(key, value, None)

    def set_many(self, entries: Mapping[K, Any] | Iterable[tuple[K, Any]], ttl: Duration | None = None, *,
                 tags: Tags = (), refresh_after: Duration | None = None,
                 stale_if_error: Duration | None = None, type: Any = None) -> WriteToken:
        """Sets all keys, or none if one is refused. Waiting for the token waits for all of them."""
        values, codec = dict(entries), self._typed(type) or self._codec
        options = entry_options(ttl, tags, refresh_after, stale_if_error)
        return self._node().set_many(tuple(values), tuple(map(codec.encode, values.values())), options)

    def update(self, key: Key, function: Callable[[Any], Any], ttl: Duration | None = None, *,
               default: Any = None, tags: Tags = (), keep_ttl: bool = False) -> WriteToken | None:
        """Sets `key` to `function(value)`, or to `function(default)` if this node has no value.

        This is atomic on this node only; `modify` is atomic in the region. `function` runs again if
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
        return self._node().erase_many(as_keys(keys))

    def erase_tag(self, tag: Key) -> WriteToken:
        """Removes every older entry with this tag, on every node, by one small write."""
        return self._node().erase_tag(tag)

    def clear(self) -> WriteToken:
        """Removes every older entry of the cluster."""
        return self._node().clear()

    # -- Looking and listening -----------------------------------------------------------------------------

    def scan(self, prefix: Key = "") -> Iterator[_records.Found]:
        """Yields this node's entries in no particular order, including every one that is there throughout."""
        replica = self._for_read()
        replica.join_first(None)
        position: int | None = 0
        while position is not None:
            found, position = replica.node.scan(position, _SCAN_STEP, prefix)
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
        with (process := _process.current()).lock:
            resumes = not (self._use().blocks or process.lifespans)
            subscription = Subscription(prefix, callback, self._subscriptions, resumes)
            subscription._start(self._own())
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
        return self._node().wait(token, regions, neighbours, timeout_of(timeout))

    def wait_applied(self, token: str, timeout: Duration | None = 5) -> bool:
        """Waits until this node has the write, wherever it was made. Returns False after the timeout."""
        return self._node().wait_applied(token, timeout_of(timeout))

    def wait_ready(self, timeout: Duration | None = None) -> bool:
        """Waits until a member has caught up, or has found no peer for `connect_timeout`.

        A follower is ready only while it has a member, so give it a timeout.
        """
        return self._node().wait_ready(timeout_of(timeout))

    def drain(self, timeout: Duration | None = 30) -> bool:
        """Hands the keys that this node owns to its neighbours, before `close`. Returns True when done."""
        return self._node().drain(timeout_of(timeout))

    def health(self) -> _records.Health:
        return _records.health(self._node().health())

    def stats(self) -> _records.Stats:
        stats = _records.Stats(self._node().stats())
        stats["loads_not_stored"] += self._own().unshared_loads
        return stats

    def members(self) -> list[_records.Member]:
        """Returns every known node, this one included."""
        return [_records.member(each) for each in self._node().members()]

    def staleness(self) -> list[_records.Staleness]:
        """Returns how far this node may be behind each other region."""
        return [_records.Staleness(each) for each in self._node().staleness()]

    def usage(self) -> _records.Usage:
        """Returns the busiest kinds of keys, with their hit ratios, and the 20 hottest keys.

        A key that the decorator derived is shown as its function and a digest.
        """
        node, serves_followers = self._node(), self._own().serves_followers
        kinds, keys, prefixes = node.usage()

        def may_be_derived(key: Key) -> bool:
            """A member also counts its followers' keys. A decorator's entry always has a tag."""
            return serves_followers and (node.peek(key) is None or node.has_tag(key, "") is not None)

        kinds = [each | {"name": _errors.shown(each["name"], serves_followers)} for each in kinds]
        keys = [each | {"key": _errors.shown(each["key"], may_be_derived(each["key"]))} for each in keys]
        return _records.Usage(kinds=[*map(_records.KindUsage, kinds)],
                              hot_keys=[*map(_records.KeyUsage, keys)],
                              prefixes=[*map(_records.PrefixUsage, prefixes)])

    def why(self, key: Key) -> _records.Why:
        """Explains which write of `key` won on this node and how it came, or why `get` misses."""
        return _records.why(self._node().why(key))

    def prometheus_text(self) -> str:
        """Returns the statistics and health of this process's node in Prometheus' text format."""
        return self._node().prometheus_text()
