"""The decorator Cache.cached."""
import functools
import inspect
import re
import string
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, Concatenate, ParamSpec, Protocol, TypeVar, overload

from . import _keys, _loads
from ._options import EntryOptions, Key, WriteToken, as_tags

if TYPE_CHECKING:
    from ._cache import Cache

P = ParamSpec("P")
Q = ParamSpec("Q")
R = TypeVar("R")
R_co = TypeVar("R_co", covariant=True)

KeyRule = str | Callable[..., Key] | None
TagRule = Key | Iterable[Key] | Callable[..., Key | Iterable[Key]]

_RECEIVERS = ("self", "cls")
_NO_OPTIONS = EntryOptions(None, None, None, None, None, ())


class CachedFunction(Protocol[P, R_co]):
    """What Cache.cached returns. `__wrapped__` is the function without the cache."""

    __wrapped__: Callable[..., Any]

    def __call__(self, *args: P.args, **kwargs: P.kwargs) -> R_co: ...

    def invalidate(self, *args: P.args, **kwargs: P.kwargs) -> WriteToken:
        """Erases the result for these arguments, on every node. Also for a coroutine, it is not awaited."""

    def cache_key(self, *args: P.args, **kwargs: P.kwargs) -> Key:
        """Returns the key of the result for these arguments."""

    @overload
    def __get__(self, instance: None, owner: type, /) -> "CachedFunction[P, R_co]": ...

    @overload
    def __get__(self: "CachedFunction[Concatenate[Any, Q], R]", instance: object, owner: type,
                /) -> "CachedFunction[Q, R]": ...


class _Formatter(string.Formatter):
    """Fills a template with text that is the same in every process."""

    def convert_field(self, value: Any, conversion: Any) -> Any:
        if isinstance(value, (set, frozenset)):
            value = sorted(value, key=repr)
        converted = super().convert_field(value, conversion)
        if " at 0x" in (text := str(converted)) and not _keys.is_known(value):
            raise TypeError(f"geolru: a template would contain {text!r}, but an address identifies no "
                            "object; name an attribute instead, as in {user.id}")
        return converted


class _Arguments:
    """Derives keys and tags from the arguments of a function's calls."""

    def __init__(self, function: Callable[..., Any], key: KeyRule, tags: TagRule) -> None:
        self._signature = inspect.signature(function)
        self._names = tuple(self._signature.parameters)
        self._are_positional = all(each.kind in (each.POSITIONAL_ONLY, each.POSITIONAL_OR_KEYWORD)
                                   for each in self._signature.parameters.values())
        self.is_method = bool(self._names) and self._names[0] in _RECEIVERS
        if not (key is None or isinstance(key, str) or callable(key)):
            raise TypeError(f"geolru: key is {key!r}; pass a template or a function, as in key='user:{{id}}'")
        self._key = key
        self._tags_of = tags if callable(tags) else None
        self._tags = () if callable(tags) else as_tags(tags)
        if key is None and getattr(function, "__name__", "<lambda>") == "<lambda>":
            raise TypeError("geolru: this function has no name to make keys from; pass key= to cached()")
        self._prefix = _keys.name_of(function) if key is None else ""
        for template in (key, *self._tags):
            if isinstance(template, str):
                self._check(template)

    def _check(self, template: str) -> None:
        if re.search(r"%[sd(]", template) and "{" not in template:
            raise ValueError(f"geolru: {template!r} would be the same for all arguments; name the parameters "
                             "in braces, as in 'user:{user_id}'")
        for _, field, _, _ in string.Formatter().parse(template):
            if field is not None and re.split(r"[.\[]", field)[0] not in self._names:
                raise ValueError(f"geolru: {{{field}}} in {template!r} is not a parameter of the function, "
                                 f"which has: {', '.join(self._names) or 'none'}")

    def _values(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[Any, ...]:
        """Returns a value for each parameter, so that f(1), f(x=1) and a default give the same key."""
        if self._are_positional and not kwargs and len(args) == len(self._names):
            return args
        bound = self._signature.bind(*args, **kwargs)
        bound.apply_defaults()
        return tuple(bound.arguments.values())

    def _filled(self, template: str, values: tuple[Any, ...]) -> str:
        named = dict(zip(self._names, values))
        text = template.format_map(named)
        # The formatter is slow, and changes only text that shows a set or an address.
        return _Formatter().vformat(template, (), named) if "{" in text or " at 0x" in text else text

    def key(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Key:
        if callable(self._key):
            return self._key(*args, **kwargs)
        values = self._values(args, kwargs)
        if self._key is not None:
            return self._filled(self._key, values)
        if self.is_method:
            text = ",".join([_keys.of_receiver(values[0]), *map(_keys.canonical, values[1:])])
        else:
            text = ",".join(map(_keys.canonical, values))
        return _keys.shortened(f"{self._prefix}({text})")

    def with_tags(self, options: EntryOptions | None, args: tuple[Any, ...],
                  kwargs: dict[str, Any]) -> EntryOptions | None:
        if self._tags_of:
            tags = as_tags(self._tags_of(*args, **kwargs))
        elif self._tags:
            values = self._values(args, kwargs)
            tags = tuple([self._filled(tag, values) if isinstance(tag, str) else tag for tag in self._tags])
        else:
            return options
        return (options or _NO_OPTIONS)._replace(tags=tags)


class _Method:
    """Binds `invalidate` and `cache_key` to the instance, too, which a function's attributes are not."""

    def __init__(self, wrapper: Any, is_class_method: bool) -> None:
        functools.update_wrapper(self, wrapper)
        self.__wrapped__ = wrapper.__wrapped__
        self._wrapper = wrapper
        self._is_class_method = is_class_method

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self._wrapper(*args, **kwargs)

    def __get__(self, instance: object, owner: type | None = None) -> Any:
        receiver = (owner or type(instance)) if self._is_class_method else instance
        return self._wrapper if receiver is None else _Bound(self._wrapper, receiver)


class _Bound(functools.partial[Any]):
    """A method with its receiver. As a partial, it is a coroutine function if the method is one."""

    def invalidate(self, /, *args: Any, **kwargs: Any) -> Any:
        return getattr(self.func, "invalidate")(*self.args, *args, **kwargs)

    def cache_key(self, /, *args: Any, **kwargs: Any) -> Any:
        return getattr(self.func, "cache_key")(*self.args, *args, **kwargs)

    def __getattr__(self, name: str) -> Any:
        if name == "__wrapped__":
            return functools.partial(getattr(self.func, name), *self.args)
        if name in ("__name__", "__qualname__"):
            return getattr(self.func, name)
        raise AttributeError(name)


def decorate(cache: "Cache", target: Any, key: KeyRule, tags: TagRule, options: EntryOptions | None) -> Any:
    function = target.__func__ if isinstance(target, (classmethod, staticmethod)) else target
    if not callable(function):
        raise TypeError(f"geolru: cached() got {target!r} instead of a function; name the options, as in "
                        "cached(ttl=60)")
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError("geolru: a generator cannot be cached; return a list instead")
    if key is None and inspect.ismethod(function):
        return _Bound(decorate(cache, function.__func__, key, tags, options), function.__self__)
    arguments = _Arguments(function, key, tags)

    def call(*args: Any, **kwargs: Any) -> Any:
        return _loads.get_or_load(cache._own(), arguments.key(args, kwargs),
                                  functools.partial(function, *args, **kwargs),
                                  arguments.with_tags(options, args, kwargs))

    async def acall(*args: Any, **kwargs: Any) -> Any:
        return await _loads.aget_or_load(cache._own(), arguments.key(args, kwargs),
                                         functools.partial(function, *args, **kwargs),
                                         arguments.with_tags(options, args, kwargs))

    is_async = any(map(inspect.iscoroutinefunction, (function, type(function).__call__)))
    wrapper: Any = functools.wraps(function)(acall if is_async else call)
    wrapper.cache_key = lambda *args, **kwargs: arguments.key(args, kwargs)
    wrapper.invalidate = lambda *args, **kwargs: cache.erase(arguments.key(args, kwargs))
    if isinstance(target, staticmethod):
        return staticmethod(wrapper)
    is_class_method = isinstance(target, classmethod)
    return _Method(wrapper, is_class_method) if arguments.is_method or is_class_method else wrapper
