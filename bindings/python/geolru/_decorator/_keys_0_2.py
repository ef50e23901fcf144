"""The keys that release 0.2 makes of arguments. They must never change.

`invalidate` erases them too, since workers of that release may still run. `_keys` makes today's keys.
"""
import dataclasses
import datetime
import decimal
import enum
import fractions
import functools
import hashlib
import pathlib
import uuid
import weakref
from collections.abc import Mapping, Set
from typing import Any

from .._errors import attempt

_PLAIN = frozenset({type(None), bool, int, float, complex, str, bytes, range})
_SHOWN_AS_TEXT = (datetime.date, datetime.time, datetime.timedelta, decimal.Decimal, fractions.Fraction,
                  pathlib.PurePath, uuid.UUID)
LENGTH_MAX = 1024


def name_of(thing: Any) -> str:
    """Returns the full name of a class or function. multiprocessing renames `__main__` in its workers."""
    module = "__main__" if thing.__module__ == "__mp_main__" else thing.__module__
    return f"{module}.{thing.__qualname__}"


def canonical(value: Any) -> str:
    """Raises TypeError for a value whose identity is unknown."""
    if type(value) in _PLAIN:
        return ascii(value)
    kind = value.__class__  # Proxies, such as Django's `request.user`, report the class of their target.
    if isinstance(value, type):
        return name_of(value)
    if hasattr(kind, "__cache_key__"):
        return f"{name_of(kind)}<{canonical(value.__cache_key__())}>"
    if isinstance(value, enum.Enum):
        return f"{name_of(kind)}<{canonical(value.value)}>"
    if isinstance(value, (tuple, list)):
        items = ",".join(map(canonical, value))
        return f"({items})" if isinstance(value, tuple) else f"[{items}]"
    if isinstance(value, Mapping):
        return "{" + ",".join(sorted(f"{canonical(key)}:{canonical(value[key])}" for key in value)) + "}"
    if isinstance(value, Set):
        return "set{" + ",".join(sorted(map(canonical, value))) + "}"
    if isinstance(value, _SHOWN_AS_TEXT):
        return f"{kind.__name__}<{str(value)!a}>"
    if dataclasses.is_dataclass(value):
        fields = tuple(getattr(value, field.name) for field in dataclasses.fields(value) if field.compare)
        return name_of(kind) + canonical(fields)
    if hasattr(kind, "_meta") and getattr(value, "pk", None) is not None:  # A saved model of Django.
        return f"{name_of(kind)}<{canonical(value.pk)}>"
    for base in (str, bytes, int, float):
        if isinstance(value, base):
            return canonical(base.__getnewargs__(value)[0])  # type: ignore[attr-defined]
    raise TypeError(f"geolru: a {kind.__name__} has no key that is the same in every process; pass key= to "
                    "cached(), as in key=\"user:{user.id}\", or give the class a method __cache_key__()")


_receivers: dict[int, tuple[weakref.ref[Any], str]] = {}


def _of_attribute(value: Any) -> str:
    try:
        return canonical(value)
    except TypeError:
        # Proxies raise many kinds of errors for a missing attribute.
        if identity := attempt(lambda: canonical(value.id)):
            return f"{name_of(value.__class__)}<{identity}>"
        raise


def of_receiver(receiver: Any) -> str:
    """Returns the key of a method's `self`.

    An ordinary object is known by its class and by those attributes that have a key, such as an id. Another
    attribute, such as a row of an ORM, counts by its own `id`. The rest, such as connections, are left out.
    The attributes are read once, so that counters do not change the key.
    """
    if known := _receivers.get(id(receiver)):
        return known[1]
    try:
        return canonical(receiver)
    except TypeError:
        if hasattr(type(receiver), "__cache_key__"):
            raise
    state = object.__getstate__(receiver)  # type: ignore[attr-defined]
    attributes = {**(state[0] or {}), **state[1]} if isinstance(state, tuple) else state or {}
    parts = []
    for name in sorted(attributes):
        try:
            parts.append(f"{name}={_of_attribute(attributes[name])}")
        except (TypeError, RecursionError):
            continue
    text = shortened(f"{name_of(type(receiver))}<{','.join(parts)}>")
    if type(receiver).__weakrefoffset__:
        reference = weakref.ref(receiver, functools.partial(_receivers.pop, id(receiver)))
        _receivers[id(receiver)] = reference, text
    return text


def shortened(key: str) -> str:
    """Replaces the end of a long key with a hash of the whole."""
    if len(key) <= LENGTH_MAX:
        return key
    return f"{key[:128]}#{hashlib.sha256(key.encode('utf-8', 'surrogatepass')).hexdigest()}"
