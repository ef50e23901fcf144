"""Writes arguments as text that is the same in every process, for keys. Equal text implies equal values.

repr() would not do: it shows addresses, and the order of a set depends on the process's hash seed. The text
must never change, because nodes and snapshots share the keys.
"""
import collections
import dataclasses
import decimal
import enum
import threading
import uuid
import weakref
from collections.abc import Callable, Mapping, Set
from typing import Any

from .. import _objects
from .._errors import attempt
from .._objects import INFRASTRUCTURE, PLAIN, SCALARS, SHOWN_AS_TEXT
from . import _receivers
from ._canonical import name_of, shortened

_PADDING_MAX = 64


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


def _set_by_post_init(kind: type) -> tuple[str, ...]:
    """Returns the attributes that a dataclass computes from its fields alone."""
    code = getattr(getattr(kind, "__post_init__", None), "__code__", None)
    if code is None or code.co_argcount > 1 or "__dataclass_fields__" not in vars(kind):
        return ()
    return (*code.co_names, *code.co_consts)


# The database from which the first row of each class came.
_databases: weakref.WeakKeyDictionary[type, object] = weakref.WeakKeyDictionary()


class KeyWriter:
    """Calls `on_left_out(description)` for each attribute that it cannot write."""

    def __init__(self, on_left_out: Callable[[str], object] = lambda description: None) -> None:
        self._on_left_out = on_left_out
        self._open = threading.local()  # The objects whose attributes are being written.

    def argument(self, value: Any) -> str:
        """Raises TypeError for a value whose identity is unknown."""
        if type(value) in PLAIN:
            return ascii(value)
        return self._identity(value) or self._content(value) + self._own_attributes(value)[0]

    def _identity(self, value: Any) -> str | None:
        """Returns the text of a value that has a name or a primary key."""
        kind = value.__class__  # Proxies, such as Django's `request.user`, report the class of their target.
        if kind in (tuple, list, dict):
            return None
        if isinstance(value, type):
            return name_of(value)
        if hasattr(kind, "__cache_key__"):
            return f"{name_of(kind)}<{self.argument(value.__cache_key__())}>"
        if isinstance(value, enum.Enum):
            return self._scalar(value) or f"{name_of(kind)}<{self.argument(value.value)}>"
        if _objects.is_row(value) and (identity := _objects.identity_of_row(value)) is not None:
            return self._row(value, identity)
        if hasattr(kind, "_meta") and getattr(value, "pk", None) is not None:  # A saved model of Django.
            return self._row(value, value.pk)
        return None

    def _row(self, row: Any, primary_key: Any) -> str:
        """The database is left out, since a row from a replica must have the key of its primary's row."""
        kind, database = row.__class__, _objects.database_of(row)
        if database is not None and _databases.setdefault(kind, database) != database:
            self._on_left_out(f"the database of a {kind.__name__}, though such rows have come from several")
        return f"{name_of(kind)}<{self.argument(primary_key)}>"

    def _content(self, value: Any) -> str:
        kind = value.__class__
        if isinstance(value, (tuple, list)):
            items = ",".join(map(self.argument, value))
            return f"({items})" if isinstance(value, tuple) else f"[{items}]"
        if isinstance(value, Mapping):
            return self._mapping(value)
        if isinstance(value, Set):
            return "set{" + ",".join(sorted(map(self.argument, value))) + "}"
        if isinstance(value, SHOWN_AS_TEXT):
            return f"{kind.__name__}<{_shown(value)!a}>"
        if dataclasses.is_dataclass(kind):
            fields = tuple(getattr(value, field.name) for field in dataclasses.fields(kind) if field.compare)
            return name_of(kind) + self.argument(fields)
        if _objects.is_model_class(kind):
            return name_of(kind) + self.argument(_objects.fields_of(value))
        if text := self._scalar(value):
            return f"html<{text}>" if hasattr(kind, "__html__") else text  # Templates do not escape it.
        if kind.__module__.startswith("pydantic") and hasattr(kind, "unicode_string"):
            return f"Url<{str(value)!a}>"
        raise TypeError(f"geolru: a {kind.__name__} has no key that is the same in every process; pass key= "
                        "or ignore= to cached(), as in key=\"user:{user.id}\", or give the class a method "
                        "__cache_key__()")

    def _scalar(self, value: Any) -> str | None:
        for base in SCALARS:
            if isinstance(value, base):
                return ascii(base.__getnewargs__(value)[0])  # type: ignore[attr-defined]
        return None

    def _mapping(self, mapping: Any) -> str:
        # The multi-dicts of Django, Werkzeug and Starlette have `getlist`. Those of aiohttp have `getall`.
        get_all = getattr(mapping.__class__, "getlist", None) or getattr(mapping.__class__, "getall", None)
        entries = []
        for key in dict.fromkeys(mapping) if get_all else mapping:
            values = list(get_all(mapping, key)) if get_all else [mapping[key]]
            text = self.argument(values[0]) if len(values) == 1 else "*" + self.argument(values)
            entries.append(f"{self.argument(key)}:{text}")
        is_ordered = isinstance(mapping, collections.OrderedDict)
        return "{" + ",".join(entries if is_ordered else sorted(entries)) + "}"

    def _own_attributes(self, value: Any) -> tuple[str, dict[str, str]]:
        """Returns the text of what a subclass adds to the content, and the parts of that text."""
        kind = value.__class__
        if kind in (tuple, list, dict) or not (attributes := _objects.attributes_of(value)):
            return "", {}
        derived = _set_by_post_init(kind)
        parts = self._attributes(value, {
            name: each for name, each in attributes.items()
            if name not in derived and not attempt(_holds_the_items, value, each)})
        return f"+{name_of(kind)}<{','.join(parts.values())}>" if parts else "", parts

    def _attributes(self, owner: Any, attributes: Mapping[str, Any]) -> dict[str, str]:
        opened = vars(self._open).setdefault("ids", set())
        if id(owner) in opened:
            raise TypeError("geolru: the object refers to itself")
        opened.add(id(owner))
        parts = {}
        try:
            for name in sorted(attributes, key=str):
                if text := attempt(self._attribute, attributes[name]):
                    parts[name] = f"{name}={text}"
                elif not isinstance(attributes[name], INFRASTRUCTURE) and name != "_sa_instance_state":
                    self._on_left_out(f"the attribute {owner.__class__.__name__}.{name}")
        finally:
            opened.remove(id(owner))
        return parts

    def _attribute(self, value: Any) -> str:
        try:
            return self.argument(value)
        except TypeError:
            return f"{name_of(value.__class__)}<{self.argument(value.id)}>"

    def receiver(self, receiver: Any) -> str:
        """Returns the text of a method's `self`, which may be any object.

        An ordinary object is known by its class and by those attributes that have a key or an `id`. They are
        read once, so that counters do not change the key. A later change is reported as left out.
        """
        known, content = _receivers.known.get(id(receiver)), ""
        if known:
            known.note_call(receiver)
        if not (known and known.is_whole):
            try:
                if text := self._identity(receiver):
                    return text
                content = self._content(receiver)
            except TypeError:
                if hasattr(type(receiver), "__cache_key__"):
                    raise
                known = None
            known = known or _read_once(receiver, is_whole=not content)
        for description in known.left_out:
            self._on_left_out(description)
        return content + known.text

    def _ordinary(self, receiver: Any) -> tuple[str, dict[str, str]]:
        attributes = _receivers.state_of(receiver)
        parts, kind = self._attributes(receiver, attributes), type(receiver)
        is_identified = any(_may_identify(attributes[name]) for name in parts)
        is_complete = parts and len(parts) == len(attributes)
        if hasattr(kind, "__getattr__") and not is_identified and not is_complete:
            self._on_left_out(f"what {kind.__name__}.__getattr__ provides, so instances share no results")
            return f"{name_of(kind)}<#{uuid.uuid4().hex}>", parts
        return shortened(f"{name_of(kind)}<{','.join(parts.values())}>"), parts


_QUIET = KeyWriter()


def _read_once(receiver: Any, is_whole: bool) -> _receivers.Receiver:
    left_out: list[str] = []
    writer = KeyWriter(left_out.append)
    text, parts = writer._ordinary(receiver) if is_whole else writer._own_attributes(receiver)
    known = _receivers.Receiver(text, parts, is_whole, left_out)
    # A row without a primary key gets one at its flush.
    if type(receiver).__weakrefoffset__ and not _objects.is_row(receiver):
        known.remember(receiver, _QUIET._attributes)
    return known


def _holds_the_items(container: Any, attribute: Any) -> bool:
    """Returns True for the attribute in which a mapping or set keeps its items, as UserDict does."""
    if isinstance(container, Mapping) and isinstance(attribute, Mapping):
        return dict(container) == dict(attribute)
    if isinstance(container, Set) and isinstance(attribute, (Set, list, tuple, dict)):
        return set(container) == set(attribute)
    return False


def _may_identify(value: Any) -> bool:
    """A lazy object that has loaded nothing yet has only flags and empty containers."""
    if isinstance(value, (list, dict, set, tuple, collections.deque)):
        return bool(value)
    return value is not None and not isinstance(value, bool)


def is_known(value: Any) -> bool:
    """Returns True if the value could be an argument."""
    try:
        KeyWriter().argument(value)
    except TypeError:
        return False
    return True
