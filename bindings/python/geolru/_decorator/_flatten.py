"""Turns a result into the plain values that a codec stores, and compares it with what was rebuilt."""
import collections
import contextlib
import datetime
import decimal
import enum
import re
import zoneinfo
from collections.abc import Mapping, Set
from typing import Any

from .. import _codecs, _envelope, _objects
from . import _keys, _shapes

UNSET = "__unset__"
"""The entry of a model that lists the fields which were left at their defaults."""

_COMPARED_BY_EQUALITY = frozenset((str, bytes, int, bool, type(None)))
_TIMES = (datetime.datetime, datetime.time)
_NAME_OF_OFFSET = re.compile(r"(UTC)?([+-][\d:.]+)?")


class _Shadow(str):
    """A key that a dict holds beside the equal string. Decoders keep the later of the two entries."""

    def __hash__(self) -> int:
        return id(self)


def _tag(name: str, content: Any) -> dict[str, Any]:
    return {_envelope.TAG: [name, content]}


def _text(value: Any) -> Any:
    if isinstance(value, datetime.timedelta):
        return [value.days, value.seconds, value.microseconds]
    if isinstance(zone := getattr(value, "tzinfo", None), zoneinfo.ZoneInfo):
        return f"{value.isoformat()}[{zone.key}]"
    return value.isoformat() if isinstance(value, (datetime.date, datetime.time)) else str(value)


def _tagged_text(value: Any) -> dict[str, Any]:
    """A time's text lacks its fold and the name of its offset, and cannot name a time in a zone's gap."""
    kind, text = type(value), _text(value)
    if kind in _TIMES:
        with contextlib.suppress(OverflowError):
            if _is_same_time(value, _envelope.PARSERS[kind](text)):
                return _tag(kind.__name__, text)
        zone = _zone(value)
        parts = [] if zone is None else [_text(zone[0]), zone[1]] if isinstance(zone, tuple) else [zone]
        return _tag("moment", [value.replace(tzinfo=None).isoformat(), value.fold, *parts])
    return _tag(kind.__name__, text)


class Flattener:
    """With `tags`, values of standard types name their type. The first record gets the `stamp`."""

    def __init__(self, tags: bool = False, stamp: str | None = None) -> None:
        self.needs_envelope = False  # A part's plain form could pass for another member of a union.
        self.has_record = False
        self.has_numbered_member = False
        self._tags = tags
        self._stamp = stamp

    def _record(self, value: Any, fields: dict[str, Any]) -> dict[str, Any]:
        plain: dict[str, Any] = {}
        self.has_record |= bool(fields)
        if self._stamp and fields:
            plain[_Shadow(next(iter(fields)))], self._stamp = self._stamp, None
        plain |= {name: self.flatten(each) for name, each in fields.items()}
        if _objects.is_model_class(kind := type(value)):
            self.needs_envelope |= getattr(kind, "__pydantic_root_model__", False)
            given = value.model_fields_set if hasattr(kind, "model_fields_set") else value.__fields_set__
            if unset := [name for name in fields if name not in given]:
                plain[UNSET] = unset
        return plain

    def _mapping(self, value: Mapping[Any, Any]) -> Any:
        is_plain = type(value) is dict and all(type(key) is str and key != _envelope.TAG for key in value)
        if is_plain or not self._tags:
            return {_codecs.hashable(self.flatten(key)): self.flatten(each) for key, each in value.items()}
        pairs = [[self.flatten(key), self.flatten(each)] for key, each in value.items()]
        if isinstance(value, collections.defaultdict):
            return _tag("defaultdict", [getattr(value.default_factory, "__name__", ""), pairs])
        return _tag(type(value).__name__, pairs)

    def flatten(self, value: Any) -> Any:
        """Goes by the value's own type. A value of an unknown type stays, and the codec refuses it."""
        if value is None or type(value) in _objects.SCALARS:
            return value
        kind = type(value := _objects.unfrozen(value))
        if isinstance(value, enum.Enum):
            self.has_numbered_member |= _shapes.is_numbered(type(value))  # type: ignore
            return self.flatten(value.value)
        if (fields := _objects.fields_of(value)) is not None:
            return self._record(value, fields)
        if isinstance(value, Mapping):
            return self._mapping(value)
        if isinstance(value, _objects.COLLECTIONS):
            if isinstance(value, Set):  # The order of a set differs between processes.
                value = sorted(value, key=lambda each: repr(Flattener(self._tags).flatten(each)))
            items = [self.flatten(each) for each in value]
            return _tag(kind.__name__, items) if self._tags and kind in (tuple, set, frozenset) else items
        if isinstance(value, _objects.SHOWN_AS_TEXT):
            self.needs_envelope |= isinstance(value, datetime.time) and isinstance(_zone(value), str)
            return _tagged_text(value) if self._tags and kind in _envelope.PARSERS else _text(value)
        if _objects.is_secret_class(kind):
            self.needs_envelope = True
            return self.flatten(value.get_secret_value())
        if kind.__module__.startswith("pydantic") and hasattr(value, "unicode_string"):
            return str(value)
        return value


def _zone(moment: datetime.datetime | datetime.time) -> Any:
    """Returns a zone's key, a fixed offset and its name, or else the tzinfo itself.

    The fixed offsets of other packages, such as those that pydantic parses, count as a `datetime.timezone`.
    """
    zone = moment.tzinfo
    if isinstance(zone, zoneinfo.ZoneInfo):
        return zone.key or zone
    if zone is None or (offset := zone.utcoffset(None)) is None or zone.dst(None):
        return zone
    name = zone.tzname(None) or ""
    if type(zone) is not datetime.timezone and _NAME_OF_OFFSET.fullmatch(name):
        name = datetime.timezone(offset).tzname(None)
    return offset, name


def _is_same_time(fresh: Any, back: Any) -> bool:
    """`==` ignores the fold and the zone, and is False in the hours that a zone repeats or skips."""
    return bool(fresh.replace(tzinfo=None) == back.replace(tzinfo=None) and fresh.fold == back.fold
                and _zone(fresh) == _zone(back))


def _settings(container: Any) -> Any:
    if isinstance(container, collections.deque):
        return container.maxlen
    return container.default_factory if isinstance(container, collections.defaultdict) else None


def _keeps_attributes(fresh: Any, back: Any, fields: dict[str, Any], exactly: bool) -> bool:
    """Other attributes must come back by themselves. Of a lock or the like, any new one will do."""
    held = _objects.attributes_of(fresh) | fields
    rebuilt = _objects.attributes_of(back) | (_objects.fields_of(back) or {}) if held else {}
    return all(name in rebuilt and (is_same(each, rebuilt[name], exactly)
                                    or name not in fields and not _keys.is_known(each))
               for name, each in held.items())


def _all_same(first: Any, second: Any, exactly: bool) -> bool:
    for fresh, back in zip(first, second):
        # Most items are plain, and these cost no call.
        if not ((kind := type(fresh)) is type(back) and kind in _COMPARED_BY_EQUALITY and fresh == back
                or is_same(fresh, back, exactly)):
            return False
    return len(first) == len(second)


def is_same(fresh: Any, back: Any, exactly: bool = True) -> bool:
    """Compares values and types at every depth, and what `==` ignores, such as a decimal's trailing zeros.

    Unless `exactly`, containers may be of other types, and numbers and times need only be equal.
    """
    if fresh is back:
        return True
    if (kind := type(fresh)) in _COMPARED_BY_EQUALITY:
        return kind is type(back) and bool(fresh == back)
    if kind is type(back):  # These built-in types have no attributes and no settings.
        if kind is dict:
            return _all_same(fresh, back, exactly) and _all_same(fresh.values(), back.values(), exactly)
        if kind is list or kind is tuple:
            return _all_same(fresh, back, exactly)
        if kind is float and fresh and fresh == back:  # `==` ignores the sign of a zero.
            return True
    if isinstance(fresh, datetime.date):
        fresh, back = _objects.unfrozen(fresh), _objects.unfrozen(back)
    is_container = isinstance(fresh, (*_objects.COLLECTIONS, Mapping))
    if type(fresh) is not type(back) and (exactly or not is_container):
        return False
    if (fields := _objects.fields_of(fresh)) is not None:
        return _keeps_attributes(fresh, back, fields, exactly)
    if exactly and not _keeps_attributes(fresh, back, {}, exactly):
        return False
    if isinstance(fresh, (float, decimal.Decimal)):
        return repr(fresh) == repr(back) or not exactly and bool(fresh == back)
    if exactly and is_container and _settings(fresh) != _settings(back):
        return False
    if isinstance(fresh, Mapping):
        return isinstance(back, Mapping) and _all_same(fresh.items(), back.items(), exactly)
    if isinstance(fresh, Set) and isinstance(back, Set):
        twins = {each: each for each in back}
        return fresh == back and all(is_same(each, twins[each], exactly) for each in fresh)
    if is_container:
        return isinstance(back, _objects.COLLECTIONS) and _all_same(fresh, back, exactly)
    if _objects.is_secret_class(type(fresh)):
        return is_same(fresh.get_secret_value(), back.get_secret_value(), exactly)
    if exactly and isinstance(fresh, _TIMES):
        return _is_same_time(fresh, back)
    if isinstance(fresh, datetime.datetime) and fresh.tzinfo and back.tzinfo:
        return bool(fresh.timestamp() == back.timestamp())  # `==` is False in the hour that a zone repeats.
    return bool(fresh == back)
