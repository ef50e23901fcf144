"""The calls of Cache that load, and the decorator."""
import functools
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Any, TypeVar, overload

from ._base import Base, K, Tags, as_keys
from ._decorator import _cached
from ._decorator._rules import KeyRule, TagRule
from ._loads import _batches, _borrowing, _task_loads, _thread_loads
from ._loads._terms import Refresh, Terms, borrowing_rule
from ._options import Duration, Loaded, Reach, Share, entry_options
from ._protocols import CachedClassMethod, CachedFunction, CachedMethod, ClassMethod, Decorator, Method, P

R = TypeVar("R")

_DEFAULT_TERMS = Terms(borrows=_borrowing.loader_borrows)


class Loading(Base):
    def _terms(self, kind: Any, refresh: Refresh) -> Terms:
        if kind is None and refresh is None:
            return _DEFAULT_TERMS
        return Terms(self._typed(kind), borrows=borrowing_rule(refresh, _borrowing.loader_borrows))

    @overload
    def get_or_load(self, key: K, load: Callable[[K], Loaded], ttl: Duration | None = None, *,
                    tags: Tags = (), refresh_after: Duration | None = None,
                    stale_if_error: Duration | None = None, empty_ttl: Duration | None = None,
                    wait_at_most: Duration | None = None, reach: Reach | None = None, type: Any = None,
                    refresh: Refresh = None, source_lag: Duration | None = None,
                    verify_share: Share | None = None) -> Any: ...

    @overload
    def get_or_load(self, key: K, load: Callable[[K], R], ttl: Duration | None = None, *,
                    tags: Tags = (), refresh_after: Duration | None = None,
                    stale_if_error: Duration | None = None, empty_ttl: Duration | None = None,
                    wait_at_most: Duration | None = None, reach: Reach | None = None, type: Any = None,
                    refresh: Refresh = None, source_lag: Duration | None = None,
                    verify_share: Share | None = None) -> R: ...

    def get_or_load(self, key: K, load: Callable[[K], Any], ttl: Duration | None = None, *,
                    tags: Tags = (), refresh_after: Duration | None = None,
                    stale_if_error: Duration | None = None, empty_ttl: Duration | None = None,
                    wait_at_most: Duration | None = None, reach: Reach | None = None, type: Any = None,
                    refresh: Refresh = None, source_lag: Duration | None = None,
                    verify_share: Share | None = None) -> Any:
        """Returns the value of `key`. If no node has one, stores and returns `load(key)`.

        One caller of the region loads, on its own thread. The others get its value, and those of the same
        process also its exception. All callers get the value as the codec decodes it. A write or erase that
        begins during the load wins over it. `load` may return a `Loaded`.

        Args:
            tags: Names by which `erase_tag` removes the entry; at most 8.
            refresh_after: A hit on an older value also runs `load` again; see `refresh`.
            stale_if_error: For this long after its TTL, the value is returned if `load` raises or takes
                longer than `wait_at_most`. With both, `load` runs on a background thread if a refresh would.
                Otherwise the call waits for its own `load`, and returns that result.
            empty_ttl: A result of None is remembered for this long, and `get` misses it. Without this option,
                None is a value like any other.
            wait_at_most: Raises TimeoutError after waiting this long for another caller's `load`, here or on
                another node.
            reach: Whether a miss waits for other regions: "automatic", "region" or "everywhere".
            type: The result is rebuilt as this type, such as a dataclass, a model or `list[Order]`. A stored
                value that does not fit is a miss.
            refresh: "background" lets `load` outlive the call. With "caller", the call that finds a refresh
                due runs it, while all others get the old value. That is the default if `load` is a partial
                with mutable arguments, or if its closure or receiver has an object with a method `close`.
            source_lag: How far the source of `load` may lag. It stands in for a missing `Loaded.as_of`.
            verify_share: This share of the hits also runs `load`, as a refresh would, and erases an entry
                that differs twice. Pass 0 if equal results can have different bytes.
        """
        options = entry_options(ttl, tags, refresh_after, stale_if_error, empty_ttl, wait_at_most, reach,
                                source_lag, verify_share)
        return _thread_loads.get_or_load(self, key, functools.partial(load, key), options,
                                         self._terms(type, refresh))

    @overload
    async def aget_or_load(self, key: K, load: Callable[[K], Awaitable[Loaded]],
                           ttl: Duration | None = None, *,
                           tags: Tags = (), refresh_after: Duration | None = None,
                           stale_if_error: Duration | None = None, empty_ttl: Duration | None = None,
                           wait_at_most: Duration | None = None, reach: Reach | None = None, type: Any = None,
                           refresh: Refresh = None, source_lag: Duration | None = None,
                           verify_share: Share | None = None) -> Any: ...

    @overload
    async def aget_or_load(self, key: K, load: Callable[[K], Awaitable[R]],
                           ttl: Duration | None = None, *,
                           tags: Tags = (), refresh_after: Duration | None = None,
                           stale_if_error: Duration | None = None, empty_ttl: Duration | None = None,
                           wait_at_most: Duration | None = None, reach: Reach | None = None, type: Any = None,
                           refresh: Refresh = None, source_lag: Duration | None = None,
                           verify_share: Share | None = None) -> R: ...

    async def aget_or_load(self, key: K, load: Callable[[K], Awaitable[Any]],
                           ttl: Duration | None = None, *,
                           tags: Tags = (), refresh_after: Duration | None = None,
                           stale_if_error: Duration | None = None, empty_ttl: Duration | None = None,
                           wait_at_most: Duration | None = None, reach: Reach | None = None, type: Any = None,
                           refresh: Refresh = None, source_lag: Duration | None = None,
                           verify_share: Share | None = None) -> Any:
        """`get_or_load` for asyncio.

        `load` runs as a task of its own, which outlives a cancelled caller. If `refresh` is "caller", also by
        default, `load` is cancelled with its caller instead, and a waiting caller runs its own.
        """
        options = entry_options(ttl, tags, refresh_after, stale_if_error, empty_ttl, wait_at_most, reach,
                                source_lag, verify_share)
        return await _task_loads.get_or_load(self, key, functools.partial(load, key), options,
                                             self._terms(type, refresh))

    def get_or_load_many(self, keys: Iterable[K], load: Callable[[list[K]], Mapping[K, Any]],
                         ttl: Duration | None = None, *, tags: Tags = (),
                         refresh_after: Duration | None = None, stale_if_error: Duration | None = None,
                         empty_ttl: Duration | None = None, reach: Reach | None = None,
                         type: Any = None, source_lag: Duration | None = None,
                         verify_share: Share | None = None) -> dict[K, Any]:
        """Like `get_or_load`, with one call `load(missed keys)` for up to 1,024 misses.

        `load` returns a mapping. The keys that it leaves out are missing from the result, too, and with
        `empty_ttl` so are those that it maps to None. Other nodes may load the same keys meanwhile, and a
        refresh runs in the call that finds it due.
        """
        options = entry_options(ttl, tags, refresh_after, stale_if_error, empty_ttl, None, reach, source_lag,
                                verify_share)
        return _batches.get_or_load_many(self, as_keys(keys), load, options, self._terms(type, "caller"))

    @overload
    def cached(self, function: Method[P, R], /) -> CachedMethod[P, R]: ...  # type: ignore

    @overload
    def cached(self, function: ClassMethod[P, R], /) -> CachedClassMethod[P, R]: ...  # type: ignore

    @overload
    def cached(self, function: Callable[P, R], /) -> CachedFunction[P, R]: ...

    @overload
    def cached(self, /, *, ttl: Duration | None = None, key: KeyRule = None, tags: TagRule = (),
               refresh_after: Duration | None = None, stale_if_error: Duration | None = None,
               empty_ttl: Duration | None = None, wait_at_most: Duration | None = None,
               reach: Reach | None = None, type: Any = None, refresh: Refresh = None,
               ignore: str | Iterable[str] = (), version: int | str | None = None,
               condition: Callable[[Any], object] | None = None, copy: bool = True,
               source_lag: Duration | None = None, verify_share: Share | None = None) -> Decorator: ...

    def cached(self, function: Any = None, /, *, ttl: Duration | None = None, key: KeyRule = None,
               tags: TagRule = (), refresh_after: Duration | None = None,
               stale_if_error: Duration | None = None, empty_ttl: Duration | None = None,
               wait_at_most: Duration | None = None, reach: Reach | None = None, type: Any = None,
               refresh: Refresh = None, ignore: str | Iterable[str] = (), version: int | str | None = None,
               condition: Callable[[Any], object] | None = None, copy: bool = True,
               source_lag: Duration | None = None, verify_share: Share | None = None) -> Any:
        """Decorates a function, method or coroutine function, so that its calls go through `get_or_load`.

        `key` and `tags` are templates over the parameters, such as "user:{user_id}", or functions that take
        the same arguments. Without `key`, the key consists of the function's full name, its arguments, the
        attributes of `self` and the captured variables. A call raises TypeError if one of these has no key.
        CachedFunction lists the methods of the result. The other options are those of `get_or_load`.

        Args:
            ignore: Parameters, attributes of `self` and captured variables on which no result depends.
            version: A part of the key. Change it when the meaning of the results changes.
            condition: A result for which this function returns False is returned, and not stored.
            copy: With False, hits return one shared object, as with functools.lru_cache. Never change it.
            type: Replaces the return annotation, by which results are rebuilt.
            refresh: "background" or "caller". By default, a refresh runs in the background only if all
                arguments are immutable, and the key has no captured variable and is not made by a function.
        """
        choices = _cached.Choices(
            entry_options(ttl, (), refresh_after, stale_if_error, empty_ttl, wait_at_most, reach, source_lag,
                          verify_share),
            key, tags, ignore if isinstance(ignore, str) else tuple(ignore or ()), version, condition, type,
            refresh, copy)
        decorator = functools.partial(_cached.decorate, self, choices)
        return decorator if function is None else decorator(function)
