"""The calls of Cache for sliding expiry, confirmed writes, atomic calls and counters."""
import asyncio
from collections.abc import Callable
from typing import Any, Concatenate, ParamSpec

from . import _decisions
from ._base import Base, Tags
from ._decisions import CallTerms, R, Steps, arun, run
from ._options import Duration, Key, WriteToken, entry_options, milliseconds
from ._replica import Replica

P = ParamSpec("P")
_Call = Callable[Concatenate[Replica, Key, P], Steps[R]]


def _terms(ttl: Duration | None, tags: Tags, timeout: Duration | None, alone_if_unreachable: bool,
           renews: bool = False) -> CallTerms:
    return CallTerms(entry_options(ttl, tags), None if timeout is None else milliseconds("timeout", timeout),
                     alone_if_unreachable, renews)


class Atomic(Base):
    def _decide(self, call: _Call[P, R], key: Key, *args: P.args, **kwargs: P.kwargs) -> R:
        replica = self._own()
        replica.join((key,), blocks_loop=True)  # Without the wait, the call could raise Unreachable.
        return run(replica, call(replica, key, *args, **kwargs))

    async def _adecide(self, call: _Call[P, R], key: Key, *args: P.args, **kwargs: P.kwargs) -> R:
        replica = self._own()
        await replica.ajoin((key,))
        return await arun(replica, call(replica, key, *args, **kwargs))

    def touch(self, key: Key, ttl: Duration, *, slack: float = 1 / 16, renews: bool = False) -> bool:
        """Makes `key` expire `ttl` from now. Returns False if this node has no value. A follower may wait.

        Unlike a `set` of the same value, it loses to another node's concurrent erase. It writes nothing if
        it would add less than `slack` times the TTL. The entry ends at most 49 days, or `max_ttl`, after its
        value was set. With `renews`, it can always reach half of that time from now, but may undo an erase
        that is that late.
        """
        return self._node().touch(key, milliseconds("ttl", ttl), slack, renews)

    async def atouch(self, key: Key, ttl: Duration, *, slack: float = 1 / 16, renews: bool = False) -> bool:
        """`touch` for asyncio."""
        if self._own().role.writes_wait:
            return await asyncio.to_thread(self.touch, key, ttl, slack=slack, renews=renews)
        return self.touch(key, ttl, slack=slack, renews=renews)

    # -- Confirmed writes ----------------------------------------------------------------------------------

    def confirm(self, token: str) -> bool:
        """Waits until every live neighbour has applied the write. Returns False if one was skipped.

        With the option `confirm_writes`, every write does this before it returns.
        """
        return run(self._own(), _decisions.confirm(self._own(), token))

    async def aconfirm(self, token: str) -> bool:
        """`confirm` for asyncio."""
        return await arun(self._own(), _decisions.confirm(self._own(), token))

    async def aset(self, key: Key, value: Any, ttl: Duration | None = None, *, tags: Tags = (),
                   refresh_after: Duration | None = None, stale_if_error: Duration | None = None,
                   type: Any = None) -> WriteToken:
        """Sets `key`, and awaits the write's confirmation, whether or not `confirm_writes` is set."""
        options = entry_options(ttl, tags, refresh_after, stale_if_error)
        write = self._node().begin_write(key, (self._typed(type) or self._codec).encode(value), options)
        return await arun(self._own(), _decisions.written(self._own(), [(write, 0)], confirms=True))

    async def aerase(self, key: Key) -> WriteToken:
        """Erases `key`, and awaits the write's confirmation, whether or not `confirm_writes` is set."""
        write = self._node().begin_write(key, None, None)
        return await arun(self._own(), _decisions.written(self._own(), [(write, 0)], confirms=True))

    async def aerase_tag(self, tag: Key) -> WriteToken:
        """Erases a tag on a thread, and awaits the confirmation, whether or not `confirm_writes` is set."""
        node = self._node()
        token = await _decisions.in_thread(lambda: node.erase_tag(tag))
        if not self._own().confirms_writes:
            await self.aconfirm(token)
        return token

    # -- Atomic calls and counters -------------------------------------------------------------------------

    def add(self, key: Key, value: Any, ttl: Duration | None = None, *, tags: Tags = (),
            timeout: Duration | None = None, alone_if_unreachable: bool = False) -> bool:
        """Sets `key` if it is absent, and returns whether it was.

        A hash, or a value that this cache's codec cannot decode, counts as present although `get` misses it,
        because it may be another program's lock. A stale entry or a cached absence counts as absent.

        `add`, `take`, `increment`, `expire` and `modify` are atomic within a healthy region, and cost one
        local round trip. They are no lock for correctness: regions and the sides of a partition decide
        independently. They raise Unreachable if the key's decider does not answer within `timeout`, which
        defaults to `fetch_timeout`. With `alone_if_unreachable`, a member then decides by itself.
        """
        terms = _terms(ttl, tags, timeout, alone_if_unreachable)
        return self._decide(_decisions.add, key, value, terms)

    async def aadd(self, key: Key, value: Any, ttl: Duration | None = None, *, tags: Tags = (),
                   timeout: Duration | None = None, alone_if_unreachable: bool = False) -> bool:
        """`add` for asyncio."""
        terms = _terms(ttl, tags, timeout, alone_if_unreachable)
        return await self._adecide(_decisions.add, key, value, terms)

    def take(self, key: Key, default: Any = None, *, timeout: Duration | None = None,
             alone_if_unreachable: bool = False) -> Any:
        """Erases `key` and returns its value, which only one caller of the region gets."""
        terms = _terms(None, (), timeout, alone_if_unreachable)
        return self._decide(_decisions.take, key, default, terms)

    async def atake(self, key: Key, default: Any = None, *, timeout: Duration | None = None,
                    alone_if_unreachable: bool = False) -> Any:
        """`take` for asyncio."""
        terms = _terms(None, (), timeout, alone_if_unreachable)
        return await self._adecide(_decisions.take, key, default, terms)

    def increment(self, key: Key, amount: int = 1, ttl: Duration | None = None, *, tags: Tags = (),
                  renews: bool = False, timeout: Duration | None = None,
                  alone_if_unreachable: bool = False) -> int:
        """Adds `amount` to the integer under `key`, and returns the sum.

        An absent key counts as 0, and is created with `ttl` and `tags`. Raises ValueError for other values.
        To share a counter with C++ or with INCR, use the raw or JSON codec. The largest sum is 2**63 - 1 with
        the raw codec, and 2**64 - 1 with msgpack. With the built-in codecs, the increments of all regions add
        up, as far as the sum has 64 bits with a sign.
        """
        terms = _terms(ttl, tags, timeout, alone_if_unreachable, renews)
        return self._decide(_decisions.increment, key, amount, terms)

    async def aincrement(self, key: Key, amount: int = 1, ttl: Duration | None = None, *, tags: Tags = (),
                         renews: bool = False, timeout: Duration | None = None,
                         alone_if_unreachable: bool = False) -> int:
        """`increment` for asyncio."""
        terms = _terms(ttl, tags, timeout, alone_if_unreachable, renews)
        return await self._adecide(_decisions.increment, key, amount, terms)

    def expire(self, key: Key, ttl: Duration, *, renews: bool = False, timeout: Duration | None = None,
               alone_if_unreachable: bool = False) -> bool:
        """Like `touch`, but without slack, and in order with the key's other atomic calls."""
        terms = _terms(None, (), timeout, alone_if_unreachable, renews)
        return self._decide(_decisions.expire, key, milliseconds("ttl", ttl), terms)

    async def aexpire(self, key: Key, ttl: Duration, *, renews: bool = False, timeout: Duration | None = None,
                      alone_if_unreachable: bool = False) -> bool:
        """`expire` for asyncio."""
        terms = _terms(None, (), timeout, alone_if_unreachable, renews)
        return await self._adecide(_decisions.expire, key, milliseconds("ttl", ttl), terms)

    def modify(self, key: Key, function: Callable[[Any], Any], ttl: Duration | None = None, *,
               default: Any = None, tags: Tags = (), keep_ttl: bool = False, renews: bool = False,
               timeout: Duration | None = None, alone_if_unreachable: bool = False) -> Any:
        """Like `update`, but atomic in the region. Returns the new value, or after KEEP the old one."""
        terms = _terms(ttl, tags, timeout, alone_if_unreachable, renews)
        return self._decide(_decisions.modify_or, key, function, default, keep_ttl, terms)

    async def amodify(self, key: Key, function: Callable[[Any], Any], ttl: Duration | None = None, *,
                      default: Any = None, tags: Tags = (), keep_ttl: bool = False, renews: bool = False,
                      timeout: Duration | None = None, alone_if_unreachable: bool = False) -> Any:
        """`modify` for asyncio."""
        terms = _terms(ttl, tags, timeout, alone_if_unreachable, renews)
        return await self._adecide(_decisions.modify_or, key, function, default, keep_ttl, terms)

    def count(self, name: Key, amount: int, window: Duration, *, timeout: Duration | None = None,
              alone_if_unreachable: bool = False) -> int:
        """Adds `amount`, which may be 0, and returns the sum over all regions in the current window.

        Other regions' counts arrive late. Counters are separate from keys, and `erase_tag(name)` resets one.
        """
        terms = _terms(None, (), timeout, alone_if_unreachable)
        return self._decide(_decisions.count, name, amount, milliseconds("window", window), terms)

    async def acount(self, name: Key, amount: int, window: Duration, *, timeout: Duration | None = None,
                     alone_if_unreachable: bool = False) -> int:
        """`count` for asyncio."""
        terms = _terms(None, (), timeout, alone_if_unreachable)
        return await self._adecide(_decisions.count, name, amount, milliseconds("window", window), terms)
