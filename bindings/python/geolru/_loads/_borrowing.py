"""Decides whether a load borrows something from its caller, and so must end before the caller goes on."""
import enum
import functools
import inspect
from typing import Any

from .. import _objects

_SCALARS = (*_objects.SCALARS, *_objects.SHOWN_AS_TEXT)


def is_immutable(value: Any) -> bool:
    """Returns True if neither the value nor anything in it can change. A proxy can change its target."""
    kind = type(value)
    if kind in _objects.PLAIN or issubclass(kind, (type, enum.Enum)):
        return True
    if _objects.is_frozen(kind):
        parts = [*(_objects.fields_of(value) or {}).values(), *_objects.attributes_of(value).values()]
        return all(map(is_immutable, parts))
    if issubclass(kind, (tuple, frozenset)):
        return all(map(is_immutable, value)) and not _objects.attributes_of(value)
    return issubclass(kind, _SCALARS) and not _objects.attributes_of(value)


def _has_mutable_arguments(call: functools.partial[Any]) -> bool:
    return not all(map(is_immutable, (*call.args, *call.keywords.values())))


def function_borrows(call: functools.partial[Any]) -> bool:
    """For a cached function. The receiver of a bound method is an argument, too."""
    receiver = call.func.__self__ if inspect.ismethod(call.func) else None
    return _has_mutable_arguments(call) or not is_immutable(receiver)


def loader_borrows(call: functools.partial[Any]) -> bool:
    """For the loader of `get_or_load`, which can have a session only in its closure or as its receiver.

    Loaders capture all kinds of lasting objects, so only those that can be closed count.
    """
    captured = (getattr(call.func, "__self__", None), *_objects.closure_of(call.func).values())
    return _has_mutable_arguments(call) or any(
        hasattr(type(each), "close") or hasattr(type(each), "aclose")
        for each in captured if not _objects.is_infrastructure(each))


def borrows_nothing(call: functools.partial[Any]) -> bool:
    return False


def borrows_always(call: functools.partial[Any]) -> bool:
    return True
