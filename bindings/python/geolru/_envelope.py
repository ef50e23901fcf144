"""The stored form of a typed result that plain values alone would not bring back.

An envelope is the byte 0xc1, a byte of flags, the fingerprint of the declared type, and the codec's bytes.
Neither msgpack, JSON nor pickle begins with 0xc1, so readers that do not know envelopes see a miss.
"""
import collections
import datetime
import zoneinfo
from collections.abc import Callable
from typing import Any

from . import _objects

START = b"\xc1"
REBUILT = 1  # The declared type rebuilds the content. Without this flag, the content is the result.
TAGGED = 2  # The content has tags.
HEADER_BYTES = 10

TAG = "__geolru__"
"""The only key of a map that stands for a value of a standard type. No other class has a tag."""


def _datetime(text: str) -> datetime.datetime:
    text, _, zone = text.partition("[")
    if "T" not in text:
        raise ValueError(f"{text!r} has no time")
    moment = datetime.datetime.fromisoformat(text)
    return moment.astimezone(zoneinfo.ZoneInfo(zone[:-1])) if zone else moment


def _time(text: str) -> datetime.time:
    text, _, zone = text.partition("[")
    time = datetime.time.fromisoformat(text)
    return time.replace(tzinfo=zoneinfo.ZoneInfo(zone[:-1])) if zone else time


def _timedelta(parts: list[int]) -> datetime.timedelta:
    days, seconds, microseconds = parts
    return datetime.timedelta(days, seconds, microseconds)


def _moment(parts: list[Any]) -> Any:
    """Makes a time from its clock reading, its fold, and no zone, a zone's key, or an offset and a name."""
    text, fold, *zone = parts
    tzinfo: datetime.tzinfo | None = None
    if len(zone) == 1:
        tzinfo = zoneinfo.ZoneInfo(zone[0])
    elif zone:
        tzinfo = datetime.timezone(offset := _timedelta(zone[0]))
        if tzinfo.tzname(None) != zone[1]:
            tzinfo = datetime.timezone(offset, zone[1])
    reading: Any = _datetime(text) if "T" in text else _time(text)
    return reading.replace(tzinfo=tzinfo, fold=fold)


PARSERS: dict[Any, Callable[[Any], Any]] = {kind: kind for kind in _objects.SHOWN_AS_TEXT} | {
    datetime.datetime: _datetime, datetime.date: datetime.date.fromisoformat, datetime.time: _time,
    datetime.timedelta: _timedelta}
_FACTORIES = {each.__name__: each for each in (int, float, list, set, dict)}
MAKERS: dict[str, Callable[[Any], Any]] = {
    **{kind.__name__: parse for kind, parse in PARSERS.items()},
    **{kind.__name__: kind for kind in (tuple, set, frozenset, dict, collections.OrderedDict)},
    "moment": _moment,
    "Counter": lambda pairs: collections.Counter(dict(pairs)),
    "defaultdict": lambda parts: collections.defaultdict(_FACTORIES[parts[0]], parts[1])}


def untagged(plain: Any) -> Any:
    if type(plain) is list:
        return [untagged(each) for each in plain]
    if type(plain) is not dict:
        return plain
    if TAG in plain:
        name, content = plain[TAG]
        return MAKERS[name](untagged(content))
    return {key: untagged(each) for key, each in plain.items()}


def sealed(flags: int, fingerprint: bytes, data: bytes) -> bytes:
    return START + bytes([flags]) + fingerprint + data


def opened(data: bytes, decode: Callable[[bytes], Any]) -> Any:
    plain = decode(data[HEADER_BYTES:])
    return untagged(plain) if data[1] & TAGGED else plain
