"""Binds a cached method, and with it `invalidate` and its kin, which a function's attributes would not be.

This module must keep its name. Pickles of a bound method contain it, and so do the keys of a function that
caches a bound method again.
"""
import functools
from collections.abc import Callable
from typing import Any


class Method(staticmethod):  # type: ignore[type-arg]
    """The base class tells pydantic that this is no field. `on_owner` is called with the method's class."""

    def __init__(self, wrapper: Any, is_class_method: bool, on_owner: Callable[[type], object]) -> None:
        super().__init__(wrapper)
        vars(self).update(vars(wrapper))
        self._is_class_method = is_class_method
        self._on_owner = on_owner

    @property
    def __wrapped__(self) -> Any:
        return getattr(self.__func__, "__wrapped__")

    def __set_name__(self, owner: type, name: str) -> None:
        self._on_owner(owner)

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        receiver = (owner or type(instance)) if self._is_class_method else instance
        return self.__func__ if receiver is None else Bound(self.__func__, receiver)


class Bound(functools.partial[Any]):
    """A method with its receiver. As a partial, it is a coroutine function if the method is one."""

    def set(self, value: Any, /, *args: Any, **kwargs: Any) -> Any:
        return getattr(self.func, "set")(value, *self.args, *args, **kwargs)

    def __getattr__(self, name: str) -> Any:
        if name in ("__wrapped__", "ainvalidate", "cache_key", "invalidate", "refresh"):
            return functools.partial(getattr(self.func, name), *self.args)
        if name in ("__name__", "__qualname__", "ainvalidate_all", "invalidate_all"):
            return getattr(self.func, name)
        raise AttributeError(name)
