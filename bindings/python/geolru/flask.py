"""A back end for Flask-Caching.

    cache = flask_caching.Cache(app, config={
        "CACHE_TYPE": "geolru.flask.GeolruCache",
        "CACHE_OPTIONS": {"region": "eu-west", "listen": ":7400", "seeds": ["cache.us.internal:7400"]},
    })

CACHE_OPTIONS are the arguments of geolru.Cache.from_env. With `"from_env": False`, the `GEOLRU_` variables
are ignored.
"""
import datetime
from collections.abc import Mapping
from typing import Any

from flask_caching.backends.base import BaseCache  # type: ignore

from . import _backend
from ._replica import MISSING

Timeout = float | datetime.timedelta | None


class GeolruCache(BaseCache):  # type: ignore
    """`add` and `inc` are atomic within one process only. `cache` is the underlying geolru.Cache."""

    def __init__(self, default_timeout: int = 300, key_prefix: str = "", **options: Any) -> None:
        super().__init__(default_timeout=default_timeout)  # type: ignore
        self._prefix = key_prefix
        self.cache = _backend.make_cache(options)

    @classmethod
    def factory(cls, app: Any, config: Mapping[str, Any], args: list[Any],
                kwargs: Mapping[str, Any]) -> "GeolruCache":
        options: dict[str, Any] = {"key_prefix": config.get("CACHE_KEY_PREFIX") or "", **kwargs}
        return cls(*args, **options)

    def _key(self, key: Any) -> str:
        return f"{self._prefix}{key}"

    def _ttl(self, timeout: Timeout) -> float:
        seconds = self.default_timeout if timeout is None else timeout
        if isinstance(seconds, datetime.timedelta):
            seconds = seconds.total_seconds()
        return float(seconds) or _backend.FOR_EVER

    def get(self, key: str) -> Any:
        return self.cache.fetch(self._key(key))

    def get_many(self, *keys: str) -> list[Any]:
        found = self.cache.fetch_many(map(self._key, keys))
        return [found.get(self._key(key)) for key in keys]

    def has(self, key: str) -> bool:
        return self.cache.fetch(self._key(key), MISSING) is not MISSING

    def set(self, key: str, value: Any, timeout: Timeout = None) -> bool:
        return bool(self.set_many({key: value}, timeout))

    def set_many(self, mapping: Mapping[str, Any], timeout: Timeout = None) -> list[str]:
        entries = {self._key(key): value for key, value in mapping.items()}
        refused = _backend.store(self.cache, entries, self._ttl(timeout))
        return [key for key in mapping if self._key(key) not in refused]

    def add(self, key: str, value: Any, timeout: Timeout = None) -> bool:
        return _backend.add(self.cache, self._key(key), value, self._ttl(timeout))

    def inc(self, key: str, delta: int = 1) -> Any:
        return _backend.increment(self.cache, self._key(key), delta, 0, self._ttl(None))

    def dec(self, key: str, delta: int = 1) -> Any:
        return self.inc(key, -delta)

    def delete(self, key: str) -> bool:
        return _backend.delete(self.cache, self._key(key))

    def delete_many(self, *keys: str) -> list[str]:
        """Erases all keys. The inherited method would stop at the first one that this node lacks."""
        self.cache.erase_many(map(self._key, keys))
        return list(keys)

    def clear(self) -> bool:
        self.cache.clear()
        return True
