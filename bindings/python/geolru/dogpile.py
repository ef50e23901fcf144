"""A back end for dogpile.cache.

    import geolru.dogpile
    from dogpile.cache import make_region

    region = make_region().configure("geolru", expiration_time=600, arguments={"url": "geolru://eu-a/shop"})

The arguments are `lock_timeout` and those of geolru.Cache.from_url, or without `url` those of
geolru.Cache.from_env. Regions whose arguments differ only in `ttl` and `lock_timeout` share one node. With
`"from_env": False`, the `GEOLRU_` variables are ignored.
The cluster's secret belongs in GEOLRU_SECRET.
"""
import os
import threading
import time
from collections.abc import Iterable, Mapping
from typing import Any

from dogpile.cache import register_backend  # type: ignore
from dogpile.cache.api import NO_VALUE, BytesBackend  # type: ignore

from . import _backend
from ._cache import Cache
from ._decisions import Unreachable
from ._options import Duration, is_true, milliseconds
from ._process import logger

_PAUSE_MIN, _PAUSE_MAX = 0.002, 0.05

_caches: dict[str, Cache] = {}
_caches_locks: dict[int, threading.Lock] = {}  # By process id, since a fork may copy a held lock.


def _shared_cache(options: dict[str, Any]) -> Cache:
    if isinstance(from_env := options.get("from_env"), str):  # A configuration file has only text.
        options["from_env"] = is_true(from_env.strip() or "true")
    identity = repr(sorted(options.items()))
    with _caches_locks.setdefault(os.getpid(), threading.Lock()):
        if identity not in _caches:
            url = options.pop("url", None) or None
            _caches[identity] = _backend.make_cache({**options, "codec": "raw"}, url)
        return _caches[identity]


class _Mutex:
    """Lets one caller of a geolru region create a value. It lapses after `timeout` seconds."""

    def __init__(self, cache: Cache, key: str, timeout: float) -> None:
        region = next(member.region for member in cache.members() if member.self)
        self._cache, self._timeout = cache, timeout
        self._key = f"geolru.dogpile.lock:{region}:{key}"
        self._lapses_at = 0.0

    def _try_acquire(self) -> bool:
        lapses_at = time.monotonic() + self._timeout
        try:
            if not self._cache.add(self._key, b"", self._timeout):
                return False
        except Unreachable:  # The mutex only saves work, so a fault of the cache must not stop the caller.
            lapses_at = 0.0
        self._lapses_at = lapses_at
        return True

    def acquire(self, wait: bool = True) -> bool:
        pause = _PAUSE_MIN
        while not self._try_acquire():
            if not wait:
                return False
            time.sleep(pause)
            pause = min(2 * pause, _PAUSE_MAX)
        return True

    def release(self) -> None:
        if time.monotonic() < self._lapses_at:  # Otherwise the lock may be another caller's.
            self._cache.erase(self._key)

    def locked(self) -> bool:
        return self._cache.fetch(self._key) is not None


class GeolruBackend(BytesBackend):  # type: ignore
    """`cache` is the underlying geolru.Cache."""

    def __init__(self, arguments: Mapping[str, Any]) -> None:
        options = dict(arguments)
        self._ttl: Duration | None = options.pop("ttl", None)
        self._lock_timeout = milliseconds("lock_timeout", options.pop("lock_timeout", 30)) / 1000
        if self._lock_timeout <= 0 or (self._ttl is not None and milliseconds("ttl", self._ttl) <= 0):
            raise ValueError("geolru: ttl and lock_timeout must be positive")
        self.cache = _shared_cache(options)

    def get_mutex(self, key: str) -> Any:
        return _Mutex(self.cache, key, self._lock_timeout)

    def get_serialized(self, key: str) -> Any:
        return self.cache.fetch(key, NO_VALUE)

    def get_serialized_multi(self, keys: Iterable[str]) -> list[Any]:
        wanted = list(keys)
        found = self.cache.fetch_many(wanted)
        return [found.get(key, NO_VALUE) for key in wanted]

    def set_serialized(self, key: str, value: bytes) -> None:
        try:
            self.cache.set(key, value, self._ttl)
        except ValueError as error:  # A value that is too large to cache must still reach its caller.
            self.cache.erase(key)
            logger.warning("%r is not cached: %s", key, error)

    def set_serialized_multi(self, mapping: Mapping[str, bytes]) -> None:
        try:
            self.cache.set_many(mapping, self._ttl)
        except ValueError:
            for key, value in mapping.items():
                self.set_serialized(key, value)

    def delete(self, key: str) -> None:
        self.cache.erase(key)

    def delete_multi(self, keys: Iterable[str]) -> None:
        self.cache.erase_many(keys)


# Only an installation by pip has the entry point.
register_backend("geolru", __name__, "GeolruBackend")  # type: ignore
