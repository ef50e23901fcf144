"""A cache back end for Django.

    CACHES = {"default": {
        "BACKEND": "geolru.django.GeolruCache",
        "OPTIONS": {"region": "eu-west", "listen": ":7400", "seeds": ["cache.us.internal:7400"]},
    }}

OPTIONS are the arguments of geolru.Cache.from_env, in either case. With `"from_env": False`, the `GEOLRU_`
variables are ignored. LOCATION only tells apart caches that have the same options, as for LocMemCache.
"""
from collections.abc import Iterable, Mapping
from typing import Any

from django.core.cache.backends.base import DEFAULT_TIMEOUT, BaseCache  # type: ignore
from django.core.exceptions import ImproperlyConfigured  # type: ignore

from . import _backend
from ._cache import Cache
from ._replica import MISSING

_caches: dict[str, Cache] = {}


def _shared_cache(location: str, settings: Mapping[str, Any]) -> Cache:
    """Returns the one Cache for these settings, since Django makes a back end for each thread and task."""
    options = {name.lower(): value for name, value in settings.items()}
    identity = repr((location, sorted(options.items())))
    if identity not in _caches:
        _caches.setdefault(identity, _backend.make_cache(options))
    return _caches[identity]


class GeolruCache(BaseCache):  # type: ignore
    """`add` and `incr` are atomic within one process only. `cache` is the underlying geolru.Cache."""

    def __init__(self, location: str, params: Mapping[str, Any]) -> None:
        super().__init__(params)
        options = dict(params.get("OPTIONS") or {})
        options.pop("CULL_FREQUENCY", None)
        if "MAX_ENTRIES" in options:
            options["capacity_entries"] = options.pop("MAX_ENTRIES")
        try:
            self.cache = _shared_cache(location, options)
        except (TypeError, ValueError) as error:
            raise ImproperlyConfigured(f"OPTIONS of the cache: {error}") from error

    def _key(self, key: Any, version: int | None) -> str:
        made: str = self.make_key(key, version=version)
        self.validate_key(made)
        return made

    def _ttl(self, timeout: Any) -> float:
        seconds = self.default_timeout if timeout is DEFAULT_TIMEOUT else timeout
        return _backend.FOR_EVER if seconds is None else float(seconds)

    def get(self, key: Any, default: Any = None, version: int | None = None) -> Any:
        return self.cache.fetch(self._key(key, version), default)

    async def aget(self, key: Any, default: Any = None, version: int | None = None) -> Any:
        return await self.cache.afetch(self._key(key, version), default)

    def get_many(self, keys: Iterable[Any], version: int | None = None) -> dict[Any, Any]:
        given = {self._key(key, version): key for key in keys}
        return {given[made]: value for made, value in self.cache.fetch_many(given).items()}

    def get_or_set(self, key: Any, default: Any, timeout: Any = DEFAULT_TIMEOUT,
                   version: int | None = None) -> Any:
        """One caller of the region evaluates `default`, and the others wait for its value."""
        ttl = self._ttl(timeout)
        if ttl <= 0:
            return super().get_or_set(key, default, timeout, version)
        return _backend.get_or_set(self.cache, self._key(key, version), default, ttl)

    def has_key(self, key: Any, version: int | None = None) -> bool:
        return self.get(key, MISSING, version) is not MISSING

    def set(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> None:
        self.set_many({key: value}, timeout, version)

    def set_many(self, data: Mapping[Any, Any], timeout: Any = DEFAULT_TIMEOUT,
                 version: int | None = None) -> list[Any]:
        entries = {self._key(key, version): value for key, value in data.items()}
        refused = _backend.store(self.cache, entries, self._ttl(timeout))
        return [key for key in data if refused and self._key(key, version) in refused]

    def add(self, key: Any, value: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> bool:
        return _backend.add(self.cache, self._key(key, version), value, self._ttl(timeout))

    def touch(self, key: Any, timeout: Any = DEFAULT_TIMEOUT, version: int | None = None) -> bool:
        return _backend.touch(self.cache, self._key(key, version), self._ttl(timeout))

    def incr(self, key: Any, delta: int = 1, version: int | None = None) -> Any:
        result = _backend.increment(self.cache, self._key(key, version), delta)
        if result is MISSING:
            raise ValueError(f"Key '{key}' not found")
        return result

    def delete(self, key: Any, version: int | None = None) -> bool:
        return _backend.delete(self.cache, self._key(key, version))

    def delete_many(self, keys: Iterable[Any], version: int | None = None) -> None:
        self.cache.erase_many([self._key(key, version) for key in keys])

    def clear(self) -> None:
        self.cache.clear()
