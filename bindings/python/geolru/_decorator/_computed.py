"""Finds the attributes that an object has computed from its other attributes, and which its key leaves out.

Otherwise equal objects could miss each other's results and invalidations. The application may also assign
such an attribute, so the object is compared with how it was when its key was first made.
"""
import functools
from typing import Any

from . import _memos

_first: _memos.ByObject[dict[str, Any]] = {}


def _at_first_sight(owner: object, attributes: dict[str, Any]) -> dict[str, Any]:
    if found := _first.get(id(owner)):
        return found[0]
    _memos.keep(_first, owner, attributes)
    return attributes


@functools.lru_cache(256)
def _names_in_post_init(kind: Any) -> tuple[str, ...]:
    code = getattr(getattr(kind, "__post_init__", None), "__code__", None)
    if code is None or code.co_argcount > 1 or "__dataclass_fields__" not in vars(kind):
        return ()
    return (*code.co_names, *code.co_consts)


def by_post_init(owner: Any, attributes: dict[str, Any]) -> list[str]:
    """Returns the immutable attributes that a dataclass has set from its fields, and that are unchanged."""
    if not (names := _names_in_post_init(owner.__class__)):
        return []
    now = {name: each for name, each in attributes.items() if name in names and _memos.is_constant(each)}
    first = _at_first_sight(owner, now)
    return [name for name, each in now.items()
            if name in first and type(first[name]) is type(each) and first[name] == each]


@functools.lru_cache(256)
def _cached_properties(kind: Any) -> frozenset[str]:
    return frozenset(name for base in kind.__mro__ for name, each in vars(base).items()
                     if type(each).__name__ == "cached_property")


def by_cached_properties(owner: Any, attributes: dict[str, Any]) -> frozenset[str]:
    """Returns the cached properties that had no value at first."""
    if not (names := _cached_properties(owner.__class__)):
        return names
    return names.difference(_at_first_sight(owner, dict.fromkeys(names.intersection(attributes))))
