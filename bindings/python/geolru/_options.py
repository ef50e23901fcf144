"""Converts keyword arguments to the options of the library."""
import contextlib
import dataclasses
import datetime
import difflib
import functools
import logging
import math
import numbers
import os
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Literal, NamedTuple, NewType, get_args

from . import _core

Key = str | bytes
"""A str stands for its UTF-8 bytes, so "a" and b"a" name the same entry."""

Duration = float | datetime.timedelta | str
"""Seconds, a timedelta, or text such as "10 min" or "600"."""

Moment = float | datetime.datetime
"""Seconds since 1970, or a datetime with a time zone."""

Share = float | str
"""A number from 0 to 1, or text such as "0.1%"."""

Reach = Literal["automatic", "region", "everywhere"]
"""Whether a miss waits for other regions: if that has paid recently, never, or always."""

WriteToken = NewType("WriteToken", str)
"""Names one write. It is plain text, so it can travel to another node in a cookie."""

# Longer durations are cut to a century, so that no deadline overflows.
LONGEST_MS = 100 * 365 * 86_400_000

TAGS_MAX = 8

# The library's clock ends in the year 2262.
_LATEST_SECONDS = 9_000_000_000

_TYPES = {name: kind for name, kind, _ in _core.describe_options()}
_NUMBER = re.compile(r"\s*[-+]?[0-9]+(\.[0-9]+)?\s*")


def milliseconds(name: str, duration: Duration) -> int:
    """Converts a duration. A positive one becomes at least 1 ms, because zero often has its own meaning."""
    if isinstance(duration, (int, float)) and not isinstance(duration, bool):
        seconds = duration
    elif isinstance(duration, datetime.timedelta):
        seconds = duration.total_seconds()
    elif isinstance(duration, str) and _NUMBER.fullmatch(duration):
        seconds = float(duration)
    elif isinstance(duration, str):
        try:
            return min(_core.parse_duration(duration), LONGEST_MS)
        except ValueError as error:
            raise ValueError(f"geolru: {name}: {error}") from None
    elif isinstance(duration, numbers.Number) and not isinstance(duration, bool):
        seconds = float(duration)
    else:
        raise TypeError(f"geolru: {name} is {duration!r}; pass seconds, a timedelta, or text such as '10m'")
    if seconds != seconds:
        raise ValueError(f"geolru: {name} is not a number; pass seconds or a timedelta")
    rounded = round(max(-LONGEST_MS, min(seconds * 1000, LONGEST_MS)))
    return rounded or (int(math.copysign(1, seconds)) if seconds else 0)


def timeout_of(timeout: Duration | None) -> int:
    """None waits without a limit."""
    return LONGEST_MS if timeout is None else milliseconds("timeout", timeout)


def _since_1970(moment: Moment) -> int:
    """Rounds down to milliseconds, because a source must not seem newer than it is."""
    if isinstance(moment, datetime.datetime):
        if moment.utcoffset() is None:
            raise ValueError(f"geolru: as_of is {moment}, which has no time zone; pass an aware datetime, or "
                             "seconds since 1970")
        seconds = min(moment.timestamp(), _LATEST_SECONDS)
    elif isinstance(moment, numbers.Number) and not isinstance(moment, bool):
        seconds = float(moment)
    else:
        raise TypeError(f"geolru: as_of is {moment!r}; pass an aware datetime, or seconds since 1970")
    if not seconds <= _LATEST_SECONDS:
        raise ValueError(f"geolru: as_of is {moment!r}; pass seconds since 1970, and no smaller unit")
    return math.floor(max(seconds, 0) * 1000)


def _share(given: Share) -> float:
    text = str(given).strip()
    with contextlib.suppress(ValueError):
        if 0 <= (share := float(text[:-1]) / 100 if text.endswith("%") else float(text)) <= 1:
            return share
    raise ValueError(f"geolru: verify_share is {given!r}; pass a number from 0 to 1, or text such as '0.1%'")


class EntryOptions(NamedTuple):
    """The library's SetOptions, in milliseconds. The extension module reads the fields by position."""

    ttl: int | None
    wait_at_most: int | None
    refresh_after: int | None
    stale_if_error: int | None
    empty_ttl: int | None
    reach: Reach | None
    source_lag: int | None
    verify_share: float | None
    as_of: int | None  # Of a loader's result, since 1970.
    tags: tuple[Key, ...]


NO_OPTIONS = EntryOptions(None, None, None, None, None, None, None, None, None, ())


def as_bytes(key: Key) -> bytes:
    return key.encode() if isinstance(key, str) else key


def checked_reach(reach: Reach | None) -> Reach | None:
    """Refuses a wrong name where it is given, and not at the first miss."""
    if reach is not None and reach not in get_args(Reach):
        _core.options().set("reach", str(reach))
    return reach


def as_tags(tags: Key | Iterable[Key] | None) -> tuple[Key, ...]:
    """A single string is one tag, not a sequence of letters."""
    return (tags,) if isinstance(tags, (str, bytes)) else tuple(tags or ())


@functools.lru_cache(256, typed=True)
def options_of_ttl(ttl: Duration) -> EntryOptions:
    return NO_OPTIONS._replace(ttl=milliseconds("ttl", ttl))


def entry_options(ttl: Duration | None, tags: Key | Iterable[Key] = (), refresh_after: Duration | None = None,
                  stale_if_error: Duration | None = None, empty_ttl: Duration | None = None,
                  wait_at_most: Duration | None = None, reach: Reach | None = None,
                  source_lag: Duration | None = None, verify_share: Share | None = None,
                  as_of: Moment | None = None) -> EntryOptions | None:
    """Returns None if nothing is set."""
    if (not tags and refresh_after is None and stale_if_error is None and empty_ttl is None
            and wait_at_most is None and reach is None and source_lag is None and verify_share is None
            and as_of is None):
        if ttl is None:
            return None
        if ttl.__hash__ is not None:
            return options_of_ttl(ttl)
    return EntryOptions(
        None if ttl is None else milliseconds("ttl", ttl),
        None if wait_at_most is None else milliseconds("wait_at_most", wait_at_most),
        None if refresh_after is None else milliseconds("refresh_after", refresh_after),
        None if stale_if_error is None else milliseconds("stale_if_error", stale_if_error),
        None if empty_ttl is None else milliseconds("empty_ttl", empty_ttl),
        checked_reach(reach),
        None if source_lag is None else milliseconds("source_lag", source_lag),
        None if verify_share is None else _share(verify_share),
        None if as_of is None else _since_1970(as_of),
        as_tags(tags) if tags else ())


@dataclasses.dataclass(frozen=True)
class Loaded:
    """What a loader may return instead of a bare value, to choose options by what it has read.

    The durations replace those of the call, and the tags are added to the call's. Callers get `value`.
    `as_of` is the time up to which the source, such as a database replica, had every commit. The value then
    never outlives the erase of a later commit.

    With a `ttl` of zero or less, the value is returned and not stored. The same goes for invalid options,
    such as a ninth tag, which are logged once.
    """

    value: Any
    ttl: Duration | None = None
    tags: Key | Iterable[Key] = ()
    refresh_after: Duration | None = None
    stale_if_error: Duration | None = None
    as_of: Moment | None = None


class ManualClock:
    """For tests of a local cache: with `Cache(clock=clock)`, entries age only when the test says so."""

    def __init__(self) -> None:
        self._clock = _core.clock()

    def advance(self, span: Duration) -> None:
        self._clock.advance(milliseconds("span", span))

    def elapsed(self) -> float:
        """Returns the sum of all advances, in seconds."""
        return self._clock.elapsed()


def option_names() -> list[str]:
    return list(_TYPES)


def advice_for(unknown: str) -> str:
    if re.fullmatch(r"(max(imum)?_?)?(capacity|size|entries|items|len)", unknown):
        return "did you mean capacity_entries? For a limit on memory, set capacity_bytes"
    close = difflib.get_close_matches(unknown, _TYPES, n=1)
    return f"did you mean {close[0]}?" if close else f"the options are {', '.join(_TYPES)}"


def _flattened(given: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    """Yields the options that are set, with `tls={"ca": ...}` as `tls_ca`."""
    for name, value in given.items():
        if name == "tls" and isinstance(value, Mapping):
            yield from _flattened({f"tls_{member}": each for member, each in value.items()})
        elif value is not None:
            yield name, value


def _address(value: Any, is_list: bool) -> Any:
    """Turns a host and a port, as the socket module or JSON has them, into text. Other values stay."""
    if not (isinstance(value, (tuple, list)) and len(value) in (2, 4) and isinstance(value[1], (int, str))):
        return value
    host, port = str(value[0] or "").strip(), str(value[1]).strip()
    if not (port.isdigit() or not is_list and isinstance(value, tuple) and port.isalnum()):
        return value  # These are several addresses.
    return f"[{host}]:{port}" if ":" in host and not host.startswith("[") else f"{host}:{port}"


def _text(name: str, value: Any) -> str | bytes:
    if _TYPES[name] == "TIME":
        return f"{milliseconds(name, value)}ms"
    if name == "listen" and str(value).strip().isdigit():
        value = ("", value)
    if _TYPES[name] == "ADDRESS" or name == "seeds":
        value = _address(value, name == "seeds")
    if isinstance(value, (str, bytes, os.PathLike)):
        return os.fsencode(value)
    if isinstance(value, float) and (value.is_integer() or _TYPES[name] == "SIZE" and 1 < value < math.inf):
        return str(int(value))
    if isinstance(value, numbers.Number):
        return str(value)
    if _TYPES[name] == "LIST" and isinstance(value, Iterable):
        return b"\n".join(os.fsencode(_text(name, each)) for each in value)
    raise TypeError(f"geolru: the option {name} cannot be a {type(value).__name__}")


@functools.cache
def _warn_once(text: str) -> None:
    logging.getLogger("geolru").warning("%s", text)


def _names_and_texts(given: Mapping[str, Any]) -> Iterator[str | bytes]:
    for name, value in _flattened(given):
        if name not in _TYPES:
            raise TypeError(f"geolru: {name} is not an option; {advice_for(name)}")
        if name != "secrets":
            yield name
            yield _text(name, value)
            continue
        for secret in as_tags(value):
            if not isinstance(secret, (str, bytes)):
                raise TypeError(f"geolru: secrets holds a {type(secret).__name__}; a secret is str or bytes")
            yield name
            yield os.fsencode(secret)


def variable(option: str) -> str:
    """Returns the value of an option's variable, which is empty if that is unset."""
    return os.environ.get(f"GEOLRU_{option.upper()}", "").strip()


def text_of(option: str, given: Mapping[str, Any], from_env: bool) -> str:
    """Returns the text that an option gets from its variable or its argument, which is empty without both."""
    if from_env and variable(option):
        return variable(option)
    value = dict(_flattened(given)).get(option)
    return "" if value is None else os.fsdecode(_text(option, value)).strip()


def is_true(text: str) -> bool:
    return text.strip().lower() not in ("", "false", "no", "off", "0")


def parse(given: Mapping[str, Any], from_env: bool, url: str | None = None,
          is_checked: bool = True) -> _core.Options:
    """Returns the options. Raises TypeError for an unknown name, and ValueError for a bad value."""
    options = _core.options()
    options.set("share_port", "true")
    if (clock := given.get("clock")) is not None:
        if not isinstance(clock, ManualClock):
            raise TypeError(f"geolru: clock is a {type(clock).__name__}; pass a geolru.ManualClock")
        options.set_clock(clock._clock)
    if not isinstance(url, str | None):
        raise TypeError(f"geolru: the URL is a {type(url).__name__}; pass text that begins with geolru://")
    arguments = tuple(_names_and_texts({**given, "clock": None}))
    for warning in options.merge(None if url is None else os.fsencode(url), from_env, arguments):
        _warn_once(warning)
    if is_checked:
        options.check()
    return options
