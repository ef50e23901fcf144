"""A cache back end for Django.

    CACHES = {"default": {"BACKEND": "geolru.django.GeolruCache"}}

The workers of a site on one host then share their cache. To use a cluster, set LOCATION to its URL, such as
"geolru://eu-a,eu-b/shop?region=eu-west", and put its secret into GEOLRU_SECRET.

OPTIONS are the arguments of geolru.Cache.from_url, or without a URL those of geolru.Cache.from_env, in either
case. With `"from_env": False`, and under a test runner, the `GEOLRU_` variables are ignored. A URL's
fragment, or a LOCATION that is no URL, is a name. It tells apart caches within one cluster, and must be equal
in all regions.
"""
import asyncio
import copy
import re
from collections.abc import Iterable, Mapping
from typing import Any

from django.conf import settings  # type: ignore
from django.core.cache import caches  # type: ignore
from django.core.cache.backends.base import DEFAULT_TIMEOUT, BaseCache  # type: ignore
from django.core.exceptions import ImproperlyConfigured  # type: ignore
from django.utils.module_loading import import_string  # type: ignore

from . import _backend, _django_settings, _namespaces
from ._cache import Cache
from ._decisions import Steps
from ._django_settings import Params, location_of, may_share_cluster, name_of, options_of, url_of
from ._loads._terms import bare
from ._process import logger
from ._replica import MISSING
from ._sites import SiteCache, needs_secret_variable

_ADDRESS = re.compile(r"://|^unix:|\.sock$|^localhost$|^\d+(\.\d+){3}$|^(\[.*\]|[\w.-]*):\d{2,5}(/\d+)?$")

# The engine `cached_db` has a longer prefix, and sets sessions that the cache does not hold.
_KEY_OF_CACHE_ENGINE = re.compile(r"django\.contrib\.sessions\.cache(?!d_db).{32}")

_caches: dict[str, SiteCache] = {}

session_prefixes = {"django.contrib.sessions.cache"}
"""The keys of sessions that are stored only in the cache begin with one of these."""


def _is_session(key: Any) -> bool:
    """The engine `cached_db` has a longer prefix, and must miss in order to read its database."""
    return (isinstance(key, str) and key.startswith(tuple(session_prefixes))
            and not key.startswith("django.contrib.sessions.cached_db"))


def _is_saved_by_cache_engine(key: Any) -> bool:
    """Django's cache engine creates a session with `add`, and sets only one that it has just read."""
    return isinstance(key, str) and _KEY_OF_CACHE_ENGINE.fullmatch(key) is not None


def _counted(key: Any, result: Any) -> Any:
    if result is MISSING:
        raise ValueError(f"Key '{key}' not found")
    return result


def _alias_of(params: Params) -> str:
    """Django does not tell a back end its alias. Aliases with equal settings get that of the first."""
    return next((alias for alias, other in _configured().items()
                 if (location_of(other), options_of(other)) == (location_of(params), options_of(params))), "")


def _options_for_tests(params: Params) -> dict[str, Any]:
    """Tests ignore the variables, so a cache that needs them to reach its cluster becomes local."""
    options = options_of(params) | {"from_env": False}
    if url_of(params) or options.get("seeds"):
        return options
    if not options.get("listen") or needs_secret_variable(options):
        return options | {"listen": None, "advertise": None, "follow": None}
    return options


def _make_cache(params: Params, is_under_test: bool) -> SiteCache:
    if is_under_test:
        return _backend.make_cache(_options_for_tests(params), url_of(params))
    name = _namespaces.tag_of("django", name_of(params) or _alias_of(params))
    return _backend.make_site_cache(options_of(params), url_of(params), _django_settings.site(), name)


def _shared_cache(params: Params, is_under_test: bool) -> SiteCache:
    """Returns the one Cache for these settings, since Django makes a back end for each thread and task."""
    identity = repr((location_of(params), sorted(options_of(params).items()), is_under_test))
    if identity not in _caches:
        made = _make_cache(params, is_under_test)
        if _caches.setdefault(identity, made) is made:
            _warn_if_address(params)
    return _caches[identity]


def _warn_if_address(params: Params) -> None:
    names = re.split("[,;]", location_of(params))
    if not url_of(params) and any(_ADDRESS.search(name.strip()) for name in names):
        alias = _alias_of(params)  # The LOCATION may hold a password, so the warning names the cache instead.
        logger.warning("The LOCATION of %s looks like an address, but geolru takes it as a name, and "
                       "connects to nothing there. To join others, use a URL that begins with "
                       "geolru://, or set `listen` and `seeds` in OPTIONS",
                       f"CACHES[{alias!r}]" if alias else "a cache")


def _configured() -> dict[str, Params]:
    """Returns the entries of CACHES that use this back end, or a subclass."""
    def is_ours(params: Params) -> bool:
        try:
            return issubclass(import_string(params["BACKEND"]), GeolruCache)
        except (ImportError, KeyError, TypeError):  # Django reports that when the cache is used.
            return False

    configured = settings.CACHES if settings.configured else {}
    return {alias: params for alias, params in configured.items() if is_ours(params)}


def make_configured_caches() -> None:
    """Called by `geolru.open_all`."""
    for alias in _configured():
        caches[alias]


class GeolruCache(BaseCache):  # type: ignore
    """`add` and `incr` are atomic within a healthy region."""

    def __init__(self, location: str, params: Params) -> None:
        super().__init__(params)
        self._params = {**params, "LOCATION": location}
        self._location = name_of(self._params)
        self._connect()

    def _connect(self) -> None:
        params, name = self._params, self._location
        is_under_test = _django_settings.is_under_test()
        try:
            cache = _shared_cache(params, is_under_test)
        except (TypeError, ValueError) as error:
            settings_at_fault = "LOCATION or OPTIONS" if url_of(params) else "OPTIONS"
            raise ImproperlyConfigured(f"{settings_at_fault} of the cache: {error}") from error
        has_rivals = not cache._has_own_cluster and any(
            name_of(other) != name and other.get("KEY_PREFIX", "") == self.key_prefix
            and may_share_cluster(other, params)
            for other in _configured().values())
        self._connected = _backend.Backend(cache, _namespaces.tag_of("django", name), has_rivals)
        self._is_under_test = is_under_test

    @property
    def _entries(self) -> _backend.Backend:
        """A back end that was made before a test runner started leaves the live cache at its next call."""
        if not self._is_under_test and _django_settings.has_test_environment():
            self._connect()
        return self._connected

    @property
    def cache(self) -> Cache:
        """The underlying geolru.Cache."""
        return self._entries._cache

    def _for_sessions(self) -> "GeolruCache":
        """See `Backend.for_sessions`."""
        twin = copy.copy(self)
        twin._connected = twin._entries.for_sessions()
        for name in vars(self):
            # Tracing tools replace an instance's methods with wrappers, which would call the original.
            if callable(getattr(type(self), name, None)):
                delattr(twin, name)
        return twin

    def _key(self, key: Any, version: int | None) -> str:
        made: str = self.make_key(key, version=version)
        self.validate_key(made)
        return made

    def _ttl(self, timeout: Any) -> float:
        seconds = self.default_timeout if timeout is DEFAULT_TIMEOUT else timeout
        return _backend.FOR_EVER if seconds is None else float(seconds)

    def _get_many(self, keys: Iterable[Any], version: int | None) -> Steps[dict[Any, Any]]:
        given = {self._key(key, version): key for key in keys}
        found = yield from self._entries.get_many(list(given), all(map(_is_session, given.values())))
        return {given[made]: value for made, value in found.items()}

    def get(self, key: Any, default: Any = None, version: int | None = None) -> Any:
        made, is_session = self._key(key, version), _is_session(key)
        if (found := self._entries.hit(made, is_session)) is None:
            found = self._entries.run(self._entries.get_many([made], is_session))
        return found.get(made, default)

    async def aget(self, key: Any, default: Any = None, version: int | None = None) -> Any:
        made, is_session = self._key(key, version), _is_session(key)
        if (found := self._entries.hit(made, is_session)) is None:
            found = await self._entries.arun(self._entries.get_many([made], is_session))
        return found.get(made, default)

    def get_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        return self._entries.run(self._get_many(keys, version))

    async def aget_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        return await self._entries.arun(self._get_many(keys, version))

    def get_or_set(self, key: Any, default: Any, timeout: Any = DEFAULT_TIMEOUT,
                   version: int | None = None) -> Any:
        """One caller of the region evaluates `default`, and the others wait for its value.

        A function may return a `geolru.Loaded`, to say how far its source lags. A constant is stored
        by `add`.
        """
        ttl = self._ttl(timeout)
        if ttl <= 0:
            load = (lambda: bare(default())) if callable(default) else default
            return super().get_or_set(key, load, timeout, version)
        return self._entries.get_or_set(self._key(key, version), default, ttl)

    async def aget_or_set(self, key: Any, default: Any, timeout: Any = DEFAULT_TIMEOUT,
                          version: int | None = None) -> Any:
        return await self._entries.aget_or_set(self._key(key, version), default, self._ttl(timeout))

    def has_key(self, key: Any, version: int | None = None) -> bool:
        """Does not wait for a session, because Django asks this only to test a new key."""
        return bool(self._entries.run(self._entries.get_many([self._key(key, version)])))

    async def ahas_key(self, key: Any, version: int | None = None) -> bool:
        return bool(await self._entries.arun(self._entries.get_many([self._key(key, version)])))

    def set(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> None:
        """A session is only replaced, so that its save loses to a concurrent logout."""
        if _is_saved_by_cache_engine(key):
            self.replace(key, value, timeout, version)
        else:
            self.set_many({key: value}, timeout, version)

    async def aset(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
                   version: int | None = None) -> None:
        if _is_saved_by_cache_engine(key):
            await self.areplace(key, value, timeout, version)
        else:
            await self.aset_many({key: value}, timeout, version)

    def _set_many(self, data: Mapping[Any, Any], timeout: Any, version: int | None) -> Steps[list[Any]]:
        entries = {self._key(key, version): value for key, value in data.items()}
        refused = yield from self._entries.store(entries, self._ttl(timeout), all(map(_is_session, data)))
        return [key for key in data if refused and self._key(key, version) in refused]

    def set_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT,
                 version: int | None = None) -> list[Any]:
        return self._entries.run(self._set_many(data, timeout, version))

    async def aset_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT,
                        version: int | None = None) -> list[Any]:
        return await self._entries.arun(self._set_many(data, timeout, version))

    def _add(self, key: Any, value: Any, timeout: Any, version: int | None) -> Steps[bool]:
        return self._entries.add(self._key(key, version), value, self._ttl(timeout), _is_session(key))

    def add(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> bool:
        return self._entries.run(self._add(key, value, timeout, version))

    async def aadd(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
                   version: int | None = None) -> bool:
        return await self._entries.arun(self._add(key, value, timeout, version))

    def _replace(self, key: Any, value: Any, timeout: Any, version: int | None) -> Steps[bool]:
        return self._entries.replace(self._key(key, version), value, self._ttl(timeout), _is_session(key))

    def replace(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
                version: int | None = None) -> bool:
        """Like `set`, but only if the key has a value. Loses to a concurrent `delete`."""
        return self._entries.run(self._replace(key, value, timeout, version))

    async def areplace(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
                       version: int | None = None) -> bool:
        return await self._entries.arun(self._replace(key, value, timeout, version))

    def touch(self, key: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> bool:
        return self._entries.run(self._entries.touch(self._key(key, version), self._ttl(timeout)))

    async def atouch(self, key: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> bool:
        return await self._entries.arun(self._entries.touch(self._key(key, version), self._ttl(timeout)))

    def incr(self, key: Any, delta: int = 1, version: int | None = None) -> Any:
        return _counted(key, self._entries.run(self._entries.increment(self._key(key, version), delta)))

    async def aincr(self, key: Any, delta: int = 1, version: int | None = None) -> Any:
        steps = self._entries.increment(self._key(key, version), delta)
        return _counted(key, await self._entries.arun(steps))

    def delete(self, key: Any, version: int | None = None) -> bool:
        return self._entries.run(self._entries.delete(self._key(key, version)))

    async def adelete(self, key: Any, version: int | None = None) -> bool:
        return await self._entries.arun(self._entries.delete(self._key(key, version)))

    def delete_many(self, keys: Iterable[Any], version: int | None = None) -> None:
        self._entries.run(self._entries.delete_many([self._key(key, version) for key in keys]))

    async def adelete_many(self, keys: Iterable[Any], version: int | None = None) -> None:
        await self._entries.arun(self._entries.delete_many([self._key(key, version) for key in keys]))

    async def aclear(self) -> None:
        """Runs on a thread, because `clear` may wait for other nodes."""
        await asyncio.to_thread(self.clear)

    def clear(self) -> None:
        """Removes the entries of this LOCATION, whatever their prefix and version."""
        self._entries.clear()
