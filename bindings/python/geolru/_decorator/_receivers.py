"""Remembers the `self` of cached methods as it was at its first cached call, and notices later changes.

A change during a cached method of the object, such as that of a counter, counts as the method's own.
Looking for changes takes time for each attribute. So it is done on every miss, but only on the first hits and
on a thinning sample of the rest.
"""
import functools
import weakref
from collections.abc import Callable
from typing import Any

from .. import _objects

Report = Callable[[str], object]

_FIRST_CALLS_CHECKED = 8
_CALLS_PER_ATTRIBUTE_MAX = 64  # Bounds the gap between two checks, at a constant cost for each call.

known: dict[int, "Receiver"] = {}
_running: dict[object, int] = {}  # For each running cached method, the id of its receiver.


def state_of(receiver: Any) -> dict[str, Any]:
    state = object.__getstate__(receiver)  # type: ignore[attr-defined]
    return {**(state[0] or {}), **state[1]} if isinstance(state, tuple) else {**(state or {})}


class Receiver:
    """`text` consists of `parts`. Unless `is_whole`, it follows the text of the content, such as fields."""

    def __init__(self, text: str, parts: dict[str, str], is_whole: bool, left_out: list[str]) -> None:
        self.text, self._parts, self.is_whole, self.left_out = text, parts, is_whole, left_out
        self._calls = self._next_check = 0

    def remember(self, receiver: Any, parts_of: Callable[[Any, dict[str, Any]], dict[str, str]]) -> None:
        self._parts_of = parts_of
        self.accept(state_of(receiver))
        self._reference = weakref.ref(receiver, functools.partial(known.pop, id(receiver)))
        known[id(receiver)] = self

    def accept(self, state: dict[str, Any]) -> None:
        """Keeps addresses, since attributes may refer to the receiver. The pins guard against their reuse."""
        self._key_names = [name for name in self._parts if name in state]
        self._ids = ids = dict(zip(state, map(id, state.values())))
        self._pins = [weakref.ref(each, functools.partial(ids.pop, name)) if type(each).__weakrefoffset__
                      else each if issubclass(type(each), (*_objects.SCALARS, *_objects.SHOWN_AS_TEXT))
                      else None for name, each in state.items()]

    def note_call(self, receiver: Any) -> None:
        """Checks the first calls, and then doubles the gap between checks."""
        self._calls = calls = self._calls + 1
        if calls >= self._next_check:
            gap_max = _CALLS_PER_ATTRIBUTE_MAX * len(self._ids)
            self._next_check = calls + (1 if calls < _FIRST_CALLS_CHECKED else min(calls, gap_max))
            self.check(receiver)

    def check(self, receiver: Any) -> None:
        """Adds to `left_out` the changes that were made outside cached methods and would change the key."""
        ids, state, kind = self._ids, state_of(receiver), type(receiver)
        names = [name for name in state if ids.get(name) != id(state[name])]
        deleted = [name for name in self._key_names if name not in state]
        has_changed = names or deleted
        # If `_ids` has been replaced, a method has ended on another thread meanwhile.
        if not has_changed or self.left_out or id(receiver) in _running.values() or ids is not self._ids:
            return
        self.left_out += [f"that {kind.__name__}.{name} was deleted after the object's first cached call"
                          for name in deleted if not _objects.is_derived(kind, name)]
        own = state if self.is_whole else _objects.attributes_of(receiver)
        rebound = {name: own[name] for name in names if name in own and not _objects.is_derived(kind, name)}
        self.left_out += [f"that {kind.__name__}.{name} was set after the object's first cached call"
                          for name, part in self._parts_of(receiver, rebound).items()
                          if part != self._parts.get(name)]
        self.accept(state)


class _Run:
    def __init__(self, args: tuple[Any, ...], kwargs: dict[str, Any], on_left_out: Report | None) -> None:
        self._receiver = args[0] if args else kwargs.get("self")
        self._on_left_out = on_left_out

    def __enter__(self) -> None:
        if record := known.get(id(self._receiver)):
            record.check(self._receiver)
            if self._on_left_out:
                for description in record.left_out:
                    self._on_left_out(description)
        _running[self] = id(self._receiver)

    def __exit__(self, *exception: object) -> None:
        try:
            if record := known.get(id(self._receiver)):
                record.accept(state_of(self._receiver))
        finally:
            del _running[self]


def tracked(method: Callable[..., Any], is_async: bool, on_left_out: Report | None) -> Callable[..., Any]:
    """Returns a form of the method whose own changes to its receiver give no warning.

    It passes earlier changes to `on_left_out`, which is None if the receiver is no part of the method's key.
    """
    def run(*args: Any, **kwargs: Any) -> Any:
        with _Run(args, kwargs, on_left_out):
            return method(*args, **kwargs)

    async def arun(*args: Any, **kwargs: Any) -> Any:
        with _Run(args, kwargs, on_left_out):
            return await method(*args, **kwargs)

    return arun if is_async else run
