"""Canonical text for keys. The text must never change, because nodes and snapshots share the keys.

`lru_cache` makes its keys with `canonical`. The decorator has finer rules in `_keys`, and shares `name_of`
and `shortened`.
"""
import dataclasses
import datetime
import decimal
import enum
import fractions
import hashlib
import pathlib
import uuid
from collections.abc import Mapping, Set
from typing import Any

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


def shortened(key: str) -> str:
    """Replaces the end of a long key with a hash of the whole."""
    if len(key) <= LENGTH_MAX:
        return key
    return f"{key[:128]}#{hashlib.sha256(key.encode('utf-8', 'surrogatepass')).hexdigest()}"
