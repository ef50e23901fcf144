"""What the back ends for Django and Flask-Caching share."""
import contextlib
import copy
import functools
import hashlib
import inspect
import math
import weakref
from collections.abc import Iterator, Mapping
from typing import Any

from . import _core, _decisions, _signature, _unshared
from ._cache import Cache
from ._decisions import KEEP, CallTerms, Fetch, R, Steps, Unreachable
from ._loads import _task_loads, _thread_loads
from ._loads._borrowing import borrows_always
from ._loads._terms import Terms, bare
from ._options import EntryOptions, Loaded, Reach, entry_options, milliseconds
from ._process import logger
from ._replica import MISSING, NOT_HELD, Fetched
from ._sites import Site, SiteCache

FOR_EVER = math.inf
"""The TTL of an entry without expiry."""

_DECIDER_TIMEOUT_MS = 4000
"""After this time a member decides by itself, which can lose or repeat a call. The time therefore exceeds the
3 s after which a silent decider's successor takes over."""

_emptied: weakref.WeakSet[Cache] = weakref.WeakSet()  # The caches that have warned of a large session.

_COPY_CHECK_MS = 1000

_TO_SHARE = "set the option listen, seeds or follow"


def _construct(settings: Mapping[str, Any], url: str | None) -> SiteCache:
    """Both frameworks cache their own response objects, so the codec is pickle unless another is set."""
    options: dict[str, Any] = {"codec": "pickle", "confirm_writes": None if url else True, **settings}
    return _signature.construct(SiteCache, url, options.pop("from_env", True), options)


def make_cache(settings: Mapping[str, Any], url: str | None) -> SiteCache:
    """Returns a cache that joins only the cluster which its options name."""
    cache = _construct(settings, url)
    _unshared.warn_if_local(cache, _TO_SHARE)
    return cache


def make_site_cache(settings: Mapping[str, Any], url: str | None, site: Site | None, name: str) -> SiteCache:
    """Returns a cache that joins the site's other caches of this name, unless its options name a cluster."""
    cache = _construct(settings, url)
    if site:
        cache._join(site, name, settings)
    _unshared.warn_if_local(cache, _TO_SHARE if site else f"set SECRET_KEY before the cache, or {_TO_SHARE}")
    return cache


def _is_constant(default: Any) -> bool:
    return not (callable(default) or isinstance(default, Loaded) or inspect.isawaitable(default))


class Backend:
    """The entries of one namespace. They have the framework's own keys, and the namespace's tag.

    With `has_rivals`, other namespaces of the cluster may use the same keys. The first to write a key then
    keeps it, and the others use a spare key of their own.

    The methods that return steps do nothing until these are passed to `run` or `arun`.
    """

    def __init__(self, cache: Cache, namespace: str, has_rivals: bool = False) -> None:
        summary = cache._options.summary()
        self._cache = cache
        self._tag = namespace
        self._reach: Reach | None = None
        self._raises = False  # A read or an erase that nobody answers raises Unreachable.
        self._is_replicated: bool = summary["replicated"]
        has_rivals = has_rivals and self._is_replicated
        self._suffix = "@" + hashlib.sha256(namespace.encode()).hexdigest()[:12] if has_rivals else ""

    def for_sessions(self) -> "Backend":
        """Returns a back end for the same entries, which never takes an unreachable key for an absent one."""
        twin = copy.copy(self)
        twin._reach, twin._raises = "everywhere", True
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

    def _fetch(self, keys: list[str], reach: Reach | None = None,
               waits: bool = False) -> Steps[dict[str, Any]]:
        """With `waits`, asks again while nobody answers, for as long as the present outage allows."""
        timeout = self._cache._own().outage.timeout() if waits else None
        while True:
            was_joining = waits and not self._raises and self._cache.health().joining
            fetched: Fetched = yield Fetch(tuple(keys), reach or self._reach, timeout)
            found = {key: value for key, value in zip(keys, fetched.values) if value is not MISSING}
            if not waits or found or fetched.is_answered:
                return found
            if self._raises:
                raise Unreachable.of_fetch()
            # Django's own engine takes any error for a logout, so it waits out a copy that still advances.
            # The copy may also have ended just after the fetch did.
            health = self._cache.health()
            if not (health.joining or (was_joining and health.ready)):
                return found
            timeout = _COPY_CHECK_MS

    def _places(self, keys: list[str]) -> Steps[list[str]]:
        """Returns the key under which each of `keys` is written."""
        if not self._suffix:
            return keys
        found = yield from self._fetch(self._candidates(keys))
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

    def hit(self, key: str, is_session: bool = False) -> dict[str, Any] | None:
        """The short way of `get_many` for one key. Returns None unless this node holds the key."""
        if self._suffix or (value := self._cache._own().hit(key, None, is_session)) is NOT_HELD:
            return None
        return {} if value is MISSING else self._values([key], {key: value})

    def get_many(self, keys: list[str], is_session: bool = False) -> Steps[dict[str, Any]]:
        """A miss would end a session, so the read of one waits for an answer."""
        return self._values(keys, (yield from self._fetch(self._candidates(keys), waits=is_session)))

    def _find(self, key: str, waits: bool = False) -> Steps[tuple[str, bool]]:
        """Fetches a key before a change. Returns its place, and whether it has a value."""
        found = yield from self._fetch(self._candidates([key]), waits=waits)
        return self._place_of(key, found), bool(self._values([key], found))

    # -- Writing -------------------------------------------------------------------------------------------

    def _terms(self, ttl: float | None = None) -> CallTerms:
        """The terms of an atomic call on a key that has just been fetched."""
        return CallTerms(entry_options(ttl, self._tag, reach=self._reach), _DECIDER_TIMEOUT_MS,
                         alone_if_unreachable=True, renews_fully=True, has_fetched=True, needs_member=True)

    def _or_else(self, call: Steps[R], failure: R, is_session: bool = False) -> Steps[R]:
        """Returns `failure` for a follower's atomic call that has no answer, so that a lock stays closed."""
        try:
            return (yield from call)
        except Unreachable:
            if is_session or not self._cache._own().role.writes_wait:
                raise
            return failure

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
        refused, replica = [], self._cache._own()
        options = entry_options(ttl, self._tag)

        def begin(places: list[str]) -> Iterator[tuple[_core.Pending, int]]:
            for (key, value), place in zip(entries.items(), places):
                try:
                    data = replica.codec.encode(value)
                    yield replica.node.begin_write(place, data, options), len(data)
                except ValueError as error:  # A page that is too large to cache must still be served.
                    empty = replica.codec.encode({}) if is_session else None
                    yield replica.node.begin_write(place, empty, options), 0
                    self._note_refused(key, error, is_session)
                    refused.append(key)

        if entries:
            yield from _decisions.written(replica, begin((yield from self._places(list(entries)))))
        return refused

    def add(self, key: str, value: Any, ttl: float, is_session: bool = False) -> Steps[bool]:
        """Stores the value unless the key has one.

        For a session, a call without an answer raises, because Django would try 10,000 other keys.
        """
        # A new session waits only for this node to be ready, since the silence of others does not matter.
        place, exists = yield from self._find(key, is_session and not self._cache.wait_ready(0))
        if ttl <= 0:
            return not exists
        return (yield from self._or_else(self._add_at(key, place, value, ttl, is_session), False, is_session))

    def _add_at(self, key: str, place: str, value: Any, ttl: float, is_session: bool) -> Steps[bool]:
        replica, terms = self._cache._own(), self._terms(ttl)
        try:
            return (yield from _decisions.add_unless_readable(replica, place, value, terms))
        except ValueError as error:
            self._note_refused(key, error, is_session)
        return is_session and (yield from _decisions.add_unless_readable(replica, place, {}, terms))

    def replace(self, key: str, value: Any, ttl: float, is_session: bool = False) -> Steps[bool]:
        """Stores the value if the key has one, in a way that loses to a concurrent logout."""
        if ttl <= 0:
            return (yield from self.touch(key, ttl))
        place, _ = yield from self._find(key, is_session)
        replica, terms = self._cache._own(), self._terms(ttl)

        def write(new: Any) -> Steps[tuple[bool, Any]]:
            call = _decisions.modify(replica, place, lambda old: KEEP if old is MISSING else new, False,
                                     terms)
            return self._or_else(call, (False, None), is_session)

        try:
            return (yield from write(value))[0]
        except ValueError as error:
            if not is_session:
                raise
            self._note_refused(key, error, is_session)
        return (yield from write({}))[0]

    def _get_or_add(self, key: str, constant: Any, ttl: float) -> Steps[Any]:
        """A constant comes from no source. As a load, it would expire early after an erase of the key."""
        found = yield from self._fetch(self._candidates([key]))
        if not (values := self._values([key], found)):
            with contextlib.suppress(Unreachable):
                yield from self._add_at(key, self._place_of(key, found), constant, ttl, False)
                values = yield from self.get_many([key])
        return values.get(key, constant)

    def _load_terms(self, ttl: float) -> tuple[EntryOptions | None, Terms]:
        options = entry_options(ttl, self._tag, reach=self._reach)
        # `default` belongs to the request, so a refresh must not outlive that.
        return options, Terms(namespace=self._tag, borrows=borrows_always)

    def get_or_set(self, key: str, default: Any, ttl: float) -> Any:
        """Stores `default`, or loads its result. A value that is too large is returned and not stored."""
        if _is_constant(default):
            return self.run(self._get_or_add(key, default, ttl))
        value = MISSING

        def load() -> Any:
            nonlocal value
            value = default() if callable(default) else default
            return value

        try:
            return _thread_loads.get_or_load(self._cache, self.run(self._places([key]))[0],
                                             functools.partial(load), *self._load_terms(ttl))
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
            found = await self.arun(self.get_many([key]))
            return found[key] if found else bare(await load())
        if _is_constant(default):
            return await self.arun(self._get_or_add(key, default, ttl))
        try:
            return await _task_loads.get_or_load(self._cache, (await self.arun(self._places([key])))[0],
                                                 functools.partial(load), *self._load_terms(ttl))
        except ValueError as error:
            if not str(error).startswith("geolru:"):
                raise
            self._note_refused(key, error)
            return bare(await load() if value is MISSING else value)

    def touch(self, key: str, ttl: float) -> Steps[bool]:
        """Gives the key a new TTL, in a way that loses to a concurrent logout."""
        place, exists = yield from self._find(key)
        if ttl <= 0:
            if exists:
                yield from _decisions.erase(self._cache._own(), [place])
            return exists
        replica, new_ttl = self._cache._own(), milliseconds("timeout", ttl)
        return (yield from self._or_else(_decisions.expire(replica, place, new_ttl, self._terms()), False))

    def increment(self, key: str, delta: int, start: Any = MISSING, ttl: float | None = None) -> Steps[Any]:
        """Returns the new number, and keeps the expiry.

        Returns MISSING if there is neither a value nor a `start`, or if a follower gets no answer.
        """
        def step(old: Any) -> Any:
            return KEEP if old is MISSING else old + delta

        place, _ = yield from self._find(key)
        call = _decisions.modify_or(self._cache._own(), place, step, start, True, self._terms(ttl), delta)
        return (yield from self._or_else(call, MISSING))

    # -- Erasing -------------------------------------------------------------------------------------------

    def _own_places(self, keys: list[str]) -> Steps[list[str]]:
        if self._suffix:
            yield from self._fetch(keys)
        return [place for place in self._candidates(keys) if not self._is_rivals(place)]

    def delete_many(self, keys: list[str]) -> Steps[None]:
        if places := (yield from self._own_places(keys)):
            yield from _decisions.erase(self._cache._own(), places)

    def delete(self, key: str) -> Steps[bool]:
        """Erases the key on every node, and returns whether this one, or its member, held it."""
        places = yield from self._own_places([key])
        if self._cache._own().role.has_own_entries:
            was_held = any(place in self._cache for place in places)
        else:
            was_held = bool((yield from self._fetch(places, "region")))
        if places:
            yield from _decisions.erase(self._cache._own(), places)
        return was_held

    def end_sessions(self, keys: list[str]) -> Steps[None]:
        """Erases one key or more. If no member takes the erase, a follower raises and repeats it later."""
        replica, places = self._cache._own(), (yield from self._own_places(keys))
        token = yield from _decisions.erase(replica, places)
        if replica.role.writes_wait and not (yield from _decisions.confirm(replica, token)):
            # A member answers a fetch only after it has the follower's earlier writes.
            yield from self._fetch(places, "region", waits=True)
            yield from _decisions.erase(replica, places)  # A repeated write has no confirmation.

    def clear(self) -> None:
        if self._is_replicated:
            self._cache._node().erase_tag(self._tag)
        else:  # No other namespace uses this cache.
            self._cache.clear()
