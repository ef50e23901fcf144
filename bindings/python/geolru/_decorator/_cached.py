"""The decorator Cache.cached."""
import collections
import dataclasses
import functools
import inspect
from collections.abc import Callable
from typing import Any, NoReturn

from .. import _errors, _namespaces, _warnings
from .._base import Base
from .._core import MISSING, Call, call_of, close_call, reuse_call, reuse_key
from .._loads import _borrowing, _task_loads, _thread_loads
from .._loads._terms import Compute, Refresh, Terms, borrowing_rule
from .._methods import Bound, Method
from .._options import NO_OPTIONS, EntryOptions, Key
from . import _functions, _rules
from ._arguments import Completer
from ._namesakes import Claim
from ._results import Results
from ._rules import KeyRule, Rules, TagRule
from ._shelf import Shelf, ShelfCodec


@dataclasses.dataclass(frozen=True)
class Choices:
    """The arguments of Cache.cached."""

    options: EntryOptions | None
    key: KeyRule
    tags: TagRule
    ignore: str | tuple[str, ...]
    version: int | str | None
    condition: Callable[[Any], object] | None
    type: Any
    refresh: Refresh
    copy: bool


def _namespace_of(function: Any, key: KeyRule) -> str:
    """Functions without a name of their own are told apart by their template, or else by their line."""
    if key is None:
        return _namespaces.tag_of("function", _functions.name_of(function))
    name = getattr(function, "__qualname__", type(function).__qualname__)
    line = getattr(getattr(function, "__code__", None), "co_firstlineno", "") if "<" in name else ""
    module = str(getattr(function, "__module__", "")).replace("__mp_main__", "__main__")
    module = module.replace(__name__, "geolru._cached")  # Stored keys name our own wrappers so.
    return _namespaces.tag_of("function", f"{module}.{name} {key if isinstance(key, str) else line}")


class _Cached:
    """The parts of one cached function."""

    def __init__(self, cache: Base, choices: Choices, function: Callable[..., Any]) -> None:
        if choices.condition is not None and not callable(choices.condition):
            raise TypeError(f"geolru: condition is {choices.condition!r}; pass a function of the result")
        if inspect.iscoroutinefunction(choices.condition):
            raise TypeError("geolru: condition is a coroutine function and is never awaited; drop `async`")
        self._cache = cache
        self._choices = choices
        self._function = function
        self._is_async = any(map(inspect.iscoroutinefunction, (function, type(function).__call__)))
        self._owner: type | None = None
        self.rules = Rules(function, choices.key, choices.ignore)
        namespace = _namespace_of(function, choices.key)
        self._key_of = _rules.with_version(self.rules.for_key(), choices.version)
        if choices.key is None and not self._claim(namespace):
            self._key_of = self._refuse_namesake
        self._options_of = self.rules.for_options(choices.options, choices.tags)
        self._typed = cache._make_typed(self._result_type, function)
        on_unstorable = _warnings.Once(function, _warnings.ResultTypeWarning)
        if self._typed:
            self._typed.refusals = on_unstorable
        self._shelf = Shelf(cache, namespace)
        self._terms = Terms(
            self._typed, namespace,
            choices.condition, borrowing_rule(choices.refresh, self._borrows),
            needs_thread=choices.refresh is None and callable(choices.key), on_unstorable=on_unstorable)
        prefix = f"{_functions.name_of(function)}(" if choices.key is None else None
        if prefix:
            _errors.derived_prefixes.add(prefix)
        self._results = Results(
            cache, self._terms, Completer(self.rules.parameters, self.rules.unused(), self.rules.is_method),
            self._key_of, self._options_of or (lambda *_, **__: choices.options), prefix, self._shelf.drop)

    def _claim(self, name: str) -> bool:
        """Returns False if another callable of this cache derives the same keys."""
        own = Claim(self._function, self.rules.closure.omits_decorators)
        first: Claim = self._cache._callables.setdefault((name, self._choices.version), own)
        return first.admits(own)

    def _refuse_namesake(self, /, *args: Any, **kwargs: Any) -> NoReturn:
        raise TypeError(f"geolru: {_functions.name_of(self._function)} has no key of its own, because the "
                        "cache has another function of that name, such as an earlier definition or a second "
                        "wrapper; pass key= or version= to cached()")

    def _borrows(self, call: Compute) -> bool:
        """A captured variable may change after the call, and a late load would then not match its key."""
        has_captured = self.rules.reads_closure() and bool(self.rules.closure.text())
        return has_captured or _borrowing.function_borrows(call)

    def note_owner(self, owner: type) -> None:
        self._owner = owner
        if self._typed:
            self._typed.owner = owner

    def _result_type(self) -> Any:
        given = self._choices.type
        return _functions.result_type_of(self._function, self._owner) if given is None else given

    def _blocking(self) -> Any:
        cache, function, terms, namespace = self._cache, self._function, self._terms, self._terms.namespace
        key_of, options_of, options = self._key_of, self._options_of, self._choices.options
        decoder: Any = MISSING

        def call(*args: Any, **kwargs: Any) -> Any:
            nonlocal decoder
            key = key_of(*args, **kwargs)
            chosen = options_of(*args, **kwargs) if options_of else options
            if decoder is MISSING:
                decoder = terms.decoder  # The names in the annotation have their values only now.
            # These lines repeat `get_or_load`, so that a hit needs no further frame and no partial.
            if (replica := cache._for_read()).is_joining:
                replica.join((key,), chosen)
            begun = cache._begin_load(key, chosen, decoder, namespace, False)
            try:
                if type(begun) is not Call and begun is not MISSING:
                    return begun
                compute = functools.partial(function, *args, **kwargs)
                return _thread_loads.complete(cache, key, compute, chosen, terms, begun)
            except BaseException:
                close_call(begun)
                raise

        return call

    def _asynchronous(self) -> Any:
        cache, function, terms = self._cache, self._function, self._terms
        key_of, options_of, options = self._key_of, self._options_of, self._choices.options

        async def call(*args: Any, **kwargs: Any) -> Any:
            key = key_of(*args, **kwargs)
            chosen = options_of(*args, **kwargs) if options_of else options
            compute = functools.partial(function, *args, **kwargs)
            return await _task_loads.get_or_load(cache, key, compute, chosen, terms)

        return call

    def _load(self, key: Key, args: tuple[Any, ...], kwargs: dict[str, Any], terms: Terms) -> Any:
        """Calls `get_or_load` with other terms. For a coroutine function, the result must be awaited."""
        options = self._options_of(*args, **kwargs) if self._options_of else self._choices.options
        get_or_load: Any = _task_loads.get_or_load if self._is_async else _thread_loads.get_or_load
        compute = functools.partial(self._function, *args, **kwargs)
        return get_or_load(self._cache, key, compute, options, terms)

    def _refreshing(self) -> Any:
        def refresh(*args: Any, **kwargs: Any) -> Any:
            key = self._key_of(*args, **kwargs)
            self._results.erase_other_aliases(key, (args, kwargs))
            return self._load(key, args, kwargs, self._terms._replace(reloads=True))

        async def arefresh(*args: Any, **kwargs: Any) -> Any:
            await self._results.aerase_other_aliases(self._key_of(*args, **kwargs), (args, kwargs))
            key = self._key_of(*args, **kwargs)  # Another task may have changed an input meanwhile.
            return await self._load(key, args, kwargs, self._terms._replace(reloads=True))

        return arefresh if self._is_async else refresh

    def _sharing(self) -> Any:
        """Returns the wrapper for `copy=False`. With simple arguments, a hit makes no key."""
        cache, shelf, rows, unused = self._cache, self._shelf, self._shelf.rows, self.rules.unused_places()
        share = (self._choices.options or NO_OPTIONS).verify_share
        if cache._options.summary()["verifies"] if share is None else share:
            rows = collections.OrderedDict()  # The library must see each hit, to choose those that it checks.
        follows_arguments = self.rules.follows_arguments()
        codec, rest = self._typed or cache._codec, self._terms[1:]

        def load(key: Key, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
            own = ShelfCodec(shelf, key, codec, self._typed.verbatim if self._typed else ())
            return self._load(key, args, kwargs, tuple.__new__(Terms, (own,) + rest))

        def call(*args: Any, **kwargs: Any) -> Any:
            if (value := reuse_call(rows, args, kwargs, unused)) is not MISSING:
                return value
            key = self._key_of(*args, **kwargs)
            if (value := reuse_key(rows, key)) is MISSING:
                value = load(key, args, kwargs)
            if follows_arguments:
                shelf.alias(call_of(args, kwargs, unused), key)
            return value

        async def acall(*args: Any, **kwargs: Any) -> Any:
            if (value := reuse_call(rows, args, kwargs, unused)) is not MISSING:
                return value
            key = self._key_of(*args, **kwargs)
            if (value := reuse_key(rows, key)) is MISSING:
                value = await load(key, args, kwargs)
            if follows_arguments:
                shelf.alias(call_of(args, kwargs, unused), key)
            return value

        return acall if self._is_async else call

    def wrapper(self) -> Any:
        make = self._asynchronous if self._is_async else self._blocking
        wrapper: Any = functools.wraps(self._function)(make() if self._choices.copy else self._sharing())
        wrapper.refresh = self._refreshing()
        for name in ("ainvalidate", "ainvalidate_all", "cache_key", "invalidate", "invalidate_all", "set"):
            setattr(wrapper, name, getattr(self._results, name))
        return wrapper


def decorate(cache: Base, choices: Choices, target: Any) -> Any:
    function = target.__func__ if isinstance(target, (classmethod, staticmethod, Method)) else target
    if not callable(function):
        raise TypeError(f"geolru: cached() got {target!r} instead of a function; name the options, as in "
                        "cached(ttl=60)")
    if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError("geolru: a generator cannot be cached; return a list instead")
    if choices.key is None and inspect.ismethod(function):
        return Bound(_Cached(cache, choices, function.__func__).wrapper(), function.__self__)
    cached = _Cached(cache, choices, function)
    if isinstance(target, staticmethod):
        return staticmethod(cached.wrapper())
    is_class_method = isinstance(target, classmethod)
    if cached.rules.is_method or is_class_method:
        return Method(cached.wrapper(), is_class_method, cached.note_owner)
    return cached.wrapper()
