"""A cache back end for Django.

    CACHES = {"default": {
        "BACKEND": "geolru.django.GeolruCache",
        "LOCATION": "geolru://eu-a,eu-b/shop?region=eu-west",
    }}

OPTIONS are the arguments of geolru.Cache.from_url, or without a URL those of geolru.Cache.from_env, in either
case. With `"from_env": False`, the `GEOLRU_` variables are ignored. A URL's fragment, or a LOCATION that is
no URL, is a name. It tells apart caches within one cluster, and must be equal in all regions.
The cluster's secret belongs in GEOLRU_SECRET.
"""
import asyncio
import copy
import os
import re
from collections.abc import Iterable, Mapping
from typing import Any

from django.conf import settings  # type: ignore
from django.core.cache import caches  # type: ignore
from django.core.cache.backends.base import DEFAULT_TIMEOUT, BaseCache  # type: ignore
from django.core.exceptions import ImproperlyConfigured  # type: ignore
from django.utils.module_loading import import_string  # type: ignore

from . import _backend, _core, _namespaces
from ._cache import Cache
from ._decisions import Steps
from ._loads._terms import bare
from ._process import logger
from ._replica import MISSING

_ADDRESS = re.compile(r"://|^unix:|\.sock$|^localhost$|^\d+(\.\d+){3}$|^(\[.*\]|[\w.-]*):\d{2,5}(/\d+)?$")

_caches: dict[str, Cache] = {}

session_prefixes = {"django.contrib.sessions.cache"}
"""The keys of sessions that are stored only in the cache begin with one of these."""


def _is_session(key: Any) -> bool:
    """The engine `cached_db` has a longer prefix, and must miss in order to read its database."""
    return (isinstance(key, str) and key.startswith(tuple(session_prefixes))
            and not key.startswith("django.contrib.sessions.cached_db"))


def _counted(key: Any, result: Any) -> Any:
    if result is MISSING:
        raise ValueError(f"Key '{key}' not found")
    return result


def _location_of(params: Mapping[str, Any]) -> str:
    """LOCATION may be a list of servers."""
    location = params.get("LOCATION") or ()
    return ",".join(str(each).strip() for each in ([location] if isinstance(location, str) else location))


def _names_in_url(params: Mapping[str, Any]) -> tuple[str, bytes] | None:
    """Returns the cluster and the fragment, if LOCATION is a worker's URL."""
    return _core.names_in_url(os.fsencode(_location_of(params)))


def _url_of(params: Mapping[str, Any]) -> str | None:
    return _location_of(params) if _names_in_url(params) else None


def _name_of(params: Mapping[str, Any]) -> str:
    """Returns the name of the entries that `clear` removes."""
    names = _names_in_url(params)
    return names[1].decode(errors="replace") if names else _location_of(params)


def _may_share_cluster(one: Mapping[str, Any], other: Mapping[str, Any]) -> bool:
    """Ignores the variables, so that all regions come to the same answer."""
    def cluster_of(params: Mapping[str, Any]) -> Any:
        names = _names_in_url(params)
        return _options_of(params).get("cluster", names and names[0] or None)

    clusters = {cluster_of(one), cluster_of(other)}
    return len(clusters) == 1 or None in clusters and bool(_url_of(one) or _url_of(other))


def _options_of(params: Mapping[str, Any]) -> dict[str, Any]:
    options = {name.lower(): value for name, value in (params.get("OPTIONS") or {}).items()}
    options.pop("cull_frequency", None)
    if "max_entries" in options:
        options["capacity_entries"] = options.pop("max_entries")
    return options


def _shared_cache(location: str, url: str | None, options: Mapping[str, Any]) -> Cache:
    """Returns the one Cache for these settings, since Django makes a back end for each thread and task."""
    identity = repr((location, sorted(options.items())))
    if identity not in _caches:
        made = _backend.make_cache(options, url)
        is_first = _caches.setdefault(identity, made) is made
        if is_first and not url and any(_ADDRESS.search(name.strip()) for name in re.split("[,;]", location)):
            # The LOCATION may hold a password, so the warning names the cache instead.
            aliases = [alias for alias, params in _configured().items() if _location_of(params) == location]
            logger.warning("The LOCATION of %s looks like an address, but geolru takes it as a name, and "
                           "connects to nothing there. To join others, use a URL that begins with "
                           "geolru://, or set `listen` and `seeds` in OPTIONS",
                           f"CACHES[{aliases[0]!r}]" if aliases else "a cache")
    return _caches[identity]


def _configured() -> dict[str, Mapping[str, Any]]:
    """Returns the entries of CACHES that use this back end, or a subclass."""
    def is_ours(params: Mapping[str, Any]) -> bool:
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
    """`add` and `incr` are atomic within a healthy region. `cache` is the underlying geolru.Cache."""

    def __init__(self, location: str, params: Mapping[str, Any]) -> None:
        super().__init__(params)
        params = {**params, "LOCATION": location}
        self._location, url = _name_of(params), _url_of(params)
        try:
            self.cache = _shared_cache(_location_of(params), url, _options_of(params))
        except (TypeError, ValueError) as error:
            settings_at_fault = "LOCATION or OPTIONS" if url else "OPTIONS"
            raise ImproperlyConfigured(f"{settings_at_fault} of the cache: {error}") from error
        has_rivals = any(
            _name_of(other) != self._location and other.get("KEY_PREFIX", "") == self.key_prefix
            and _may_share_cluster(other, params)
            for other in _configured().values())
        self._entries = _backend.Backend(self.cache, _namespaces.tag_of("django", self._location), has_rivals)

    def _for_sessions(self) -> "GeolruCache":
        """See `Backend.for_sessions`."""
        twin = copy.copy(self)
        twin._entries = self._entries.for_sessions()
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
        self.set_many({key: value}, timeout, version)

    async def aset(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT,
                   version: int | None = None) -> None:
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
