"""Writes the `self` of a cached method for its key. Unlike an argument, it may be an object of any class.

An ordinary object is known by its class and its attributes, as they are at each call.
"""
import collections.abc
import dataclasses
from typing import Any

from .. import _objects
from . import _computed, _keys, _memos
from ._canonical import name_of, shortened
from ._keys import NoKey


def _may_identify(value: Any) -> bool:
    """A lazy object that has loaded nothing yet has only flags and empty containers."""
    if isinstance(value, (list, dict, set, tuple, collections.deque)):
        return bool(value)
    return value is not None and not isinstance(value, bool)


class ReceiverWriter:
    """`text(receiver)` leaves out the attributes that `ignore` names, and raises TypeError without a key.

    `is_parameter(name)` returns True if that name in `ignore` means a parameter, and so no attribute.
    """

    def __init__(self, ignore: frozenset[str], is_parameter: collections.abc.Callable[[str], bool]) -> None:
        self._ignored = frozenset(name.removeprefix("self.") for name in ignore
                                  if name.startswith("self.") or not is_parameter(name))
        self._is_parameter = is_parameter
        self._memos = _memos.Memos(self._write)
        self.text = self._memos.text

    def _write(self, receiver: Any) -> str:
        try:
            if text := _keys.identity_of(receiver):
                return text
            if _keys.has_content(receiver.__class__) and (text := self._by_content(receiver)):
                return text
            return self._by_attributes(receiver)
        except (NoKey, RecursionError) as error:
            raise _keys.refusal(error, "self", is_parameter=self._is_parameter) from None

    def _kept(self, attributes: dict[str, Any]) -> dict[str, Any]:
        return {name: each for name, each in attributes.items() if name not in self._ignored}

    def _by_content(self, receiver: Any) -> str | None:
        """Writes a receiver that could be an argument. Returns None if its attributes must stand for it."""
        state, fields = _objects.state_of(receiver), self._kept(_keys.compared_fields(receiver))
        if any(map(_objects.is_infrastructure, fields.values())):
            return None
        try:
            content = _keys.content_of(receiver, self._ignored)
        except NoKey:
            if _objects.has_native_state(receiver.__class__):
                raise
            return None
        own = self._kept(_keys.own_attributes(receiver))
        text = content + _keys.of_additions(receiver, own)
        if dataclasses.is_dataclass(receiver) and not isinstance(receiver, collections.abc.Collection):
            self._remember(text, receiver, state, fields | own)
        return text

    def _by_attributes(self, receiver: Any) -> str:
        kind: Any = type(receiver)
        state = _objects.state_of(receiver)
        if _objects.has_native_state(kind):
            raise NoKey(f"a {kind.__name__}, whose attributes do not show its state")
        attributes = self._kept(state)
        for name in ("_sa_instance_state", *_computed.by_cached_properties(receiver, state)):
            attributes.pop(name, None)
        parts = _keys.of_attributes(receiver, attributes)
        if hasattr(kind, "__getattr__") and self._ignored.isdisjoint(state):
            is_complete = parts and len(parts) == len(attributes)
            if not is_complete and not any(_may_identify(attributes[name]) for name in parts):
                raise NoKey(f"a {kind.__name__} that gets its attributes from __getattr__")
        text = shortened(f"{name_of(kind)}<{','.join(parts.values())}>")
        self._remember(text, receiver, state, attributes)
        return text

    def _remember(self, text: str, receiver: Any, state: dict[str, Any], attributes: dict[str, Any]) -> None:
        # A proxy can change its target, and a row gets its primary key when it is flushed.
        if type(receiver) is receiver.__class__ and not _objects.is_row(receiver):
            inputs = {name: each for name, each in attributes.items() if not _objects.is_infrastructure(each)}
            self._memos.remember(text, receiver, state, inputs)
