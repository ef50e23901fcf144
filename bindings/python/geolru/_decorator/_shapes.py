"""Walks a declared type: to make its fingerprint, and to find the part of a result that does not fit it."""
import dataclasses
import datetime
import decimal
import enum
import functools
import hashlib
import itertools
import sys
import types
import typing
from collections.abc import Callable, Iterator, Mapping
from typing import Any, get_args, get_origin

from .. import _errors, _objects
from .._options import Loaded
from . import _functions

UNIONS = (typing.Union, types.UnionType)
# The `repr` of these is the same in every process.
_LITERALS = (str, bytes, int, float, bool, decimal.Decimal, datetime.date, datetime.timedelta)


def is_named_tuple(kind: Any) -> bool:
    return isinstance(kind, type) and issubclass(kind, tuple) and hasattr(kind, "_fields")


@functools.lru_cache(256)
def is_numbered(kind: Any) -> bool:
    """Returns True if an enum's values may come from `auto()`, so that a new member renumbers the others."""
    values = list(dict.fromkeys(member.value for member in kind.__members__.values()
                                if type(member.value) is int))
    if len(values) < 2:
        return values == [1]
    if issubclass(kind, enum.Flag):
        values = [each.bit_length() for each in values if each.bit_count() == 1]
    return all(later == each + 1 for each, later in itertools.pairwise(values))


def hints_of(record: Any) -> dict[str, Any]:
    """Returns the types of a record's fields, and nothing for other classes."""
    if _objects.is_model_class(record):
        if hasattr(record, "model_fields"):
            return {name: field.annotation for name, field in record.model_fields.items()}
        return {name: typing.Optional[field.outer_type_] if field.allow_none else field.outer_type_
                for name, field in record.__fields__.items()}
    hints = dict.fromkeys(record._fields, Any) if is_named_tuple(record) else {}
    if (hints or dataclasses.is_dataclass(record) or _objects.is_attrs_class(record)
            or hasattr(record, "__required_keys__")):
        hints |= _errors.attempt(typing.get_type_hints, record, None, {record.__name__: record}) or {}
    return hints


class Shape:
    """Describes a declared type.

    `fingerprint` is the same in every process. It changes with the names, order and types of fields, and with
    the members of enums.
    """

    def __init__(self, kind: Any, owner: type | None) -> None:
        self.has_named_tuples = False
        self.has_numbered_enums = False
        self.has_integer_enums = False
        self._owner = owner
        self._seen: set[Any] = set()
        self.fingerprint = hashlib.sha256(self._text(kind, {}).encode()).hexdigest()[:8].encode()

    def _text(self, kind: Any, names: dict[str, Any]) -> str:
        if isinstance(kind, (str, typing.ForwardRef)):
            try:
                kind = _functions.resolved(kind, {}, names)
            except Exception as error:
                _errors.raise_unless_repeated(error, _functions.resolved, kind, {}, names)
                return "?"
        origin, arguments = get_origin(kind), get_args(kind)
        if origin is typing.Annotated or kind is typing.Self:
            return self._text(arguments[0] if arguments else self._owner, names)
        if isinstance(kind, typing.NewType):
            return self._text(kind.__supertype__, names)
        if origin is typing.Literal:
            return str([(self._text(type(each), names), each.name) if isinstance(each, enum.Enum)
                        else each for each in arguments])
        if origin in UNIONS:  # `set` with a type and `get` with the optional type agree.
            return "|".join(self._text(each, names) for each in arguments if each not in (type(None), Loaded))
        if origin:
            return self._text(origin, names) + str([self._text(each, names) for each in arguments])
        name = str(getattr(_objects.real_class(kind), "__name__", type(kind).__name__))
        is_alias = type(kind).__name__ == "TypeAliasType"
        if not (is_alias or isinstance(kind, type)) or kind in self._seen:
            return name
        self._seen.add(kind)
        if isinstance(kind, enum.EnumMeta):
            self.has_numbered_enums |= is_numbered(kind)
            members: Mapping[str, Any] = kind.__members__
            self.has_integer_enums |= any(type(each.value) is int for each in members.values())
            return name + str([(label, each.value if type(each.value) in _LITERALS else None)
                               for label, each in members.items()])
        self.has_named_tuples |= is_named_tuple(kind)
        names = {**getattr(sys.modules.get(kind.__module__), "__dict__", {}), name: kind}
        hints = {"": kind.__value__} if is_alias else hints_of(kind)
        return name + "".join(f"({field}:{self._text(hint, names)})" for field, hint in hints.items())


def has_bare_named_tuple(value: Any) -> bool:
    """Returns True if the value has a named tuple outside of all dataclasses and models."""
    if isinstance(value, Mapping):
        value = [*value, *value.values()]
    return is_named_tuple(type(value)) or (isinstance(value, _objects.COLLECTIONS)
                                           and any(map(has_bare_named_tuple, value)))


def _parts(value: Any, kind: Any) -> Iterator[tuple[str, Any, Any]]:
    """Yields the path, value and declared type of each direct part."""
    if get_origin(kind) in UNIONS:
        kind = next((each for each in get_args(kind) if (get_origin(each) or each) is type(value)), Any)
    declared, arguments = get_origin(kind) or kind, get_args(kind)
    hints = hints_of(declared)
    fields = value._asdict() if is_named_tuple(type(value)) else _objects.fields_of(value)
    if fields is not None:
        if declared is type(value):
            yield from ((f".{name}", each, hints.get(name, Any)) for name, each in fields.items())
    elif isinstance(value, Mapping):
        hint = arguments[1] if len(arguments) == 2 else Any
        yield from ((f"[{key!r}]", each, hints.get(key, hint)) for key, each in value.items())
    elif isinstance(value, _objects.COLLECTIONS):
        listed = [each for each in arguments if each is not ...] or [Any]
        yield from ((f"[{at}]", each, listed[at % len(listed)]) for at, each in enumerate(value))


def misfit(value: Any, kind: Any, fits: Callable[[Any, Any], bool]) -> str:
    """Describes the innermost part of a refused result that `fits` refuses too."""
    path = "result"
    for _ in range(16):  # A result may contain itself.
        part = _errors.attempt(lambda: next((at for at in _parts(value, kind) if not fits(*at[1:])), None))
        if not part:
            break
        path, value, kind = path + part[0], part[1], part[2]
    declared = "" if kind is Any else f", declared as {kind.__name__ if isinstance(kind, type) else kind}"
    return f"{path} (of type {type(value).__name__}{declared})"
