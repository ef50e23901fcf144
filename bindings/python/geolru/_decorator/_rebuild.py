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
import typing
from collections import abc
from collections.abc import Callable
from typing import Any, get_args, get_origin

import cattrs  # type: ignore
import cattrs.gen  # type: ignore

from .. import _envelope, _errors, _objects
from .._options import Loaded
from . import _functions, _shapes
from ._flatten import UNSET

Hook = Callable[[Any, Any], Any]
Rebuild = Callable[[Any], Any]

# The types of stored values that each plain type accepts. An int is a float for type checkers.
_PLAIN: dict[Any, tuple[type, ...]] = {
    None: (type(None),), type(None): (type(None),), bool: (bool,), int: (int, bool),
    float: (float, int, bool), str: (str,), bytes: (bytes,)}
_SCALAR_BASES = (str, bytes, int, float, enum.Enum)
_COLLECTIONS: dict[Any, Callable[[Any], Any]] = {
    list: list, tuple: tuple, set: set, frozenset: frozenset, collections.deque: collections.deque,
    abc.Sequence: list, abc.MutableSequence: list, abc.Collection: list, abc.Iterable: list, abc.Set: set,
    abc.MutableSet: set}
_MAPPINGS: dict[Any, Callable[[Any], Any]] = {
    dict: dict, abc.Mapping: dict, abc.MutableMapping: dict, collections.OrderedDict: collections.OrderedDict,
    collections.Counter: collections.Counter, collections.defaultdict: dict}
_ARRAYS = (list, tuple, set, frozenset)  # Tags and the keys of maps yield more than lists.
_MAPS = (dict, collections.OrderedDict, collections.Counter, collections.defaultdict)
# These types of pydantic only constrain another type, or name plain values.
_CONSTRAINED: dict[str, Any] = {
    **dict.fromkeys(("AwareDatetime", "NaiveDatetime", "PastDatetime", "FutureDatetime"), datetime.datetime),
    "PastDate": datetime.date, "FutureDate": datetime.date, "JsonValue": Any}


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


def _parser(kind: Any) -> Rebuild:
    kind = _objects.real_class(kind)
    parse = _envelope.PARSERS.get(kind) or getattr(kind, "fromisoformat", kind)
    stored = _ARRAYS if kind is datetime.timedelta else (str,)

    def rebuild(plain: Any) -> Any:
        if type(plain) in stored:
            return parse(plain)
        return _checked(_objects.unfrozen(plain), kind)
    return rebuild


def _is_constrained(kind: Any) -> bool:
    return getattr(kind, "__name__", "") in _CONSTRAINED and kind.__module__.startswith("pydantic")


def _is_reference(kind: Any) -> bool:
    return isinstance(kind, (str, typing.ForwardRef)) or type(_class_of(kind)).__name__ == "TypeAliasType"


def _constructor(model: Any) -> Callable[[set[str], dict[str, Any]], Any]:
    """Returns a function of the given fields' names and all values. A simple model needs no defaults."""
    if not hasattr(model, "model_fields"):
        return lambda given, values: model.construct(given, **values)
    if model.__pydantic_root_model__:
        return lambda given, values: model.model_construct(values["root"], given)
    if model.__pydantic_post_init__ or model.model_config.get("extra") == "allow":
        return lambda given, values: model.model_construct(given, **values)
    new = model.__new__
    set_values, set_given, set_extra, set_private = (
        next(vars(base)[name] for base in model.__mro__ if name in vars(base)).__set__
        for name in ("__dict__", "__pydantic_fields_set__", "__pydantic_extra__", "__pydantic_private__"))

    def construct(given: set[str], values: dict[str, Any]) -> Any:
        made = new(model)
        set_values(made, values)
        set_given(made, given)
        set_extra(made, None)
        set_private(made, None)
        return made
    return construct


def _reader(hints: dict[str, Any], parts: list[Rebuild]) -> Callable[[Any], dict[str, Any]]:
    """Compiles one dict display that rebuilds all fields, in which a plain field costs no call."""
    names: dict[str, Any] = {}
    items = []
    for at, (name, hint) in enumerate(hints.items()):
        members = get_args(hint) if get_origin(hint) in _shapes.UNIONS else (hint,)
        is_plain = all(isinstance(each, type) and each in _PLAIN for each in members)
        names |= {f"part{at}": parts[at], f"types{at}": frozenset(members) if is_plain else ()}
        items.append(f"{name!r}: each if type(each := plain[{name!r}]) in types{at} else part{at}(each)"
                     if is_plain else f"{name!r}: part{at}(plain[{name!r}])")
    return typing.cast(Rebuild, eval(f"lambda plain: {{{', '.join(items)}}}", names))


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
        self._made: dict[type, Rebuild] = {}
        self._owner = owner
        self._converter = converter = cattrs.Converter(detailed_validation=False)
        for base in _SCALAR_BASES:
            converter.register_structure_hook(base, self._scalar)
        converter.register_structure_hook(pathlib.Path, self._hook_for_paths)
        # A later rule has precedence.
        for applies, make in self._rules():
            converter.register_structure_hook_factory(applies, functools.partial(self._hook, make))
        self.rebuild = self._for(kind)

    def _rules(self) -> list[tuple[Callable[[Any], bool], Callable[[Any], Rebuild]]]:
        return [
            (lambda kind: _class_of(kind) in _COLLECTIONS, self._collection),
            (lambda kind: _class_of(kind) in _MAPPINGS, self._mapping),
            (lambda kind: _is_subclass(kind, _objects.SHOWN_AS_TEXT), _parser),
            (_has_validator, _validator),
            (lambda kind: _objects.is_secret_class(_class_of(kind)), self._secret),
            (lambda kind: get_origin(kind) in _shapes.UNIONS, self._union),
            (lambda kind: _shapes.is_named_tuple(_class_of(kind)), self._named_tuple),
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
            (lambda kind: _is_open(kind) or kind in _PLAIN or _is_constrained(kind), self._for),
        ]

    @staticmethod
    def _hook(make: Callable[[Any], Rebuild], kind: Any) -> Hook:
        """Makes the function at its first use, so that a type may contain itself."""
        made = functools.cache(lambda: make(kind))
        return lambda plain, _: made()(plain)

    def _for(self, kind: Any) -> Rebuild:
        if _is_constrained(kind):
            kind = _CONSTRAINED[kind.__name__]
        if _is_open(kind):
            return _unchanged
        if isinstance(kind, (type, type(None))) and kind in _PLAIN:
            accepted = _PLAIN[kind]
            return lambda plain: plain if type(plain) in accepted else _checked(plain, *accepted)
        if isinstance(kind, type) and kind in self._made:
            return self._made[kind]
        rebuild: Rebuild = functools.partial(self._dispatch, kind)
        if isinstance(kind, type):
            self._made[kind] = rebuild  # A class that contains itself finds this function.
        # A rule's own function saves the dispatch. Without a rule, or if the rule fails, cattrs decides.
        if not _is_reference(kind) and not _is_subclass(kind, _SCALAR_BASES):
            rebuild = _errors.attempt(
                lambda: next(make for applies, make in reversed(self._rules()) if applies(kind))(kind),
                otherwise=rebuild)
        if isinstance(kind, type):
            self._made[kind] = rebuild
        return rebuild

    @staticmethod
    def _hook_for_paths(plain: Any, kind: Any) -> Any:
        return _parser(kind)(plain)

    def _dispatch(self, kind: Any, plain: Any) -> Any:
        return self._converter.structure(plain, kind)

    def _secret(self, kind: Any) -> Rebuild:
        make = _class_of(kind)
        named: Any = {"SecretStr": str, "SecretBytes": bytes}.get(make.__name__, Any)
        content = self._for((*get_args(kind), named)[0])
        return lambda plain: make(content(plain))

    @staticmethod
    def _scalar(plain: Any, kind: Any) -> Any:
        """cattrs chooses this hook for the subclasses of the plain types, too."""
        if kind in _PLAIN:
            return _checked(plain, *_PLAIN[kind])
        if issubclass(kind, enum.Enum):
            return kind(tuple(plain) if isinstance(plain, list) else plain)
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
        if _class_of(kind) is not make:  # An abstract type keeps the container that a tag names.
            makers: dict[type, Any] = {list: make, tuple: tuple, set: set, frozenset: frozenset}
            return lambda plain: makers[type(plain)](map(item, plain))
        if make is list and isinstance(arguments[0], type) and arguments[0] in _PLAIN:
            are_plain = frozenset(arguments[:1]).issuperset
            return lambda plain: (plain if type(plain) is list and are_plain(map(type, plain))
                                  else list(map(item, _checked(plain, *_ARRAYS))))
        return lambda plain: make(map(item, _checked(plain, *_ARRAYS)))

    def _mapping(self, kind: Any) -> Rebuild:
        make = _MAPPINGS[_class_of(kind)]
        key, value = map(self._for, (*get_args(kind), Any, Any)[:2])

        def rebuild(plain: Any) -> Any:
            if type(plain) is dict is make and key is _unchanged is value:
                return plain
            items = {key(name): value(each) for name, each in _checked(plain, *_MAPS).items()}
            if type(plain) is collections.defaultdict:
                return collections.defaultdict(plain.default_factory, items)
            return make(items) if type(plain) is dict else type(plain)(items)
        return rebuild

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
                except Exception as error:
                    # Repeating the hooks' own refusals would double the work at each level of nested unions.
                    if type(error) not in (TypeError, KeyError, ValueError):
                        _errors.raise_unless_repeated(error, attempt, plain)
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
        hints, construct = _shapes.hints_of(model), _constructor(model)
        if hasattr(model, "model_fields"):
            extra, has_enum_values = map(model.model_config.get, ("extra", "use_enum_values"))
        else:
            extra, has_enum_values = model.__config__.extra, model.__config__.use_enum_values
        read, names = _reader(hints, [self._for(hint) for hint in hints.values()]), set(hints)

        def rebuild(plain: Any) -> Any:
            values = read(plain if type(plain) is dict else _checked(plain, dict))
            if len(plain) == len(values) and not has_enum_values:
                return construct(names.copy(), values)
            unset = plain.get(UNSET, ())
            if has_enum_values:
                values = {name: each.value if isinstance(each, enum.Enum) and name not in unset else each
                          for name, each in values.items()}
            if len(plain) - (UNSET in plain) == len(values):
                return construct(names.difference(unset), values)
            if extra != "allow":
                raise KeyError(plain.keys() - names)
            values |= {name: each for name, each in plain.items() if name not in names and name != UNSET}
            return construct(values.keys() - unset, values)
        return rebuild
