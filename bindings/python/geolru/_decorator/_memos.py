"""Remembers the text of a method's `self`, since writing it takes several times as long as a hit."""
import enum
import functools
import types
import weakref
from collections.abc import Callable
from typing import Any, TypeVar

from .. import _core, _objects

T = TypeVar("T")

ByObject = dict[int, tuple[T, object]]
"""Maps the address of a living object to a value, and to the weak reference that removes the item."""

_UNWATCHED_MAX = 1024


def keep(table: ByObject[T], owner: object, value: T) -> None:
    """Does nothing if the owner cannot have weak references."""
    if type(owner).__weakrefoffset__:
        table[id(owner)] = value, weakref.ref(owner, functools.partial(table.pop, id(owner)))


def is_constant(value: Any) -> bool:
    """Returns True if the text of the value can never change."""
    kind = type(value)
    if kind in _objects.PLAIN or issubclass(kind, (type, types.ModuleType)):
        return True
    if hasattr(kind, "__cache_key__"):
        return False
    if issubclass(kind, enum.Enum):
        return is_constant(value.value)
    if _objects.is_frozen(kind):
        fields = _objects.fields_of(value) or {}
        return all(map(is_constant, fields.values())) and not _objects.attributes_of(value)
    if issubclass(kind, (tuple, frozenset)):
        return not kind.__dictoffset__ and all(map(is_constant, value))
    return issubclass(kind, _objects.SHOWN_AS_TEXT) and _objects.is_library(kind)


class _Memo:
    def __init__(self, text: str, receiver: Any, state: dict[str, Any], inputs: dict[str, Any]) -> None:
        self.text = text
        self.kind = kind = type(receiver)
        has_slots = any(vars(base).get("__slots__") for base in kind.__mro__) or not kind.__dictoffset__
        self.state_of: Any = _objects.state_of if has_slots else vars
        # The attributes that are no inputs may refer to the receiver, which their values would keep alive.
        self.expected = tuple(part for name, each in state.items() for part in (
            (name, each, None) if name in inputs else (name, _core.MISSING, type(each))))


class Memos:
    """Reuses a text only while every attribute in it is the identical constant. Thread-safe.

    `write(receiver)` makes any other text, and may offer it to `remember`.
    """

    def __init__(self, write: Callable[[Any], str]) -> None:
        self._write = write
        self._memos: ByObject[_Memo] = {}

    def text(self, receiver: Any) -> str:
        if (found := self._memos.get(id(receiver))) is None:
            return self._write(receiver)
        memo = found[0]
        if type(receiver) is memo.kind and _core.has_attributes(memo.state_of(receiver), memo.expected):
            return memo.text
        return self._write(receiver)

    def remember(self, text: str, receiver: Any, state: dict[str, Any], inputs: dict[str, Any]) -> None:
        """`state` has all attributes of the receiver, and `inputs` those from which the text was made."""
        for name, value in inputs.items():
            if name not in state or state[name] is not value or not is_constant(value):
                return
        memo = _Memo(text, receiver, state, inputs)
        if type(receiver).__weakrefoffset__:
            keep(self._memos, receiver, memo)
            return
        # Such a memo outlives its object. It is right for any later object that passes its checks.
        if len(self._memos) >= _UNWATCHED_MAX:
            self._memos.clear()
        self._memos[id(receiver)] = memo, None
