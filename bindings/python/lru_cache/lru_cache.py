"""A least-recently-used cache with expiration, for one process."""
import datetime
import functools
import os
import time
from collections.abc import Callable, Hashable
from typing import Any, TypeVar

import geolru
from geolru import _options
from geolru._decorator import _canonical

C = TypeVar("C", bound="LRUCache")

DEFAULT_CAPACITY = 50_000
DEFAULT_EXPIRATION = datetime.timedelta(days=60).total_seconds()
# The nodes of release 0.9 use this `max_ttl`, and refuse any other.
_MAX_TTL = datetime.timedelta(days=49).total_seconds()


def _seconds(expiration_time: geolru.Duration) -> float:
    return _options.milliseconds("expiration_time", expiration_time) / 1000


def _normalised(key: Any) -> Any:
    """Makes numbers that are the same key of a dict, such as 1 and 1.0, the same key here."""
    if isinstance(key, tuple):
        return tuple(map(_normalised, key))
    return int(key) if isinstance(key, bool) or isinstance(key, float) and key.is_integer() else key


def _key_of(key: Hashable) -> str:
    """A string is its own key, as on other nodes. A zero byte sets all other keys apart from strings."""
    if isinstance(key, str) and not key.startswith("\0"):
        return key
    try:
        return "\0" + _canonical.shortened(_canonical.canonical(_normalised(key)))
    except TypeError:
        raise TypeError(f"a key must be a string, a number or a tuple of these, not {key!r}") from None


class LRUCache:
    """Holds any picklable value. Thread-safe. The attribute `cache` is the geolru.Cache behind it.

    Args:
        load_callback: Returns the value of a key that is not cached. Its None is cached, too.
        maximum_capacity: The number of entries.
        expiration_time: The default time to live in seconds. It is capped at 49 days.
    """

    def __init__(self, load_callback: Callable[[Any], Any] | None = None,
                 maximum_capacity: int | None = DEFAULT_CAPACITY,
                 expiration_time: geolru.Duration | None = DEFAULT_EXPIRATION) -> None:
        self._open(load_callback, maximum_capacity, expiration_time, {"codec": "pickle"})

    def _open(self, load_callback: Callable[[Any], Any] | None, maximum_capacity: int | None,
              expiration_time: geolru.Duration | None, options: dict[str, Any]) -> None:
        maximum_capacity = DEFAULT_CAPACITY if maximum_capacity is None else maximum_capacity
        expiration_time = DEFAULT_EXPIRATION if expiration_time is None else expiration_time
        if load_callback is not None and not callable(load_callback):
            raise TypeError(f"load_callback is {load_callback!r}; pass a function that takes a key")
        if not int(maximum_capacity) > 0:
            raise ValueError(f"maximum_capacity is {maximum_capacity}; make it a positive count of entries")
        if not _seconds(expiration_time) > 0:
            raise ValueError(f"expiration_time is {expiration_time}; make it a positive number of seconds")
        self.load_callback = load_callback
        self.maximum_capacity = int(maximum_capacity)
        self.expiration_time = min(_seconds(expiration_time), _MAX_TTL)
        # The byte limit only protects the machine. Memory is taken as entries need it.
        half_of_memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") // 2
        defaults: dict[str, Any] = {"capacity_bytes": half_of_memory, "ttl": self.expiration_time,
                                    "capacity_entries": self.maximum_capacity, "max_ttl": _MAX_TTL}
        self.cache = geolru.Cache(**{**defaults, **options})

    def get(self, key: Hashable) -> Any:
        """Returns the value of `key`. A miss calls `load_callback`, or returns None if there is none."""
        if self.load_callback is None:
            return self.cache.fetch(_key_of(key))
        load = functools.partial(self.load_callback, key)
        return self.cache.get_or_load(_key_of(key), lambda _: load())  # type: ignore[no-any-return]

    def set(self, key: Hashable, value: Any = None, expire_at: float | datetime.datetime | None = None,
            expiration_time: geolru.Duration | None = None) -> Any:
        """Stores and returns the value. Without a value, it calls `load_callback` for one.

        The entry expires at `expire_at`, a datetime or a time as from time.time(), or after `expiration_time`
        seconds, whichever comes first. If that moment has passed, the key is removed.
        """
        name = _key_of(key)
        if value is None and self.load_callback is not None:
            value = self.load_callback(key)
        limits = [] if expiration_time is None else [_seconds(expiration_time)]
        if expire_at is not None:
            moment = expire_at.timestamp() if isinstance(expire_at, datetime.datetime) else float(expire_at)
            limits.append(moment - time.time())
        ttl = min(limits, default=None)
        if ttl is not None and ttl <= 0:
            self.cache.erase(name)
        else:
            self.cache.set(name, value, ttl)
        return value

    def delete(self, key: Hashable) -> None:
        self.cache.erase(_key_of(key))

    def clear(self) -> None:
        self.cache.clear()

    def close(self) -> None:
        self.cache.close()

    def __contains__(self, key: Hashable) -> bool:
        return _key_of(key) in self.cache

    def __enter__(self: C) -> C:
        self.cache.__enter__()
        return self

    def __exit__(self, *exception: object) -> None:
        self.cache._end_block(self.close)
