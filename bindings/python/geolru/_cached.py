"""The decorator Cache.cached."""
import functools
import inspect
import re
import string
import types
from collections.abc import Callable, Iterable
from typing import TYPE_CHECKING, Any, Concatenate, ParamSpec, Protocol, TypeVar, overload

from . import _keys, _loads
from ._core import MISSING, Call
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


def _fill(template: str, named: dict[str, Any]) -> str:
    text = template.format_map(named)
    # The formatter is slow, and changes only text that shows a set or an address.
    return _Formatter().vformat(template, (), named) if "{" in text or " at 0x" in text else text


class _Rules:
    """Makes functions that take the arguments of a cached function, and return the call's key or options.

    They are compiled with the function's parameters, as the methods of a dataclass are with its fields.
    Python then gives f(1), f(x=1) and a default the same values, many times faster than Signature.bind.
    """

    def __init__(self, function: Callable[..., Any]) -> None:
        self._function = function
        self._parameters = list(inspect.signature(function).parameters.values())
        self._names = [each.name for each in self._parameters]
        self.is_method = bool(self._names) and self._names[0] in _RECEIVERS

    def _compile(self, expression: str, **helpers: Any) -> Callable[..., Any]:
        """The names of the helpers must not be those of parameters, so they begin with `geolru_`."""
        bare = inspect.Signature([inspect.Parameter(each.name, each.kind) for each in self._parameters])
        rule: types.FunctionType = eval(f"lambda {str(bare)[1:-1]}: {expression}", helpers)
        optional = [each for each in self._parameters if each.default is not each.empty]
        rule.__defaults__ = tuple(each.default for each in optional if each.kind != each.KEYWORD_ONLY)
        rule.__kwdefaults__ = {each.name: each.default for each in optional if each.kind == each.KEYWORD_ONLY}
        rule.__qualname__ = getattr(self._function, "__qualname__", "function")  # TypeErrors show this.
        return rule

    def _filled(self, template: Key) -> str:
        """Returns the expression that fills a template."""
        if isinstance(template, bytes):
            return repr(bytes(template))
        if not isinstance(template, str):
            raise TypeError(f"geolru: the tag {template!r} is not str or bytes; convert it, as with str()")
        self._check(template)
        named = ", ".join(f"{name!r}: {name}" for name in self._names)
        literal, fields = str.__repr__(template), string.Formatter().parse(template)
        general = f"geolru_fill({literal}, {{{named}}})"
        if any(name not in (None, *self._names) or any(formats) for _, name, *formats in fields):
            return general
        # With bare parameters as its fields, the template is also an f-string, which is faster.
        return f"{general} if '{{' in (geolru_text := f{literal}) or ' at 0x' in geolru_text else geolru_text"

    def for_key(self, key: KeyRule) -> Callable[..., Key]:
        if isinstance(key, str):
            return self._compile(self._filled(key), geolru_fill=_fill)
        if callable(key):
            return key
        if key is not None:
            raise TypeError(f"geolru: key is {key!r}; pass a template or a function, as in key='user:{{id}}'")
        if getattr(self._function, "__name__", "<lambda>") == "<lambda>":
            raise TypeError("geolru: this function has no name to make keys from; pass key= to cached()")
        parts = [f"{{geolru_key({name})}}" for name in self._names]
        if self.is_method:
            parts[0] = f"{{geolru_receiver({self._names[0]})}}"
        return self._compile(f"geolru_shortened(f'{{geolru_name}}({','.join(parts)})')",
                             geolru_name=_keys.name_of(self._function), geolru_key=_keys.canonical,
                             geolru_receiver=_keys.of_receiver, geolru_shortened=_keys.shortened)

    def for_options(self, options: EntryOptions | None, tags: TagRule) -> Callable[..., EntryOptions] | None:
        """Returns None if there are no tags, so that all calls have the same options."""
        with_tags = functools.partial(EntryOptions, *(options or _NO_OPTIONS)[:-1])
        if callable(tags):
            tags_of = tags
            return lambda *args, **kwargs: with_tags(as_tags(tags_of(*args, **kwargs)))
        filled = "".join(f"{self._filled(tag)}, " for tag in as_tags(tags))
        if not filled:
            return None
        return self._compile(f"geolru_with_tags(({filled}))", geolru_with_tags=with_tags, geolru_fill=_fill)

    def _check(self, template: str) -> None:
        if re.search(r"%[sd(]", template) and "{" not in template:
            raise ValueError(f"geolru: {template!r} would be the same for all arguments; name the parameters "
                             "in braces, as in 'user:{user_id}'")
        for _, field, _, _ in string.Formatter().parse(template):
            if field is not None and re.split(r"[.\[]", field)[0] not in self._names:
                raise ValueError(f"geolru: {{{field}}} in {template!r} is not a parameter of the function, "
                                 f"which has: {', '.join(self._names) or 'none'}")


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
    rules = _Rules(function)
    key_of, options_of = rules.for_key(key), rules.for_options(options, tags)

    def call(*args: Any, **kwargs: Any) -> Any:
        name = key_of(*args, **kwargs)
        chosen = options_of(*args, **kwargs) if options_of else options
        # These lines repeat `_loads.get_or_load`, so that a hit needs no further frame and no partial.
        if cache._own().is_joining:
            cache._own().join((name,))
        begun = cache._begin_load(name, chosen)
        if type(begun) is not Call and begun is not MISSING:
            return begun
        return _loads.complete(cache, name, functools.partial(function, *args, **kwargs), chosen, begun)

    async def acall(*args: Any, **kwargs: Any) -> Any:
        return await _loads.aget_or_load(cache, key_of(*args, **kwargs), lambda: function(*args, **kwargs),
                                         options_of(*args, **kwargs) if options_of else options)

    is_async = any(map(inspect.iscoroutinefunction, (function, type(function).__call__)))
    wrapper: Any = functools.wraps(function)(acall if is_async else call)
    wrapper.cache_key = key_of
    wrapper.invalidate = lambda *args, **kwargs: cache.erase(key_of(*args, **kwargs))
    if isinstance(target, staticmethod):
        return staticmethod(wrapper)
    is_class_method = isinstance(target, classmethod)
    return _Method(wrapper, is_class_method) if rules.is_method or is_class_method else wrapper
