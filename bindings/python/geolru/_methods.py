"""Binds a cached method, and with it `invalidate` and its kin, which a function's attributes would not be.

This module must keep its name. Pickles of a bound method contain it, and so do the keys of a function that
caches a bound method again.
"""
import functools
import types
from collections.abc import Callable
from typing import Any


class Method:
    """A cached method in its class. `on_owner` is called with that class."""

    def __init__(self, wrapper: Any, is_class_method: bool, on_owner: Callable[[type], object]) -> None:
        vars(self).update(vars(wrapper), __module__=wrapper.__module__, __doc__=wrapper.__doc__)
        self.__func__ = wrapper
        self._is_class_method = is_class_method
        self._on_owner = on_owner

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        """Tells unittest.mock that the first parameter gets bound, and pydantic that this is no field."""
        return classmethod if self._is_class_method else types.FunctionType

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "__func__"), name)

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self.__func__(*args, **kwargs)

    def __set_name__(self, owner: type, name: str) -> None:
        self._on_owner(owner)

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        receiver = (owner or type(instance)) if self._is_class_method else instance
        return self.__func__ if receiver is None else Bound(self.__func__, receiver)


class Bound(functools.partial[Any]):
    """A method with its receiver. As a partial, it is a coroutine function if the method is one."""

    def set(self, value: Any, /, *args: Any, **kwargs: Any) -> Any:
        return getattr(self.func, "set")(value, *self.args, *args, **kwargs)

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Bound):
            return NotImplemented
        return self.func is other.func and self.args[0] is other.args[0]

    def __hash__(self) -> int:
        return hash((self.func, id(self.args[0])))

    def __getattr__(self, name: str) -> Any:
        if name in ("__func__", "__self__"):
            return self.func if name == "__func__" else self.args[0]
        if name in ("__wrapped__", "ainvalidate", "cache_key", "invalidate", "refresh"):
            return functools.partial(getattr(self.func, name), *self.args)
        if name in ("__name__", "__qualname__", "ainvalidate_all", "invalidate_all"):
            return getattr(self.func, name)
        raise AttributeError(name)
