"""Finds the state of the application's objects: fields, further attributes, and the identity of rows.

No library is imported here. An object of SQLAlchemy or pydantic exists only if the application imported it.
"""
import collections.abc
import contextlib
import dataclasses
import datetime
import decimal
import fractions
import functools
import inspect
import ipaddress
import logging
import pathlib
import sys
import threading
import types
import uuid
from typing import Any

from . import _core

SCALARS = (str, bytes, int, float)
PLAIN = frozenset({type(None), bool, int, float, complex, str, bytes, range})
SHOWN_AS_TEXT = (
    datetime.datetime, datetime.date, datetime.time, datetime.timedelta, decimal.Decimal, fractions.Fraction,
    pathlib.PurePath, uuid.UUID, ipaddress.IPv4Interface, ipaddress.IPv6Interface, ipaddress.IPv4Address,
    ipaddress.IPv6Address, ipaddress.IPv4Network, ipaddress.IPv6Network)
_INFRASTRUCTURE = (
    _core.Reader, logging.Logger, logging.LoggerAdapter, type(threading.Lock()), type(threading.RLock()),
    threading.Condition, threading.Semaphore)
# These modules are slow to import, and their locks exist only if the application has imported them.
_LOCKS = {"asyncio.locks": ("Lock", "Condition", "Semaphore"), "multiprocessing.synchronize": ("SemLock",)}

# The attributes of these packages' containers and strings only implement them.
_LIBRARIES = sys.stdlib_module_names | {
    "django", "flask", "markupsafe", "multidict", "pydantic", "requests", "starlette", "werkzeug"}
_BOOKKEEPING = frozenset({"__orig_class__", "__pydantic_initialised__", "_sa_instance_state"})
_IMMUTABLE_TYPE = 1 << 8  # A flag that only classes written in C have.
COLLECTIONS = (list, tuple, collections.abc.Set, collections.deque)


@functools.lru_cache(256)
def _is_infrastructure_class(kind: type) -> bool:
    return issubclass(kind, _INFRASTRUCTURE) or any(
        base.__name__ in _LOCKS.get(base.__module__, ()) for base in kind.__mro__)


def is_infrastructure(value: Any) -> bool:
    """Returns True for a logger, a lock or a cache. No result depends on these, so they need no key."""
    return _is_infrastructure_class(value.__class__)


def is_model_class(kind: Any) -> bool:
    """Returns True for a model of pydantic 1 or 2."""
    mains = (sys.modules.get("pydantic.main"), sys.modules.get("pydantic.v1.main"))
    return any(main and main.BaseModel in getattr(kind, "__mro__", ()) for main in mains)


def is_attrs_class(kind: Any) -> bool:
    return hasattr(kind, "__attrs_attrs__")


def is_frozen(kind: Any) -> bool:
    """Returns True for a dataclass or model whose fields cannot be assigned."""
    if dataclasses.is_dataclass(kind):
        return bool(getattr(kind, "__dataclass_params__").frozen)
    if not is_model_class(kind):
        return False
    if hasattr(kind, "model_config"):
        return bool(kind.model_config.get("frozen"))
    return bool(kind.__config__.frozen or not kind.__config__.allow_mutation)


def is_secret_class(kind: Any) -> bool:
    """Returns True for pydantic's SecretStr and its relatives."""
    return hasattr(kind, "get_secret_value") and any(
        base.__module__.startswith("pydantic") for base in getattr(kind, "__mro__", ()))


def real_class(kind: Any) -> Any:
    """Returns `date` or `datetime` for the subclass that freezegun puts in its place."""
    return kind.__base__ if getattr(kind, "__module__", None) == "freezegun.api" else kind


def unfrozen(value: Any) -> Any:
    """Returns the real date or datetime for one of freezegun, and any other value as it is."""
    if type(value).__module__ != "freezegun.api":
        return value
    return real_class(type(value))(*value.__reduce_ex__(4)[1])


def is_row(value: Any) -> bool:
    """Returns True for an object that SQLAlchemy maps to a table."""
    return hasattr(value.__class__, "_sa_class_manager")


def identity_of_row(row: Any) -> Any:
    """Returns the primary key without a query, also of an expired row. Returns None before the flush."""
    state = getattr(row, "_sa_instance_state", None)
    if state is None or state.identity is None:
        return None
    key = state.identity[0] if len(state.identity) == 1 else state.identity
    return key if state.identity_token is None else [key, state.identity_token]  # The token names a shard.


def fields_of(value: Any) -> dict[str, Any] | None:
    """Returns the fields of a dataclass, attrs class or model, and None for other values."""
    kind = value.__class__
    if dataclasses.is_dataclass(kind):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(kind)}
    if is_attrs_class(kind):
        return {field.name: getattr(value, field.name) for field in kind.__attrs_attrs__}
    if is_model_class(kind):
        fields = {name: each for name, each in value.__dict__.items() if not is_derived(kind, name)}
        return fields | (getattr(value, "__pydantic_extra__", None) or {})
    return None


def closure_of(function: Any) -> dict[str, Any]:
    """Returns the variables of enclosing functions that the function uses, and that have a value."""
    variables = {}
    if isinstance(function, types.FunctionType):
        for name, cell in zip(function.__code__.co_freevars, function.__closure__ or ()):
            with contextlib.suppress(ValueError):
                variables[name] = cell.cell_contents
    return variables


def is_library(kind: type) -> bool:
    return str(kind.__module__).partition(".")[0] in _LIBRARIES


def is_derived(kind: type, name: str) -> bool:
    return name in _BOOKKEEPING or type(getattr(kind, name, None)).__name__ == "cached_property"


@functools.lru_cache(256)
def has_native_state(kind: type) -> bool:
    """Returns True if a base class that is written in C holds state which no attribute shows."""
    return any(base.__flags__ & _IMMUTABLE_TYPE or inspect.isbuiltin(vars(base).get("__new__"))
               for base in kind.__mro__
               if base.__basicsize__ > object.__basicsize__ and base is not types.SimpleNamespace)


def state_of(value: Any) -> dict[str, Any]:
    """Returns all attributes in an object's dict and slots."""
    state = object.__getstate__(value)  # type: ignore[attr-defined]
    if type(state) is not tuple:
        return {**(state or {})}
    in_slots: dict[str, Any] = state[1]
    return {**state[0], **in_slots} if state[0] else in_slots


def _target_of(value: Any) -> Any:
    """Returns the object behind a proxy of Django or Werkzeug."""
    if type(value) is value.__class__:
        return value
    if hasattr(type(value), "_get_current_object"):
        return value._get_current_object()
    return getattr(value, "_wrapped", value)


def attributes_of(value: Any) -> dict[str, Any]:
    """Returns the attributes that the application's classes have given to a value, beyond its fields."""
    value = _target_of(value)
    kind = type(value)
    if is_library(kind):
        return {}
    found = dict(getattr(value, "__pydantic_private__", None) or {}) if is_model_class(kind) else {}
    with contextlib.suppress(AttributeError):
        if (held := object.__getattribute__(value, "__dict__")) is not value:
            found.update(held)
    for base in kind.__mro__:
        if "__slots__" in vars(base) and not is_library(base):
            for name, slot in vars(base).items():
                if isinstance(slot, types.MemberDescriptorType):
                    with contextlib.suppress(AttributeError):
                        found[name] = slot.__get__(value)
    fields = (fields_of(value) or ()) if found else ()
    return {name: each for name, each in found.items() if name not in fields and not is_derived(kind, name)}
