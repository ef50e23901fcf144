"""The types that Cache.cached takes and returns. As at run time, `self` or `cls` marks a method."""
from collections.abc import Callable
from typing import Any, Concatenate, ParamSpec, Protocol, TypeVar, overload

from ._options import Key, WriteToken

P = ParamSpec("P")
R = TypeVar("R")
R_co = TypeVar("R_co", covariant=True)


class CachedFunction(Protocol[P, R_co]):
    """What Cache.cached returns. `__wrapped__` is the function without the cache.

    `invalidate`, `set` and `cache_key` need only the arguments that the key uses, and are never awaited.
    """

    __wrapped__: Callable[..., Any]

    def __call__(self, *args: P.args, **kwargs: P.kwargs) -> R_co: ...

    def refresh(self, *args: P.args, **kwargs: P.kwargs) -> R_co:
        """Calls the function now, and stores and returns its result. Others get the old one meanwhile."""

    def set(self, value: Any, /, *args: Any, **kwargs: Any) -> WriteToken:
        """Stores `value` as the result for these arguments."""

    def invalidate(self, *args: Any, **kwargs: Any) -> WriteToken:
        """Erases the result for these arguments, on every node."""

    async def ainvalidate(self, *args: Any, **kwargs: Any) -> WriteToken:
        """`invalidate` for asyncio. With `confirm_writes`, it awaits the confirmation instead of blocking."""

    def invalidate_all(self) -> WriteToken:
        """Erases all results of the function, on every node. For a method, those of all instances."""

    async def ainvalidate_all(self) -> WriteToken:
        """`invalidate_all` for asyncio. It runs on a thread, because a member scans its entries."""

    def cache_key(self, *args: Any, **kwargs: Any) -> Key:
        """Returns the key of the result for these arguments."""

    def __get__(self, instance: object, owner: type, /) -> "CachedFunction[..., R_co]":
        """For static methods, and for all methods where the type checker ignores the names of parameters."""


class CachedMethod(Protocol[P, R_co]):
    @overload
    def __get__(self, instance: None, owner: type, /) -> CachedFunction[Concatenate[Any, P], R_co]: ...

    @overload
    def __get__(self, instance: object, owner: type, /) -> CachedFunction[P, R_co]: ...


class CachedClassMethod(Protocol[P, R_co]):
    def __get__(self, instance: object, owner: type, /) -> CachedFunction[P, R_co]: ...


class Method(Protocol[P, R_co]):
    def __call__(_, /, self: Any, *args: P.args, **kwargs: P.kwargs) -> R_co: ...


class ClassMethod(Protocol[P, R_co]):
    def __call__(_, /, cls: Any, *args: P.args, **kwargs: P.kwargs) -> R_co: ...


class Decorator(Protocol):
    @overload
    def __call__(self, function: Method[P, R], /) -> CachedMethod[P, R]: ...  # type: ignore

    @overload
    def __call__(self, function: ClassMethod[P, R], /) -> CachedClassMethod[P, R]: ...  # type: ignore

    @overload
    def __call__(self, function: Callable[P, R], /) -> CachedFunction[P, R]: ...
