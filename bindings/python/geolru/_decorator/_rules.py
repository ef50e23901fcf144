"""Makes the key and the options of a cached function's call from its arguments."""
import functools
import inspect
import re
import string
import types
from collections.abc import Callable, Iterable
from typing import Any

from .._loads import _borrowing
from .._objects import PLAIN
from .._options import NO_OPTIONS, EntryOptions, Key, as_tags
from . import _canonical, _functions, _keys
from ._closure import Closure
from ._receivers import ReceiverWriter

KeyRule = str | Callable[..., Key] | None
TagRule = Key | Iterable[Key] | Callable[..., Key | Iterable[Key]]

_RECEIVERS = ("self", "cls")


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


def _without(names: frozenset[str], keywords: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in keywords.items() if name not in names}


def _fields_of(template: str) -> list[str]:
    """Returns the parameters that a template uses."""
    fields = [field for _, field, _, _ in string.Formatter().parse(template) if field is not None]
    return [re.split(r"[.\[]", field)[0] for field in fields]


def with_version(key_of: Callable[..., Key], version: object) -> Callable[..., Key]:
    def versioned(*args: Any, **kwargs: Any) -> Key:
        key = key_of(*args, **kwargs)
        return key + suffix.encode() if isinstance(key, bytes) else key + suffix

    if version is None:
        return key_of
    if not isinstance(version, (int, str)):
        raise TypeError(f"geolru: version is {version!r}; pass a number or a string")
    suffix = f"#v{version}"
    return versioned


class Rules:
    """Makes functions that take the arguments of a cached function, and return the call's key or options.

    They are compiled with the function's parameters, as the methods of a dataclass are with its fields.
    Python then gives f(1), f(x=1) and a default the same values, many times faster than Signature.bind.
    """

    def __init__(self, function: Callable[..., Any], key: KeyRule, ignore: str | Iterable[str]) -> None:
        self._function = function
        self._key = key
        self.parameters = list(_functions.signature_of(function).parameters.values())
        self._names = [each.name for each in self.parameters]
        self.is_method = bool(self._names) and self._names[0] in _RECEIVERS
        self._ignored = frozenset([ignore] if isinstance(ignore, str) else ignore or ())
        self._has_keywords = any(each.kind == each.VAR_KEYWORD for each in self.parameters)
        # The name of a parameter means only that parameter. "self.name" means only an attribute.
        names, has_keywords = self._names, self._has_keywords
        others = frozenset(name for name in self._ignored if isinstance(name, str) and name not in names)
        self._receivers = ReceiverWriter(others, lambda name: has_keywords or name in names)
        self.closure = Closure(function, others, self._receivers)
        self._check_ignored()

    def _check_ignored(self) -> None:
        key, known = self._key, [*self._names, *self.closure.names]
        may_be_any = self._has_keywords or self.is_method or "self" in known
        for name in self._ignored:
            if not isinstance(name, str) or name not in known and not may_be_any:
                raise ValueError(f"geolru: ignore names {name!r}, which is no parameter or captured variable "
                                 f"of the function; it has: {', '.join(known) or 'none'}")
            if isinstance(key, str) and name in _fields_of(key):
                raise ValueError(f"geolru: ignore names {name!r}, but the key {key!r} uses it; drop one")

    def unused(self) -> frozenset[str]:
        """Returns the parameters of which the key is known to make no use."""
        if isinstance(self._key, str):
            return frozenset(self._names).difference(_fields_of(self._key))
        return self._ignored

    def unused_places(self) -> frozenset[int | str]:
        """Returns the positions and keywords by which a call passes the unused parameters."""
        unused, places = self.unused(), set[int | str](self._ignored.difference(self._names))
        for position, each in enumerate(self.parameters):
            if each.name in unused and each.kind in (each.POSITIONAL_ONLY, each.POSITIONAL_OR_KEYWORD):
                places.add(position)
            if each.name in unused and each.kind in (each.POSITIONAL_OR_KEYWORD, each.KEYWORD_ONLY):
                places.add(each.name)
        return frozenset(places)

    def reads_closure(self) -> bool:
        return self._key is None and not self.closure.is_empty()

    def follows_arguments(self) -> bool:
        """Returns True if calls with the same immutable arguments always have the same key."""
        if callable(self._key) or self.reads_closure():
            return False
        unused = self.unused()
        return all(each.name in unused or _borrowing.is_immutable(each.default) for each in self.parameters)

    def _compile(self, expression: str, **helpers: Any) -> Callable[..., Any]:
        """The names of the helpers must not be those of parameters, so they begin with `geolru_`."""
        bare = inspect.Signature([inspect.Parameter(each.name, each.kind) for each in self.parameters])
        rule: types.FunctionType = eval(f"lambda {str(bare)[1:-1]}: {expression}", helpers)
        optional = [each for each in self.parameters if each.default is not each.empty]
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

    def for_key(self) -> Callable[..., Key]:
        if isinstance(self._key, str):
            return self._compile(self._filled(self._key), geolru_fill=_fill)
        if callable(self._key):
            return self._key
        if self._key is not None:
            raise TypeError(f"geolru: key is {self._key!r}; pass a template or a function, as in "
                            "key='user:{id}'")
        if getattr(self._function, "__name__", "<lambda>") == "<lambda>":
            raise TypeError("geolru: this function has no name to make keys from; pass key= to cached()")
        return self._default_key()

    def _default_key(self) -> Callable[..., Key]:
        def part(parameter: inspect.Parameter) -> str:
            name = parameter.name
            if self.is_method and parameter is self.parameters[0]:
                return f"{{geolru_receiver({name})}}"
            if self._ignored and parameter.kind == parameter.VAR_KEYWORD:
                return f'{{geolru_key(geolru_kept({name}), "{name}")}}'
            is_plain = f"geolru_type({name}) in geolru_plain"
            return f'{{geolru_ascii({name}) if {is_plain} else geolru_key({name}, "{name}")}}'

        parts = ",".join(part(each) for each in self.parameters if each.name not in self._ignored)
        captured = "{geolru_captured()}" if self.reads_closure() else ""
        text = f"f'{{geolru_name}}({parts}){captured}'"
        is_short = f"geolru_len(geolru_text := {text}) <= {_canonical.LENGTH_MAX}"
        return self._compile(f"geolru_text if {is_short} else geolru_shortened(geolru_text)",
                             geolru_name=_functions.name_of(self._function), geolru_len=len,
                             geolru_key=_keys.of_input, geolru_captured=self.closure.text,
                             geolru_receiver=self._receivers.text,
                             geolru_ascii=ascii, geolru_type=type, geolru_plain=PLAIN,
                             geolru_kept=functools.partial(_without, self._ignored),
                             geolru_shortened=_canonical.shortened)

    def for_options(self, options: EntryOptions | None, tags: TagRule) -> Callable[..., EntryOptions] | None:
        """Returns None if there are no tags, so that all calls have the same options."""
        with_tags = functools.partial(EntryOptions, *(options or NO_OPTIONS)[:-1])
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
        for field in _fields_of(template):
            if field not in self._names:
                raise ValueError(f"geolru: {{{field}}} in {template!r} is not a parameter of the function, "
                                 f"which has: {', '.join(self._names) or 'none'}")
