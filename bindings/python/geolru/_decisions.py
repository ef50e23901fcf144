"""The atomic calls as generators, which yield each request that they wait for, for threads and tasks."""
import asyncio
import enum
import time
from collections.abc import Callable, Generator, Iterable
from typing import Any, Literal, NamedTuple, TypeVar, cast

from . import _codecs, _core
from ._options import EntryOptions, Key, Reach, WriteToken
from ._replica import MISSING, Replica


class Fetch(NamedTuple):
    """The step that calls `Replica.fetch_many` or `afetch_many`. Its `yield` returns their result."""

    keys: tuple[Key, ...]
    reach: Reach | None
    timeout: int | None


R = TypeVar("R")
Steps = Generator[_core.Pending | Fetch, Any, R]

_WRITTEN, _DECLINED, _UNREACHABLE, _UNKNOWN = range(4)

# A follower's write has a second to reach its member, so a batch goes out in parts. A part's size doubles
# after an answer within `_PART_SECONDS`, and halves after a later one.
_PART_BYTES_MIN, _PART_BYTES_MAX, _PART_SECONDS = 1 << 15, 1 << 20, 0.2
_WRITE_BYTES = 512  # What a write counts beside its value.


class _Keep(enum.Enum):
    KEEP = enum.auto()


KEEP = _Keep.KEEP
"""What the function of `Cache.update` or `Cache.modify` returns to leave the key alone."""


class Unreachable(TimeoutError):
    """No answer came in time: from the decider of an atomic call, or to a fetch with a timeout."""

    def __init__(self, may_have_run: bool = True) -> None:
        super().__init__("geolru: the key's decider did not answer, so the call may have taken effect"
                         if may_have_run else "geolru: no decider took the call in time, or the key's value "
                         "did not arrive; nothing changed")
        self.may_have_run = may_have_run
        """False if the call certainly took no effect."""

    def __reduce__(self) -> Any:
        return Unreachable, (self.may_have_run,), {"args": self.args}

    @classmethod
    def of_fetch(cls) -> "Unreachable":
        error = cls(False)
        error.args = ("geolru: no node that could know the key answered in time, so it may exist",)
        return error


class CallTerms(NamedTuple):
    """The library's AtomicOptions. The extension module reads the fields by position."""

    entry: EntryOptions | None = None
    timeout: int | None = None
    alone_if_unreachable: bool = False
    renews: bool = False
    renews_fully: bool = False
    has_fetched: bool = False
    needs_member: bool = False


class _Result(NamedTuple):
    is_written: bool
    data: bytes | None
    entry: _core.Entry | None
    number: int


def run(replica: Replica, steps: Steps[R]) -> R:
    found: object = None
    while True:
        try:
            pending, found = steps.send(found), None
        except StopIteration as end:
            return cast(R, end.value)
        if isinstance(pending, Fetch):
            found = replica.fetch_many(pending.keys, pending.reach, None, pending.timeout)
        else:
            replica.blocking(cast(_core.Call, pending)).wait()


async def arun(replica: Replica, steps: Steps[R]) -> R:
    found: object = None
    while True:
        try:
            pending, found = steps.send(found), None
        except StopIteration as end:
            return cast(R, end.value)
        if isinstance(pending, Fetch):
            found = await replica.afetch_many(pending.keys, pending.reach, None, pending.timeout)
        else:
            await replica.end_of(cast(_core.Call, pending))


def _result(pending: _core.Pending) -> Steps[_Result]:
    if not pending.has_ended():
        yield pending
    outcome, data, entry, number = pending.result()
    if outcome in (_UNREACHABLE, _UNKNOWN):
        raise Unreachable(outcome == _UNKNOWN)
    return _Result(outcome == _WRITTEN, data, entry, number)


def confirm(replica: Replica, token: str) -> Steps[bool]:
    return (yield from _result(replica.node.confirm(token))).is_written


def written(replica: Replica, writes: Iterable[tuple[_core.Pending, int]],
            confirms: bool = False) -> Steps[WriteToken]:
    """Waits for one write or more, and with `confirms` or `confirm_writes` for their confirmation.

    Iterating over `writes` begins each write, and yields it with its size.
    """
    part, size, size_max, began = [], 0, _PART_BYTES_MIN, time.monotonic()
    for last, its_size in writes:
        part.append(last)
        size += its_size + _WRITE_BYTES
        if size >= size_max:
            yield from (write for write in reversed(part) if not write.has_ended())
            size_max = size_max * 2 if time.monotonic() - began <= _PART_SECONDS else size_max // 2
            size_max = max(_PART_BYTES_MIN, min(size_max, _PART_BYTES_MAX))
            part, size, began = [], 0, time.monotonic()
    yield from (write for write in reversed(part) if not write.has_ended())
    token = last.token()
    is_confirmed = replica.role.writes_wait and replica.confirms_writes
    if (confirms or replica.confirms_writes) and not is_confirmed:
        yield from confirm(replica, token)
    return token


def erase(replica: Replica, keys: Iterable[Key]) -> Steps[WriteToken]:
    """Erases one key or more, and waits for the confirmation if `confirm_writes` is set."""
    return (yield from written(replica, ((replica.node.begin_write(key, None, None), 0) for key in keys)))


async def in_thread(write: Callable[[], WriteToken]) -> WriteToken:
    """Awaits a write that only has a blocking form. It happens even if the task is cancelled meanwhile."""
    return await asyncio.shield(asyncio.get_running_loop().run_in_executor(None, write))


def add(replica: Replica, key: Key, value: Any, terms: CallTerms) -> Steps[bool]:
    return (yield from _result(replica.node.add(key, replica.codec.encode(value), terms))).is_written


def add_unless_readable(replica: Replica, key: Key, value: Any, terms: CallTerms) -> Steps[bool]:
    """Like `add`, but a hash or a value that does not decode counts as absent, as it does for a read."""
    result = yield from _result(replica.node.add(key, replica.codec.encode(value), terms))
    if result.is_written or replica.decode(result.data, False) is not MISSING:
        return result.is_written
    return (yield from modify(replica, key, lambda old: value if old is MISSING else KEEP, False, terms))[0]


def take(replica: Replica, key: Key, default: Any, terms: CallTerms) -> Steps[Any]:
    """Leaves a value alone that does not decode."""
    seen, turn = replica.node.peek(key), 0
    while True:
        value = replica.decode(seen.data(), False) if seen else MISSING
        change: Literal[False] | None = None if value is MISSING else False
        result = yield from _result(replica.node.swap(key, seen, change, True, turn, terms))
        if result.is_written:
            return default if value is MISSING else value
        seen, turn = result.entry, result.number


def expire(replica: Replica, key: Key, ttl: int, terms: CallTerms) -> Steps[bool]:
    return (yield from _result(replica.node.expire(key, ttl, terms))).is_written


def count(replica: Replica, name: Key, amount: int, window: int, terms: CallTerms) -> Steps[int]:
    result = yield from _result(replica.node.count(name, amount, window, terms))
    if not result.is_written:
        raise ValueError(f"geolru: the sum of the counter {name!r} overflows 64 bits")
    return result.number


def modify(replica: Replica, key: Key, function: Callable[[Any], Any], keep_ttl: bool,
           terms: CallTerms, must_decode: bool = False, added: Any = None) -> Steps[tuple[bool, Any]]:
    """Returns whether the key was written, and its value. `function` gets MISSING for an absent key.

    An exception of `function` counts only once the decider has said that its argument was current. If
    `function` only adds the integer `added`, its change merges with concurrent increments.
    """
    addition = _codecs.addition(replica.codec, added)
    seen, turn = replica.node.peek(key), 0
    while True:
        old = new = replica.decode(seen.data(), False) if seen else MISSING
        data, error = None, None
        try:
            if must_decode and seen and old is MISSING:
                raise ValueError(f"geolru: {key!r} holds a value that this cache's codec cannot decode")
            if (new := function(old)) is not KEEP:
                data = replica.codec.encode(new)
        except Exception as raised:
            error = raised
        result = yield from _result(replica.node.swap(key, seen, data, keep_ttl, turn, terms, *addition))
        if result.is_written and error:
            raise error
        if result.is_written:
            return (False, old) if data is None else (True, new)
        seen, turn = result.entry, result.number


def modify_or(replica: Replica, key: Key, function: Callable[[Any], Any], default: Any, keep_ttl: bool,
              terms: CallTerms, added: Any = None) -> Steps[Any]:
    """Like `modify`, with `default` in place of MISSING. Returns only the value."""
    _, value = yield from modify(replica, key, lambda old: function(default if old is MISSING else old),
                                 keep_ttl, terms, added=added)
    return default if value is MISSING else value


def increment(replica: Replica, key: Key, amount: int, terms: CallTerms) -> Steps[int]:
    def plus(old: Any) -> int:
        if old is not MISSING and (not isinstance(old, int) or isinstance(old, bool)):
            raise ValueError(f"geolru: {key!r} holds a {type(old).__name__}, so it cannot be incremented")
        return amount if old is MISSING else cast(int, old) + amount

    if not isinstance(amount, int):
        raise TypeError(f"geolru: the amount is a {type(amount).__name__}; pass an int, or use modify()")
    if isinstance(replica.codec, (_codecs.Raw, _codecs.Json)):  # These store numbers as decimal text.
        result = yield from _result(replica.node.increment(key, amount, terms))
        if result.is_written:
            return int(result.data or b"")
        if isinstance(replica.codec, _codecs.Raw):
            raise ValueError(f"geolru: {key!r} holds no decimal 64-bit integer, or the sum overflows")
    return cast(int, (yield from modify(replica, key, plus, True, terms, must_decode=True, added=amount))[1])
