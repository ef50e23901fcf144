"""Turns a result into the plain values that a codec stores, and compares it with what was rebuilt."""
import collections
import datetime
import decimal
import enum
import zoneinfo
from collections.abc import Mapping, Set
from typing import Any

from . import _keys, _objects

UNSET = "__unset__"
"""The entry of a model that lists the fields which were left at their defaults."""

_SCALARS = (str, bytes, int, float)


def _hashable(plain: Any) -> Any:
    return tuple(map(_hashable, plain)) if isinstance(plain, list) else plain


def _record(value: Any, fields: dict[str, Any]) -> dict[str, Any]:
    plain = {name: flatten(each) for name, each in fields.items()}
    if _objects.is_model_class(type(value)):
        given = value.model_fields_set if hasattr(type(value), "model_fields_set") else value.__fields_set__
        if unset := [name for name in fields if name not in given]:
            plain[UNSET] = unset
    return plain


def flatten(value: Any) -> Any:
    """Goes by the value's own type. A value of an unknown type stays, and the codec refuses it."""
    if value is None or type(value) in _SCALARS:
        return value
    if isinstance(value, enum.Enum):
        return flatten(value.value)
    if (fields := _objects.fields_of(value)) is not None:
        return _record(value, fields)
    if isinstance(value, Mapping):
        return {_hashable(flatten(key)): flatten(each) for key, each in value.items()}
    if isinstance(value, (list, tuple, Set, collections.deque)):
        return [flatten(each) for each in value]
    if isinstance(value, datetime.timedelta):
        return [value.days, value.seconds, value.microseconds]
    if isinstance(value, datetime.datetime) and isinstance(value.tzinfo, zoneinfo.ZoneInfo):
        return f"{value.isoformat()}[{value.tzinfo.key}]"
    if isinstance(value, (datetime.date, datetime.time)):
        return value.isoformat()
    if isinstance(value, _keys.SHOWN_AS_TEXT):
        return str(value)
    if type(value).__module__.startswith("pydantic") and hasattr(value, "unicode_string"):
        return str(value)
    return value


def is_same(fresh: Any, back: Any, exactly: bool = True) -> bool:
    """Compares values and types at every depth. Unless `exactly`, containers may be of other types."""
    def all_same(first: Any, second: Any) -> bool:
        return len(first) == len(second) and all(is_same(a, b, exactly) for a, b in zip(first, second))

    if type(fresh) in _SCALARS or isinstance(fresh, decimal.Decimal):
        return type(fresh) is type(back) and (repr(fresh) == repr(back) or fresh == back)  # NaN is unequal.
    is_container = isinstance(fresh, (list, tuple, Set, collections.deque, Mapping))
    if type(fresh) is not type(back) and (exactly or not is_container):
        return False
    if (fields := _objects.fields_of(fresh)) is not None:
        # Other attributes must come back by themselves. Of a lock or the like, any new one will do.
        rebuilt = _objects.attributes_of(back) | (_objects.fields_of(back) or {})
        return all(name in rebuilt and (is_same(each, rebuilt[name], exactly)
                                        or name not in fields and not _keys.is_known(each))
                   for name, each in (_objects.attributes_of(fresh) | fields).items())
    if isinstance(fresh, Mapping):
        return isinstance(back, Mapping) and all_same(fresh.items(), back.items())
    if isinstance(fresh, Set) and isinstance(back, Set):
        twins = {each: each for each in back}
        return fresh == back and all(is_same(each, twins[each], exactly) for each in fresh)
    if is_container:
        return isinstance(back, (list, tuple, Set, collections.deque)) and all_same(fresh, back)
    if isinstance(fresh, datetime.datetime) and fresh.tzinfo and back.tzinfo:
        return bool(fresh.timestamp() == back.timestamp())  # `==` is False in the hour that a zone repeats.
    return bool(fresh == back)
