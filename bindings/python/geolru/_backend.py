"""What the back ends for Django and Flask-Caching share."""
import functools
import hashlib
import math
import weakref
from collections.abc import Callable, Iterable, Mapping
from typing import Any

from . import _decisions, _namespaces, _thread_loads
from ._borrowing import borrows_always
from ._cache import Cache
from ._decisions import KEEP, CallTerms, run
from ._options import entry_options, milliseconds
from ._process import logger
from ._replica import MISSING
from ._terms import Terms

FOR_EVER = math.inf
"""A TTL that the library cuts to `max_ttl`."""

_DECIDER_TIMEOUT_MS = 2000
"""A back end then decides by itself, which can lose or repeat a call. So it outwaits a busy worker."""

_cut: weakref.WeakSet[Cache] = weakref.WeakSet()  # The caches that have warned of a timeout.


def make_cache(settings: Mapping[str, Any]) -> Cache:
    """Both frameworks cache their own response objects, so the codec is pickle unless another is set."""
    options: dict[str, Any] = {"codec": "pickle", "confirm_writes": True, **settings}
    return Cache.from_env(**options) if options.pop("from_env", True) else Cache(**options)


class Backend:
    """The entries of one namespace. They have the keys that release 0.2 gave them, and the namespace's tag.

    With `has_rivals`, other namespaces of the cluster may use the same keys. The first to write a key then
    keeps it, and the others use a spare key of their own.
    """

    def __init__(self, cache: Cache, namespace: str, has_rivals: bool = False) -> None:
        summary = cache._options.summary()
        self._cache = cache
        self._tag = namespace
        self._is_replicated: bool = summary["replicated"]
        self._confirms: bool = summary["confirm_writes"]
        self._max_ttl: float = summary["max_ttl"]
        has_rivals = has_rivals and self._is_replicated
        self._suffix = "@" + hashlib.sha256(namespace.encode()).hexdigest()[:12] if has_rivals else ""

    # -- Finding entries -----------------------------------------------------------------------------------

    def _candidates(self, keys: list[str]) -> list[str]:
        return keys + [key + self._suffix for key in keys] if self._suffix else keys

    def _is_rivals(self, key: str) -> bool:
        return bool(self._suffix) and self._cache._node().has_tag(key, self._tag) is False

    def _place_of(self, key: str, found: Mapping[str, Any]) -> str:
        return key + self._suffix if key + self._suffix in found or self._is_rivals(key) else key

    def _places(self, keys: list[str]) -> list[str]:
        """Returns the key under which each of `keys` is written."""
        if not self._suffix:
            return keys
        found = self._cache.fetch_many(self._candidates(keys))
        return [self._place_of(key, found) for key in keys]

    def _values(self, keys: list[str], found: Mapping[str, Any]) -> dict[str, Any]:
        values, node = {}, self._cache._node()
        for key in keys:
            if (place := self._place_of(key, found)) not in found:
                continue
            if node.predates_erase(place, self._tag):
                node.erase(place)
            else:
                values[key] = found[place]
        return values

    def get_many(self, keys: list[str]) -> dict[str, Any]:
        return self._values(keys, self._cache.fetch_many(self._candidates(keys)))

    async def aget_many(self, keys: list[str]) -> dict[str, Any]:
        return self._values(keys, await self._cache.afetch_many(self._candidates(keys)))

    def _find(self, key: str) -> tuple[str, bool]:
        """Fetches a key before a change. Returns its place, and whether it has a value."""
        found = self._cache.fetch_many(self._candidates([key]))
        return self._place_of(key, found), bool(self._values([key], found))

    # -- Writing -------------------------------------------------------------------------------------------

    def _checked(self, ttl: float) -> float:
        if ttl > self._max_ttl and self._cache not in _cut:
            _cut.add(self._cache)
            asked = "An unlimited timeout" if ttl == FOR_EVER else f"A timeout of {ttl:.0f} s"
            logger.warning("%s is cut to max_ttl, which is %.0f s; to keep entries longer, raise the option "
                           "max_ttl on all nodes", asked, self._max_ttl)
        return ttl

    def _update(self, place: str, change: Callable[[Any], Any], ttl: float) -> bool:
        return bool(self._cache.update(place, change, self._checked(ttl), default=MISSING, tags=self._tag))

    def _terms(self, ttl: float | None = None) -> CallTerms:
        """The terms of an atomic call on a key that has just been fetched."""
        return CallTerms(entry_options(ttl, self._tag), _DECIDER_TIMEOUT_MS, alone_if_unreachable=True,
                         renews_fully=True, has_fetched=True)

    def store(self, entries: Mapping[str, Any], ttl: float) -> list[str]:
        """Erases and returns the keys whose values are too large. A TTL that has passed erases all keys."""
        if ttl <= 0:
            self.delete_many(list(entries))
            return []
        refused, token, replica = [], None, self._cache._own()
        options = entry_options(self._checked(ttl), self._tag)
        for (key, value), place in zip(entries.items(), self._places(list(entries))):
            try:
                token = replica.node.write_unconfirmed(place, replica.codec.encode(value), options)
            except ValueError as error:  # A page that is too large to cache must still be served.
                token = replica.node.write_unconfirmed(place, None, None)
                logger.warning("%r is not cached: %s", key, error)
                refused.append(key)
        if token and self._confirms and self._is_replicated:
            self._cache.confirm(token)
        return refused

    def add(self, key: str, value: Any, ttl: float) -> bool:
        """Stores the value unless the key has one."""
        place, exists = self._find(key)
        if ttl <= 0:
            return not exists
        replica = self._cache._own()
        try:
            return run(replica, _decisions.add(replica, place, value, self._terms(self._checked(ttl))))
        except ValueError as error:
            logger.warning("%r is not cached: %s", key, error)
            return False

    def replace(self, key: str, value: Any, ttl: float) -> bool:
        """Stores the value if the key has one, in a way that cannot undo a concurrent logout."""
        if ttl <= 0:
            return self.touch(key, ttl)
        place, replica, terms = self._find(key)[0], self._cache._own(), self._terms(self._checked(ttl))
        steps = _decisions.modify(replica, place, lambda old: KEEP if old is MISSING else value, False, terms)
        return run(replica, steps)[0]

    def get_or_set(self, key: str, default: Any, ttl: float) -> Any:
        """Loads `default`, or calls it. A value that is too large is returned without being stored."""
        value = MISSING

        def load() -> Any:
            nonlocal value
            value = default() if callable(default) else default
            return value

        # `default` belongs to the request, so a refresh must not outlive that.
        terms = Terms(namespace=self._tag, borrows=borrows_always)
        options = entry_options(self._checked(ttl), self._tag)
        try:
            return _thread_loads.get_or_load(self._cache, self._places([key])[0], functools.partial(load),
                                             options,
                                             terms)
        except ValueError as error:
            if not str(error).startswith("geolru:"):  # The error is that of `default`.
                raise
            logger.warning("%r is not cached: %s", key, error)
            return load() if value is MISSING else value

    def touch(self, key: str, ttl: float) -> bool:
        """Gives the key a new TTL, in a way that cannot undo a concurrent logout."""
        place, exists = self._find(key)
        if ttl <= 0:
            if exists:
                self._cache.erase(place)
            return exists
        replica, new_ttl = self._cache._own(), milliseconds("timeout", self._checked(ttl))
        return run(replica, _decisions.expire(replica, place, new_ttl, self._terms()))

    def increment(self, key: str, delta: int, start: Any = MISSING, ttl: float | None = None) -> Any:
        """Returns the new number, or MISSING if there is neither a value nor a `start`. Keeps the expiry."""
        def step(old: Any) -> Any:
            return KEEP if old is MISSING else old + delta

        place, replica = self._find(key)[0], self._cache._own()
        return run(replica, _decisions.modify_or(replica, place, step, start, True, self._terms(ttl)))

    # -- Erasing -------------------------------------------------------------------------------------------

    def delete_many(self, keys: list[str]) -> bool:
        """Erases the keys on every node, and returns whether this one held any."""
        if self._suffix:
            self._cache.fetch_many(keys)
        places = [place for place in self._candidates(keys) if not self._is_rivals(place)]
        was_held = any(place in self._cache for place in places)
        self._cache.erase_many(places)
        return was_held

    def clear(self, prefixes: Iterable[str]) -> None:
        """The entries of release 0.2 have no tags. They are known by the prefixes of their keys."""
        if not self._is_replicated:  # No other namespace uses this cache.
            self._cache.clear()
            return
        node = self._cache._node()
        _namespaces.erase(node, self._tag, prefixes, lambda key: node.has_tag(key, self._tag) is None)
