"""What the back ends for Django and Flask-Caching share."""
import copy
import functools
import hashlib
import inspect
import math
import weakref
from collections.abc import Iterable, Mapping
from typing import Any

from . import _decisions, _namespaces
from ._cache import Cache
from ._decisions import KEEP, CallTerms, Fetch, R, Steps
from ._loads import _task_loads, _thread_loads
from ._loads._borrowing import borrows_always
from ._loads._terms import Terms, bare
from ._options import EntryOptions, Reach, entry_options, milliseconds
from ._process import logger
from ._replica import MISSING

FOR_EVER = math.inf
"""A TTL that the library cuts to `max_ttl`."""

_DECIDER_TIMEOUT_MS = 4000
"""After this time a back end decides by itself, which can lose or repeat a call. The time therefore exceeds
the 3 s after which a silent decider's successor takes over."""

_cut: weakref.WeakSet[Cache] = weakref.WeakSet()  # The caches that have warned of a timeout.
_emptied: weakref.WeakSet[Cache] = weakref.WeakSet()  # The caches that have warned of a large session.


def make_cache(settings: Mapping[str, Any]) -> Cache:
    """Both frameworks cache their own response objects, so the codec is pickle unless another is set."""
    options: dict[str, Any] = {"codec": "pickle", "confirm_writes": True, **settings}
    return Cache.from_env(**options) if options.pop("from_env", True) else Cache(**options)


class Backend:
    """The entries of one namespace. They have the keys that release 0.2 gave them, and the namespace's tag.

    With `has_rivals`, other namespaces of the cluster may use the same keys. The first to write a key then
    keeps it, and the others use a spare key of their own.

    The methods that return steps do nothing until these are passed to `run` or `arun`.
    """

    def __init__(self, cache: Cache, namespace: str, has_rivals: bool = False) -> None:
        summary = cache._options.summary()
        self._cache = cache
        self._tag = namespace
        self._reach: Reach | None = None
        self._is_replicated: bool = summary["replicated"]
        self._max_ttl: float = summary["max_ttl"]
        has_rivals = has_rivals and self._is_replicated
        self._suffix = "@" + hashlib.sha256(namespace.encode()).hexdigest()[:12] if has_rivals else ""

    def with_reach(self, reach: Reach) -> "Backend":
        """Returns a back end for the same entries, whose fetches have this reach instead of the cache's."""
        twin = copy.copy(self)
        twin._reach = reach
        return twin

    def run(self, steps: Steps[R]) -> R:
        return _decisions.run(self._cache._own(), steps)

    async def arun(self, steps: Steps[R]) -> R:
        return await _decisions.arun(self._cache._own(), steps)

    # -- Finding entries -----------------------------------------------------------------------------------

    def _candidates(self, keys: list[str]) -> list[str]:
        return keys + [key + self._suffix for key in keys] if self._suffix else keys

    def _is_rivals(self, key: str) -> bool:
        return bool(self._suffix) and self._cache._node().has_tag(key, self._tag) is False

    def _place_of(self, key: str, found: Mapping[str, Any]) -> str:
        return key + self._suffix if key + self._suffix in found or self._is_rivals(key) else key

    def _fetch(self, keys: list[str], reach: Reach | None = None) -> Fetch:
        return Fetch(lambda: self._cache.fetch_many(keys, reach=reach or self._reach),
                     lambda: self._cache.afetch_many(keys, reach=reach or self._reach))

    def _places(self, keys: list[str]) -> Steps[list[str]]:
        """Returns the key under which each of `keys` is written."""
        if not self._suffix:
            return keys
        found = yield self._fetch(self._candidates(keys))
        return [self._place_of(key, found) for key in keys]

    def _values(self, keys: list[str], found: Mapping[str, Any]) -> dict[str, Any]:
        values, node = {}, self._cache._node()
        for key in keys:
            if (place := self._place_of(key, found)) not in found:
                continue
            if node.predates_erase(place, self._tag):
                node.begin_write(place, None, None)
            else:
                values[key] = found[place]
        return values

    def get_many(self, keys: list[str]) -> dict[str, Any]:
        return self._values(keys, self._cache.fetch_many(self._candidates(keys), reach=self._reach))

    async def aget_many(self, keys: list[str]) -> dict[str, Any]:
        return self._values(keys, await self._cache.afetch_many(self._candidates(keys), reach=self._reach))

    def _find(self, key: str) -> Steps[tuple[str, bool]]:
        """Fetches a key before a change. Returns its place, and whether it has a value."""
        found = yield self._fetch(self._candidates([key]))
        return self._place_of(key, found), bool(self._values([key], found))

    # -- Writing -------------------------------------------------------------------------------------------

    def _checked(self, ttl: float) -> float:
        if ttl > self._max_ttl and self._cache not in _cut:
            _cut.add(self._cache)
            asked = "An unlimited timeout" if ttl == FOR_EVER else f"A timeout of {ttl:.0f} s"
            logger.warning("%s is cut to max_ttl, which is %.0f s; to keep entries longer, raise the option "
                           "max_ttl on all nodes", asked, self._max_ttl)
        return ttl

    def _terms(self, ttl: float | None = None) -> CallTerms:
        """The terms of an atomic call on a key that has just been fetched."""
        return CallTerms(entry_options(ttl, self._tag, reach=self._reach), _DECIDER_TIMEOUT_MS,
                         alone_if_unreachable=True, renews_fully=True, has_fetched=True)

    def _note_refused(self, key: str, error: ValueError, is_session: bool = False) -> None:
        if not is_session:
            logger.warning("%r is not cached: %s", key, error)
            return
        self._cache._own().unshared_loads += 1
        if self._cache not in _emptied:  # The key of a session is a secret.
            _emptied.add(self._cache)
            logger.warning("A session is not cached, so its next request finds it empty: %s", error)

    def store(self, entries: Mapping[str, Any], ttl: float, is_session: bool = False) -> Steps[list[str]]:
        """Erases and returns the keys whose values are too large. A TTL that has passed erases all keys.

        A session that is too large is stored as an empty one, here and in `add` and `replace`. Django fails a
        request whose session it cannot create, or does not find when it saves again.
        """
        if ttl <= 0:
            yield from self.delete_many(list(entries))
            return []
        refused, writes, replica = [], [], self._cache._own()
        options = entry_options(self._checked(ttl), self._tag)
        for (key, value), place in zip(entries.items(), (yield from self._places(list(entries)))):
            try:
                writes.append(replica.node.begin_write(place, replica.codec.encode(value), options))
            except ValueError as error:  # A page that is too large to cache must still be served.
                empty = replica.codec.encode({}) if is_session else None
                writes.append(replica.node.begin_write(place, empty, options))
                self._note_refused(key, error, is_session)
                refused.append(key)
        if writes:
            yield from _decisions.written(replica, writes)
        return refused

    def add(self, key: str, value: Any, ttl: float, is_session: bool = False) -> Steps[bool]:
        """Stores the value unless the key has one."""
        place, exists = yield from self._find(key)
        if ttl <= 0:
            return not exists
        replica, terms = self._cache._own(), self._terms(self._checked(ttl))
        try:
            return (yield from _decisions.add(replica, place, value, terms))
        except ValueError as error:
            self._note_refused(key, error, is_session)
        return is_session and (yield from _decisions.add(replica, place, {}, terms))

    def replace(self, key: str, value: Any, ttl: float, is_session: bool = False) -> Steps[bool]:
        """Stores the value if the key has one, in a way that cannot undo a concurrent logout."""
        if ttl <= 0:
            return (yield from self.touch(key, ttl))
        place, _ = yield from self._find(key)
        replica, terms = self._cache._own(), self._terms(self._checked(ttl))

        def write(new: Any) -> Steps[tuple[bool, Any]]:
            return _decisions.modify(replica, place, lambda old: KEEP if old is MISSING else new, False,
                                     terms)

        try:
            return (yield from write(value))[0]
        except ValueError as error:
            if not is_session:
                raise
            self._note_refused(key, error, is_session)
        return (yield from write({}))[0]

    def _load_terms(self, default: Any, ttl: float) -> tuple[EntryOptions | None, Terms]:
        options = entry_options(self._checked(ttl), self._tag, reach=self._reach)
        if not callable(default):  # A constant comes from no source, and may be the start of a counter.
            options = entry_options(ttl, self._tag, reach=self._reach, source_lag=0, verify_share=0)
        # `default` belongs to the request, so a refresh must not outlive that.
        return options, Terms(namespace=self._tag, borrows=borrows_always)

    def get_or_set(self, key: str, default: Any, ttl: float) -> Any:
        """Loads `default`, or calls it. A value that is too large is returned without being stored."""
        value = MISSING

        def load() -> Any:
            nonlocal value
            value = default() if callable(default) else default
            return value

        try:
            return _thread_loads.get_or_load(self._cache, self.run(self._places([key]))[0],
                                             functools.partial(load), *self._load_terms(default, ttl))
        except ValueError as error:
            if not str(error).startswith("geolru:"):  # The error is that of `default`.
                raise
            self._note_refused(key, error)
            return bare(load() if value is MISSING else value)

    async def aget_or_set(self, key: str, default: Any, ttl: float) -> Any:
        """`get_or_set` for asyncio. The result of `default` is awaited if it is awaitable."""
        value = MISSING

        async def load() -> Any:
            nonlocal value
            made = default() if callable(default) else default
            value = await made if inspect.isawaitable(made) else made
            return value

        if ttl <= 0:
            found = await self.aget_many([key])
            return found[key] if found else bare(await load())
        try:
            return await _task_loads.get_or_load(self._cache, (await self.arun(self._places([key])))[0],
                                                 functools.partial(load), *self._load_terms(default, ttl))
        except ValueError as error:
            if not str(error).startswith("geolru:"):
                raise
            self._note_refused(key, error)
            return bare(await load() if value is MISSING else value)

    def touch(self, key: str, ttl: float) -> Steps[bool]:
        """Gives the key a new TTL, in a way that cannot undo a concurrent logout."""
        place, exists = yield from self._find(key)
        if ttl <= 0:
            if exists:
                yield from _decisions.erase(self._cache._own(), [place])
            return exists
        replica, new_ttl = self._cache._own(), milliseconds("timeout", self._checked(ttl))
        return (yield from _decisions.expire(replica, place, new_ttl, self._terms()))

    def increment(self, key: str, delta: int, start: Any = MISSING, ttl: float | None = None) -> Steps[Any]:
        """Returns the new number, or MISSING if there is neither a value nor a `start`. Keeps the expiry."""
        def step(old: Any) -> Any:
            return KEEP if old is MISSING else old + delta

        place, _ = yield from self._find(key)
        replica = self._cache._own()
        return (yield from _decisions.modify_or(replica, place, step, start, True, self._terms(ttl)))

    # -- Erasing -------------------------------------------------------------------------------------------

    def delete_many(self, keys: list[str]) -> Steps[bool]:
        """Erases the keys on every node, and returns whether this one, or its member, held any."""
        if self._suffix:
            yield self._fetch(keys)
        places = [place for place in self._candidates(keys) if not self._is_rivals(place)]
        if self._cache._own().role.has_own_entries:
            was_held = any(place in self._cache for place in places)
        else:
            was_held = bool((yield self._fetch(places, "region")))
        if places:
            yield from _decisions.erase(self._cache._own(), places)
        return was_held

    def clear(self, prefixes: Iterable[str]) -> None:
        """The entries of release 0.2 have no tags. They are known by the prefixes of their keys."""
        if not self._is_replicated:  # No other namespace uses this cache.
            self._cache.clear()
            return
        replica, node = self._cache._own(), self._cache._node()
        _namespaces.erase(replica, self._tag, prefixes, lambda key: node.has_tag(key, self._tag) is None)
