"""Writes a call's inputs as text that is the same in every process. Equal text implies equal values.

repr() would not do: it shows addresses, and the order of a set depends on the process's hash seed. The text
must never change, because nodes and snapshots share the keys.
"""
import collections
import dataclasses
import decimal
import enum
import functools
import threading
import types
import typing
from collections.abc import Callable, Collection, Mapping, Set
from typing import Any

from .. import _objects
from .._errors import attempt
from .._objects import PLAIN, SCALARS, SHOWN_AS_TEXT
from . import _computed, _functions, _layers, _rows
from ._canonical import name_of

_PADDING_MAX = 64
_DICTS = (dict, collections.defaultdict, collections.OrderedDict, collections.Counter)
_NO_DATA = "§"  # Begins the text of a function, module or lock. `ascii` escapes it in the text of data.


class NoKey(Exception):
    """A value has no key. `path` leads from the input to that value."""

    def __init__(self, description: str, advice: str = "") -> None:
        self.description, self.advice, self.path = description, advice, ""


def refusal(error: NoKey | RecursionError, name: str, role: str = "",
            is_parameter: Callable[[str], bool] = lambda name: False) -> TypeError:
    """Returns the error for the caller, about the input with this name and role."""
    why = error if isinstance(error, NoKey) else NoKey("a value that contains itself")
    ignored = name
    if why.path and not role:
        attribute = why.path.split(".")[1]
        ignored = f"{name}.{attribute}" if is_parameter(attribute) else attribute
    return TypeError(
        f"geolru: {role}{name}{why.path} has no key that is the same in every process, because of "
        f"{why.description}. {why.advice}Pass a key to cached(), as in key=\"user:{{user.id}}\", or pass "
        f"ignore=\"{ignored}\" if no result depends on it, or give the class a method __cache_key__()")


class _Writing(threading.local):
    """Has the addresses of the objects and functions that this thread is writing, to find cycles."""

    ids: frozenset[int] = frozenset()


_writing = _Writing()


def _normalised(number: decimal.Decimal) -> decimal.Decimal:
    """Drops the zeros at the end of a fraction. Decimal.normalize would round, and write 100 as 1E+2."""
    if not number.is_finite():
        return number
    if not number:
        return decimal.Decimal(0)
    sign, digits, exponent = number.as_tuple()
    significant = tuple(bytes(digits).rstrip(b"\0"))
    exponent = int(exponent) + len(digits) - len(significant)
    padding = exponent if 0 < exponent <= _PADDING_MAX else 0
    return decimal.Decimal((sign, significant + (0,) * padding, exponent - padding))


def _shown(value: Any) -> str:
    """Uses the base class's text, since that of a subclass may leave something out."""
    if isinstance(value, decimal.Decimal):
        return str(_normalised(decimal.Decimal(value)))
    base = next(each for each in SHOWN_AS_TEXT if isinstance(value, each))
    is_proxy = type(value) is not value.__class__
    return str(value) if is_proxy else base.__str__(value)  # type: ignore[call-arg]


def of_input(value: Any, name: str, role: str = "the argument ") -> str:
    """Raises TypeError for a value that has no key."""
    try:
        return _text(value)
    except (NoKey, RecursionError) as error:
        raise refusal(error, name, role) from None


def is_known(value: Any) -> bool:
    """Returns True if the value has a key, and consists only of data."""
    try:
        return _NO_DATA not in _text(value)
    except NoKey:
        return False


def _text(value: Any) -> str:
    if type(value) in PLAIN:
        return ascii(value)
    if type(value) in (tuple, list, dict):
        return content_of(value)
    if text := identity_of(value):
        return text
    if not has_content(value.__class__):
        return _NO_DATA + _program_part(value)
    return content_of(value) + of_additions(value, own_attributes(value))


def _program_part(value: Any) -> str:
    """Returns the text of a function, a module, a generic type, or an object that needs no key."""
    if (origin := typing.get_origin(value)) is not None:
        return _text((origin if isinstance(origin, type) else str(origin), *typing.get_args(value)))
    if callable(value) and _layers.is_function(value):
        return _function(value)
    if isinstance(value, types.ModuleType):
        return value.__name__
    if _objects.is_infrastructure(value):
        return ""
    raise NoKey(f"a value of the class {value.__class__.__name__}")


def identity_of(value: Any) -> str | None:
    """Returns the text of a value that has a name or a primary key."""
    kind = value.__class__  # Proxies, such as Django's `request.user`, report the class of their target.
    if isinstance(value, type):
        return name_of(value)
    if hasattr(kind, "__cache_key__"):
        return f"{name_of(kind)}<{_text(value.__cache_key__())}>"
    if isinstance(value, enum.Enum):
        return _scalar(value) or f"{name_of(kind)}<{_text(value.value)}>"
    if _objects.is_row(value) and (identity := _objects.identity_of_row(value)) is not None:
        if _rows.is_ambiguous(value):
            raise NoKey(f"rows of {kind.__name__} from several databases",
                        "Name each tenant's database with the execution option identity_token of "
                        "SQLAlchemy 2. For replicas or the databases of tests, use __cache_key__. ")
        return f"{name_of(kind)}<{_text(identity)}>"
    if hasattr(kind, "_meta") and getattr(value, "pk", None) is not None:  # A saved model of Django.
        return f"{name_of(kind)}<{_text(value.pk)}{_rows.alias_of(value)}>"
    return None


def compared_fields(value: Any) -> dict[str, Any]:
    """Returns the fields by which a dataclass or a model of pydantic is compared."""
    kind = value.__class__
    if dataclasses.is_dataclass(kind):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(kind) if field.compare}
    return (_objects.fields_of(value) or {}) if _objects.is_model_class(kind) else {}


@functools.lru_cache(256)
def has_content(kind: type) -> bool:
    """Returns True for the classes whose objects `content_of` writes."""
    if issubclass(kind, (tuple, list, Mapping, Set, *SHOWN_AS_TEXT, *SCALARS)):
        return True
    is_url = kind.__module__.startswith("pydantic") and hasattr(kind, "unicode_string")
    return is_url or dataclasses.is_dataclass(kind) or _objects.is_model_class(kind)


def content_of(value: Any, ignored: Collection[str] = ()) -> str:
    """Returns the text of a value's items or fields, without the fields that are ignored."""
    kind = value.__class__
    if isinstance(value, (tuple, list)):
        items = ",".join(map(_text, value))
        return f"({items})" if isinstance(value, tuple) else f"[{items}]"
    if isinstance(value, Mapping):
        return _mapping(value)
    if isinstance(value, Set):
        return "set{" + ",".join(sorted(map(_text, tuple(value)))) + "}"
    if isinstance(value, SHOWN_AS_TEXT):
        return f"{kind.__name__}<{_shown(value)!a}>"
    if (is_dataclass := dataclasses.is_dataclass(kind)) or _objects.is_model_class(kind):
        fields = {name: each for name, each in compared_fields(value).items() if name not in ignored}
        return name_of(kind) + _text(tuple(fields.values()) if is_dataclass else fields)
    if text := _scalar(value):
        return f"html<{text}>" if hasattr(kind, "__html__") else text  # Templates do not escape it.
    return f"Url<{str(value)!a}>"


def _scalar(value: Any) -> str | None:
    for base in SCALARS:
        if isinstance(value, base):
            return ascii(base.__getnewargs__(value)[0])  # type: ignore[attr-defined]
    return None


def _mapping(mapping: Any) -> str:
    if type(mapping) in _DICTS:
        mapping = mapping.copy()  # Another thread may change an attribute while its items are written.
    # The multi-dicts of Django, Werkzeug and Starlette have `getlist`. Those of aiohttp have `getall`.
    get_all = getattr(mapping.__class__, "getlist", None) or getattr(mapping.__class__, "getall", None)
    entries = []
    for key in dict.fromkeys(mapping) if get_all else mapping:
        values = list(get_all(mapping, key)) if get_all else [mapping[key]]
        text = _text(values[0]) if len(values) == 1 else "*" + _text(values)
        entries.append(f"{_text(key)}:{text}")
    is_ordered = isinstance(mapping, collections.OrderedDict)
    return "{" + ",".join(entries if is_ordered else sorted(entries)) + "}"


def _function(function: Any) -> str:
    """The name of a local function or a lambda need not be unique, so its code counts as well."""
    full_name = _functions.name_of(function)
    if _layers.is_global(function) or id(function) in _writing.ids:
        return full_name
    parts, outer = [], _writing.ids
    try:
        _writing.ids = outer | {id(function)}
        for layer in _layers.layers_of(function):
            variables = {name: _layers.content_of(cell) for name, cell in _layers.cells_of(layer).items()}
            captured = {name: each for name, each in (_layers.defaults_of(layer) | variables).items()
                        if not isinstance(each, types.CellType)}
            # A function may have captured the object that holds it, which the key has already.
            captured |= {name: None for name, each in captured.items() if id(each) in outer}
            parts.append(_layers.code_of(layer) + _text(captured))
    finally:
        _writing.ids = outer
    return f"{full_name}<{','.join(parts)}>"


def own_attributes(value: Any) -> dict[str, Any]:
    """Returns the attributes that a subclass adds to the content."""
    return {name: each for name, each in _objects.attributes_of(value).items()
            if not attempt(_holds_the_items, value, each)}


def of_additions(value: Any, own: dict[str, Any]) -> str:
    """Returns the text of a value's own attributes, which follows that of its content."""
    if not own:
        return ""
    computed = _computed.by_post_init(value, own)
    parts = of_attributes(value, {name: each for name, each in own.items() if name not in computed})
    return f"+{name_of(value.__class__)}<{','.join(parts.values())}>" if parts else ""


def of_attributes(owner: Any, attributes: dict[str, Any]) -> dict[str, str]:
    """Returns the text of each attribute that needs a key."""
    parts, outer = {}, _writing.ids
    if id(owner) in outer:
        raise NoKey(f"a {owner.__class__.__name__} that refers to itself")
    try:
        _writing.ids = outer | {id(owner)}
        for name in sorted(attributes, key=str):
            if type(value := attributes[name]) in PLAIN:
                parts[name] = f"{name}={value!a}"
            elif not _objects.is_infrastructure(value):
                parts[name] = f"{name}={of_attribute(value)}"
    except NoKey as error:
        error.path = f".{name}{error.path}"
        raise
    finally:
        _writing.ids = outer
    return parts


def of_attribute(value: Any) -> str:
    """An attribute may also be any object that has an `id`."""
    try:
        return _text(value)
    except NoKey as error:
        identifier = None if error.advice else getattr(value, "id", None)
        if identifier is None or callable(identifier):
            raise
        return f"{name_of(value.__class__)}<{_text(identifier)}>"


def _holds_the_items(container: Any, attribute: Any) -> bool:
    """Returns True for the attribute in which a mapping or set keeps its items, as UserDict does."""
    if isinstance(container, Mapping) and isinstance(attribute, Mapping):
        return dict(container) == dict(attribute)
    if isinstance(container, Set) and isinstance(attribute, (Set, list, tuple, dict)):
        return set(container) == set(attribute)
    return False
