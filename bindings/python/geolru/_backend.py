"""What the back ends for Django and Flask-Caching share."""
import math
from collections.abc import Mapping
from typing import Any

from ._cache import KEEP, Cache
from ._process import logger
from ._replica import MISSING

FOR_EVER = math.inf
"""A TTL that the library cuts to `max_ttl`."""


def make_cache(settings: Mapping[str, Any]) -> Cache:
    """Both frameworks cache their own response objects, so the codec is pickle unless another is set."""
    options: dict[str, Any] = {"codec": "pickle", **settings}
    return Cache.from_env(**options) if options.pop("from_env", True) else Cache(**options)


def store(cache: Cache, entries: Mapping[str, Any], ttl: float) -> list[str]:
    """Returns the keys whose values are too large. They are erased, as are all keys if the TTL has passed."""
    if ttl <= 0:
        cache.erase_many(entries)
        return []
    refused = []
    for key, value in entries.items():
        try:
            cache.set(key, value, ttl)
        except ValueError as error:  # A page that is too large to cache must still be served.
            cache.erase(key)
            logger.warning("%r is not cached: %s", key, error)
            refused.append(key)
    return refused


def add(cache: Cache, key: str, value: Any, ttl: float) -> bool:
    """Stores the value unless the key has one. Atomic on this node only."""
    if cache.fetch(key, MISSING) is not MISSING:
        return False
    try:
        return ttl <= 0 or cache.update(key, lambda old: value if old is MISSING else KEEP, ttl,
                                        default=MISSING) is not None
    except ValueError as error:
        logger.warning("%r is not cached: %s", key, error)
        return False


def get_or_set(cache: Cache, key: str, default: Any, ttl: float) -> Any:
    """Loads `default`, or its result if it is callable. A value that is too large is returned unstored."""
    value = MISSING

    def load(_: str) -> Any:
        nonlocal value
        value = default() if callable(default) else default
        return value

    try:
        return cache.get_or_load(key, load, ttl)
    except ValueError as error:
        if not str(error).startswith("geolru:"):  # The error is that of `default`.
            raise
        logger.warning("%r is not cached: %s", key, error)
        return load(key) if value is MISSING else value


def touch(cache: Cache, key: str, ttl: float) -> bool:
    """Writes the key's value again with a new TTL."""
    if cache.fetch(key, MISSING) is MISSING:
        return False
    if ttl <= 0:
        cache.erase(key)
        return True
    return cache.update(key, lambda old: KEEP if old is MISSING else old, ttl, default=MISSING) is not None


def increment(cache: Cache, key: str, delta: int, start: Any = MISSING, ttl: float | None = None) -> Any:
    """Returns the new number, or MISSING if there is neither a value nor a `start`. Keeps the expiry."""
    result = MISSING

    def step(old: Any) -> Any:
        nonlocal result
        result = MISSING if old is MISSING else old + delta
        return KEEP if result is MISSING else result

    cache.fetch(key)
    cache.update(key, step, ttl, default=start, keep_ttl=True)
    return result


def delete(cache: Cache, key: str) -> bool:
    """Erases the key on every node, and returns whether this one held it."""
    was_held = key in cache
    cache.erase(key)
    return was_held
