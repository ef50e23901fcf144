"""The calls of Cache that read. `get` and `cache[key]` are in the extension module."""
import functools
from collections.abc import Iterable
from typing import Any

from ._base import Base, K, as_keys
from ._decisions import Unreachable
from ._loads import _thread_loads
from ._loads._terms import PLAIN, Terms
from ._options import Duration, Key, Reach, checked_reach, milliseconds
from ._replica import MISSING, NOT_HELD, Fetched


def _found(keys: tuple[K, ...], values: Iterable[Any]) -> dict[K, Any]:
    return {key: value for key, value in zip(keys, values) if value is not MISSING}


def _only(fetched: Fetched, limit: int | None) -> Any:
    if limit is not None and not fetched.is_answered:
        raise Unreachable.of_fetch()
    return fetched.values[0]


class Reading(Base):
    def _load(self, key: Key, type: Any = None) -> Any:
        """Called by the base class if there is a loader. Returns MISSING if the source has no value."""
        assert self._loader
        terms = PLAIN if type is None else Terms(self._typed(type))
        return _thread_loads.get_or_load(self, key, functools.partial(self._loader, key), None, terms,
                                         MISSING)

    def _get_typed(self, key: Key, default: Any, type: Any) -> Any:
        """Called by the base class for a `get` with a type."""
        return self.get_many((key,), type=type).get(key, default)

    def __contains__(self, key: Key) -> bool:
        """Whether this member, or a follower's region, holds a value, even one that does not decode.

        On a member, this does not count as a use.
        """
        return self._node_for(key).contains(key)

    def ttl(self, key: Key) -> float | None:
        """Returns the seconds for which `key` will still be served, or None unless `key in self`."""
        return self._node_for(key).ttl(key)

    def get_many(self, keys: Iterable[K], *, type: Any = None) -> dict[K, Any]:
        """Like `get` for each key. The result lacks the keys that missed."""
        wanted, replica, typed = as_keys(keys), self._for_read(), self._typed(type)
        if self._loader:
            return _found(wanted, (self._load(key, type) for key in wanted))
        if replica.holds_reads:
            replica.join(wanted)
        return _found(wanted, (replica.decode(data, True, typed) for data in replica.node.get_many(wanted)))

    def fetch(self, key: Key, default: Any = None, *, type: Any = None, reach: Reach | None = None,
              timeout: Duration | None = None) -> Any:
        """Like `get`, but a miss waits up to `fetch_timeout` for the nodes that hold the key.

        Use it for values without a loader, such as sessions: a node whose memory is full lacks some keys.
        `type` and `reach` are those of `get_or_load`.

        With `timeout`, `default` means that the key is absent. The call asks again until it knows, also in
        other regions unless its reach is "region", and raises Unreachable after that time.
        """
        limit = None if timeout is None else milliseconds("timeout", timeout)
        replica, reach, codec = self._for_read(), checked_reach(reach), self._typed(type)
        if (value := replica.hit(key, codec, limit is not None)) is NOT_HELD:
            value = _only(replica.fetch_many((key,), reach, codec, limit), limit)
        return default if value is MISSING else value

    async def afetch(self, key: Key, default: Any = None, *, type: Any = None, reach: Reach | None = None,
                     timeout: Duration | None = None) -> Any:
        """`fetch` for asyncio."""
        limit = None if timeout is None else milliseconds("timeout", timeout)
        replica, reach, codec = self._for_read(), checked_reach(reach), self._typed(type)
        if (value := replica.hit(key, codec, limit is not None)) is NOT_HELD:
            value = _only(await replica.afetch_many((key,), reach, codec, limit), limit)
        return default if value is MISSING else value

    def fetch_many(self, keys: Iterable[K], *, type: Any = None, reach: Reach | None = None) -> dict[K, Any]:
        """Like `fetch` for all keys at once. The result lacks the keys that missed."""
        wanted = as_keys(keys)
        fetched = self._for_read().fetch_many(wanted, checked_reach(reach), self._typed(type))
        return _found(wanted, fetched.values)

    async def afetch_many(self, keys: Iterable[K], *, type: Any = None,
                          reach: Reach | None = None) -> dict[K, Any]:
        """`fetch_many` for asyncio."""
        wanted = as_keys(keys)
        fetched = await self._for_read().afetch_many(wanted, checked_reach(reach), self._typed(type))
        return _found(wanted, fetched.values)
