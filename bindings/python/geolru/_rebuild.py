"""Rebuilds a result from plain values and its declared type, with cattrs. Only the type chooses classes.

cattrs is made for lenient input: it turns 7 into "7", and "ab" into ["a", "b"]. The hooks here refuse
instead, and add the types that its version in Debian 12 lacks. Importing this module needs cattrs.
"""
import collections
import dataclasses
import datetime
import enum
import functools
import pathlib
import sys
import types
import typing
import zoneinfo
from collections import abc
from collections.abc import Callable
from typing import Any, get_args, get_origin

import cattrs  # type: ignore
import cattrs.gen  # type: ignore

from . import _functions, _keys, _objects
from ._flatten import UNSET
from ._options import Loaded

Hook = Callable[[Any, Any], Any]
Rebuild = Callable[[Any], Any]

# The types of stored values that each plain type accepts. An int is a float for type checkers.
_PLAIN: dict[Any, tuple[type, ...]] = {
    None: (type(None),), type(None): (type(None),), bool: (bool,), int: (int, bool),
    float: (float, int, bool), str: (str,), bytes: (bytes,)}
_COLLECTIONS: dict[Any, Callable[[Any], Any]] = {
    list: list, tuple: tuple, set: set, frozenset: frozenset, collections.deque: collections.deque,
    abc.Sequence: list, abc.MutableSequence: list, abc.Collection: list, abc.Iterable: list, abc.Set: set,
    abc.MutableSet: set}
_MAPPINGS: dict[Any, Callable[[Any], Any]] = {
    dict: dict, abc.Mapping: dict, abc.MutableMapping: dict, collections.OrderedDict: collections.OrderedDict,
    collections.Counter: collections.Counter, collections.defaultdict: dict}
_ARRAYS = (list, tuple)  # The codec decodes the key of a map as a tuple.


def _checked(plain: Any, *accepted: type) -> Any:
    if type(plain) not in accepted:
        raise TypeError(f"a {type(plain).__name__} is no {accepted[0].__name__}")
    return plain


def _class_of(kind: Any) -> Any:
    return get_origin(kind) or kind


def _is_subclass(kind: Any, bases: Any) -> bool:
    return get_origin(kind) is None and isinstance(kind, type) and issubclass(kind, bases)


def _is_open(kind: Any) -> bool:
    return kind in (Any, object, Loaded) or isinstance(kind, typing.TypeVar)


def _unchanged(plain: Any) -> Any:
    return plain


def _substituted(hint: Any, given: dict[Any, Any]) -> Any:
    """Puts the arguments of a generic class into the type of one of its fields."""
    if isinstance(hint, typing.TypeVar):
        return given.get(hint, hint)
    variables = getattr(hint, "__parameters__", ()) if get_origin(hint) else ()
    return hint[tuple(given.get(each, each) for each in variables)] if variables else hint


def _datetime(plain: Any) -> datetime.datetime:
    if isinstance(plain, datetime.datetime):
        return plain
    text, _, zone = _checked(plain, str).partition("[")
    if "T" not in text:
        raise ValueError(f"{text!r} has no time")
    moment = datetime.datetime.fromisoformat(text)
    return moment.astimezone(zoneinfo.ZoneInfo(zone[:-1])) if zone else moment


def _from_text(plain: Any, kind: Any) -> Any:
    if kind is datetime.datetime:
        return _datetime(plain)
    if kind is datetime.timedelta:
        days, seconds, microseconds = _checked(plain, *_ARRAYS)
        return datetime.timedelta(days, seconds, microseconds)
    return getattr(kind, "fromisoformat", kind)(_checked(plain, str))


def _member(plain: Any, kind: Any) -> Any:
    return kind(tuple(plain) if isinstance(plain, list) else plain)


def _has_validator(kind: Any) -> bool:
    return hasattr(kind, "__get_validators__") or hasattr(kind, "__get_pydantic_core_schema__")


def _validator(kind: Any) -> Rebuild:
    """Leaves pydantic's own types, such as URLs, to pydantic."""
    import pydantic  # type: ignore
    adapter = getattr(pydantic, "TypeAdapter", None)
    if adapter and hasattr(kind, "__get_pydantic_core_schema__"):
        return typing.cast(Rebuild, adapter(kind).validate_python)
    return functools.partial(sys.modules.get("pydantic.v1", pydantic).parse_obj_as, kind)


class Rebuilder:
    """Rebuilds values of one type. `owner` is the class that `Self` stands for."""

    def __init__(self, kind: Any, owner: type | None) -> None:
        self._names: dict[str, Any] = {}  # What the forward references of the records may name.
        self._owner = owner
        self._converter = converter = cattrs.Converter(detailed_validation=False)
        for base in (str, bytes, int, float):
            converter.register_structure_hook(base, self._scalar)
        converter.register_structure_hook(enum.Enum, self._scalar)
        converter.register_structure_hook(pathlib.Path, _from_text)
        # A later rule has precedence.
        for applies, make in self._rules():
            converter.register_structure_hook_factory(applies, functools.partial(self._hook, make))
        self.rebuild = self._for(kind)

    def _rules(self) -> list[tuple[Callable[[Any], bool], Callable[[Any], Rebuild]]]:
        return [
            (lambda kind: _class_of(kind) in _COLLECTIONS, self._collection),
            (lambda kind: _class_of(kind) in _MAPPINGS, self._mapping),
            (lambda kind: _is_subclass(kind, _keys.SHOWN_AS_TEXT),
             lambda kind: lambda plain: _from_text(plain, kind)),
            (_has_validator, _validator),
            (lambda kind: get_origin(kind) in (typing.Union, types.UnionType), self._union),
            (lambda kind: _is_subclass(_class_of(kind), tuple) and hasattr(_class_of(kind), "_fields"),
             self._named_tuple),
            (lambda kind: hasattr(_class_of(kind), "__required_keys__"), self._typed_dict),
            (lambda kind: dataclasses.is_dataclass(_class_of(kind)), self._dataclass),
            (lambda kind: _objects.is_attrs_class(_class_of(kind)), self._dataclass),
            (_objects.is_model_class, self._model),
            (lambda kind: isinstance(kind, (str, typing.ForwardRef)),
             lambda kind: self._for(_functions.resolved(kind, {}, self._names))),
            (lambda kind: type(_class_of(kind)).__name__ == "TypeAliasType",
             lambda kind: self._for(kind.__value__[get_args(kind)] if get_args(kind) else kind.__value__)),
            (lambda kind: get_origin(kind) is typing.Annotated, lambda kind: self._for(get_args(kind)[0])),
            (lambda kind: kind is typing.Self, lambda kind: self._for(self._owner)),
            (lambda kind: _is_open(kind) or kind in _PLAIN, self._for),
        ]

    @staticmethod
    def _hook(make: Callable[[Any], Rebuild], kind: Any) -> Hook:
        """Makes the function at its first use, so that a type may contain itself."""
        made = functools.cache(lambda: make(kind))
        return lambda plain, _: made()(plain)

    def _for(self, kind: Any) -> Rebuild:
        if _is_open(kind):
            return _unchanged
        if isinstance(kind, (type, type(None))) and kind in _PLAIN:
            accepted = _PLAIN[kind]
            return lambda plain: plain if type(plain) in accepted else _checked(plain, *accepted)
        structure = self._converter.structure
        return lambda plain: structure(plain, kind)

    @staticmethod
    def _scalar(plain: Any, kind: Any) -> Any:
        """cattrs chooses this hook for the subclasses of the plain types, too."""
        if kind in _PLAIN:
            return _checked(plain, *_PLAIN[kind])
        if issubclass(kind, enum.Enum):
            return _member(plain, kind)
        _checked(plain, *next(_PLAIN[base] for base in kind.__mro__ if base in _PLAIN))
        return _validator(kind)(plain) if hasattr(kind, "__get_validators__") else kind(plain)

    def _collection(self, kind: Any) -> Rebuild:
        make, arguments = _COLLECTIONS[_class_of(kind)], get_args(kind)
        if make is tuple and arguments and arguments[-1] is not ...:
            parts = [self._for(each) for each in arguments]
            return lambda plain: tuple(
                part(each) for part, each in zip(parts, _checked(plain, *_ARRAYS), strict=True))
        if not arguments or _is_open(arguments[0]):
            return lambda plain: make(_checked(plain, *_ARRAYS))
        item = self._for(arguments[0])
        return lambda plain: make(map(item, _checked(plain, *_ARRAYS)))

    def _mapping(self, kind: Any) -> Rebuild:
        make = _MAPPINGS[_class_of(kind)]
        key, value = map(self._for, (*get_args(kind), Any, Any)[:2])
        return lambda plain: make({key(name): value(each) for name, each in _checked(plain, dict).items()})

    def _union(self, kind: Any) -> Rebuild:
        """Tries the members in their order, but plain ones last, since those accept most."""
        members = [each for each in get_args(kind) if each is not Loaded]
        allows_none = type(None) in members
        attempts = [self._for(each) for each in sorted(members, key=lambda each: each in (str, int, float))]

        def rebuild(plain: Any) -> Any:
            if plain is None and allows_none:
                return None
            for attempt in attempts:
                try:
                    return attempt(plain)
                except Exception:
                    continue
            raise TypeError(f"a {type(plain).__name__} is no {kind}")
        return rebuild

    def _learn_names(self, record: Any) -> None:
        self._names.update(getattr(sys.modules.get(record.__module__), "__dict__", {}))
        self._names[record.__name__] = record

    def _fields(self, kind: Any) -> dict[str, Rebuild]:
        record = _class_of(kind)
        self._learn_names(record)
        given = dict(zip(getattr(record, "__parameters__", ()), get_args(kind)))
        hints = typing.get_type_hints(record, localns={record.__name__: record})
        return {name: self._for(_substituted(hint, given)) for name, hint in hints.items()}

    def _named_tuple(self, kind: Any) -> Rebuild:
        record, typed = _class_of(kind), self._fields(kind)
        parts = [typed.get(name, _unchanged) for name in record._fields]
        return lambda plain: record._make(
            part(each) for part, each in zip(parts, _checked(plain, *_ARRAYS), strict=True))

    def _typed_dict(self, kind: Any) -> Rebuild:
        parts, required = self._fields(kind), _class_of(kind).__required_keys__

        def rebuild(plain: Any) -> Any:
            if missing := required - _checked(plain, dict).keys():
                raise KeyError(missing)
            return {name: parts[name](each) if name in parts else each for name, each in plain.items()}
        return rebuild

    def _dataclass(self, kind: Any) -> Rebuild:
        record = _class_of(kind)
        self._learn_names(record)
        fields = getattr(record, "__attrs_attrs__", None) or dataclasses.fields(record)
        names = {field.name for field in fields}
        # The cattrs of Debian 12 passes every field to the constructor, and by position.
        is_regular = all(field.init and not field.kw_only for field in fields)
        construct = self._by_keywords(kind, fields) if not is_regular else cattrs.gen.make_dict_structure_fn(
            kind, self._converter, _cattrs_detailed_validation=False, _cattrs_use_linecache=False)

        def rebuild(plain: Any) -> Any:
            if _checked(plain, dict).keys() != names:
                raise KeyError(plain.keys() ^ names)
            return construct(plain, kind)
        return rebuild

    def _by_keywords(self, kind: Any, fields: Any) -> Hook:
        parts = self._fields(kind)

        def construct(plain: Any, _: Any) -> Any:
            values = [(field, parts.get(field.name, _unchanged)(plain[field.name])) for field in fields]
            record = _class_of(kind)(**{getattr(field, "alias", None) or field.name: value
                                        for field, value in values if field.init})
            for field, value in values:
                if not field.init:
                    object.__setattr__(record, field.name, value)
            return record
        return construct

    def _model(self, model: Any) -> Rebuild:
        """The stored fields have been validated. Validating them again could change them."""
        self._learn_names(model)
        if hasattr(model, "model_fields"):
            hints = {name: field.annotation for name, field in model.model_fields.items()}
            construct, config = model.model_construct, model.model_config
            extra, has_enum_values = config.get("extra"), config.get("use_enum_values")
        else:
            hints = {name: typing.Optional[field.outer_type_] if field.allow_none else field.outer_type_
                     for name, field in model.__fields__.items()}
            construct, config = model.construct, model.__config__
            extra, has_enum_values = config.extra, config.use_enum_values
        parts = {name: self._for(hint) for name, hint in hints.items()}

        def rebuild(plain: Any) -> Any:
            stored = dict(_checked(plain, dict))
            unset = stored.pop(UNSET, ())
            values = {name: part(stored.pop(name)) for name, part in parts.items()}
            if stored and extra != "allow":
                raise KeyError(list(stored))
            if has_enum_values:
                values = {name: each.value if isinstance(each, enum.Enum) and name not in unset else each
                          for name, each in values.items()}
            return construct({*values, *stored} - set(unset), **values, **stored)
        return rebuild
