"""What a load needs beyond the library's options, and how a loader's result becomes an entry."""
import functools
from collections.abc import Callable
from typing import Any, Literal, NamedTuple, Protocol

from .. import _errors
from .._codecs import Codec, Json, Msgpack, Pickle
from .._options import NO_OPTIONS, TAGS_MAX, EntryOptions, Key, Loaded, as_bytes, as_tags, entry_options
from .._replica import MISSING, Replica
from . import _borrowing

Refresh = Literal["background", "caller"] | None
Compute = functools.partial[Any]
Row = tuple[bytes, EntryOptions | None]

NO_ROW: Any = object()
"""What a loader of the package returns if the source has no value, not even None."""

LOAD_ALONE: Any = object()
"""The outcome for a caller that has waited for a result which could not be shared."""

UNSHARED = b"\xc1geolru: this result could not be stored"
"""What the waiting callers get in place of such a result. Msgpack, JSON and pickle cannot decode it."""

_VALUE_BYTES_MAX = 8 << 20


class Unstorable(Exception):
    """The result of a cached function cannot be stored, and its caller gets it as it is."""


class ResultCodec(Codec, Protocol):
    verbatim: tuple[type, ...]  # A fresh result of one of these types need not be decoded.
    keeps: bool  # `decode` keeps its objects, so it must see those results too.

    @property
    def decoder(self) -> Callable[[bytes], Any] | None:
        """Returns the function that decodes a hit, or None if the cache's own codec does."""


class Terms(NamedTuple):
    typed: ResultCodec | None = None  # Replaces the cache's codec.
    namespace: str | None = None  # A tag that the entry gets if it has room. See `_namespaces`.
    condition: Callable[[Any], object] | None = None
    # Whether a load must end with its caller. It is asked only when a loader is about to run.
    borrows: Callable[[Compute], bool] = _borrowing.borrows_nothing
    needs_thread: bool = False  # The key may depend on the state of the caller's thread.
    reloads: bool = False  # The call loads even if there is a value.
    # Is told why a result cannot be stored. Without it, such a result fails the call.
    on_unstorable: Callable[[str], object] | None = None

    @property
    def decoder(self) -> Callable[[bytes], Any] | None:
        return self.typed.decoder if self.typed else None


PLAIN = Terms()


def borrowing_rule(refresh: Refresh, default: Callable[[Compute], bool]) -> Callable[[Compute], bool]:
    if refresh not in (None, "background", "caller"):
        raise ValueError(f'geolru: refresh is {refresh!r}; pass "background" or "caller", or leave it out')
    if refresh is None:
        return default
    return _borrowing.borrows_always if refresh == "caller" else _borrowing.borrows_nothing


def bare(result: Any) -> Any:
    return result.value if isinstance(result, Loaded) else result


def _options_of(replica: Replica, loaded: Loaded, is_write: bool) -> EntryOptions | None:
    """Bad options fail only a write. A load gets a TTL of zero, with which the library stores nothing."""
    tags: tuple[Key, ...] = ()  # Valid tags still decide which callers may share the result.
    try:
        for tag in as_tags(loaded.tags):
            if not isinstance(as_bytes(tag), bytes):
                raise TypeError(f"geolru: the tag {tag!r} is not str or bytes; convert it, as with str()")
            tags += (tag,)
        return entry_options(loaded.ttl, tags, loaded.refresh_after, loaded.stale_if_error,
                             as_of=loaded.as_of)
    except (TypeError, ValueError, ArithmeticError) as error:
        if is_write:
            raise
        replica.note_unstored("its options are invalid", error)
        return entry_options(0, tags)


def encoded(replica: Replica, result: Any, options: EntryOptions | None, terms: Terms,
            is_write: bool = False) -> Row | None:
    """Returns the bytes of a loader's result and the options that it chose, or None if it has no value."""
    value, chosen = result, None
    if isinstance(result, Loaded):
        value, chosen = result.value, _options_of(replica, result, is_write)
    if value is NO_ROW or value is None and not replica.stores_none:
        return None
    if value is None:
        empty_ttl = options.empty_ttl if options and options.empty_ttl is not None else replica.empty_ttl
        if empty_ttl and chosen is None:
            return None
        # A load without a value cannot choose options, so this None is stored as a value.
        if empty_ttl and chosen and chosen.ttl is None:
            chosen = chosen._replace(ttl=empty_ttl)
    if terms.on_unstorable is None:
        return (terms.typed or replica.codec).encode(value), chosen
    try:
        data = (terms.typed or replica.codec).encode(value)
    except Exception as error:
        _errors.raise_unless_repeated(error, (terms.typed or replica.codec).encode, value)
        reason = str(error).removeprefix("geolru: ")
    else:
        if len(data) <= _VALUE_BYTES_MAX:
            return data, chosen
        reason = f"the result has {len(data)} bytes, and a value has at most {_VALUE_BYTES_MAX}"
    terms.on_unstorable(f"{reason}. Such results are returned uncached")
    raise Unstorable


def refuses_unshared(replica: Replica) -> bool:
    """Returns False if a caller on another node could take `UNSHARED` for a value."""
    return isinstance(replica.codec, (Msgpack, Json, Pickle))


@functools.lru_cache(1024)
def _only_tag(tag: str) -> EntryOptions:
    return NO_OPTIONS._replace(tags=(tag,))


def in_namespace(chosen: EntryOptions | None, options: EntryOptions | None, terms: Terms,
                 is_refresh: bool) -> EntryOptions | None:
    """Adds the namespace's tag to the options that a loader chose, unless the user's tags leave no room."""
    if terms.namespace is None:
        return chosen
    if not (chosen or is_refresh or options and len(options.tags) >= TAGS_MAX):
        return _only_tag(terms.namespace)
    own = chosen or NO_OPTIONS
    tags: set[Key] = set(map(as_bytes, own.tags + (options or NO_OPTIONS).tags))
    # A refresh that names no tags keeps those of the held entry.
    if len(tags) >= TAGS_MAX or is_refresh and not tags:
        return chosen
    return own._replace(tags=(*own.tags, terms.namespace))


def unreadable(replica: Replica, key: Key, result: Any, terms: Terms) -> Any:
    """Erases a fresh result that does not decode, and returns it as it is. Another load would not help."""
    replica.discard(key)
    replica.unshared_loads += 1
    cause, kind = "the codec cannot decode what it has encoded", type(bare(result)).__name__
    if terms.on_unstorable:
        terms.on_unstorable(f"this {kind} is not cached, because {cause}. Such results are returned uncached")
    else:
        replica.note_unstored(cause, f"the {kind} of {_errors.shown(key)!r}")
    return bare(result)


def unstored(replica: Replica, result: Any, options: EntryOptions | None, terms: Terms) -> Any:
    """Returns what a load would have made of a loader's result, for a call that bypasses the cache."""
    if terms.condition and not terms.condition(bare(result)):
        return bare(result)
    try:
        row = encoded(replica, result, options, terms)
    except Unstorable:
        return bare(result)
    value = replica.decode(row[0], False, terms.typed) if row else NO_ROW
    return bare(result) if value is MISSING else value
