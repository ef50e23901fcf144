"""Records which loaders run and what they wait for, to refuse a wait that would never end.

The context managers are classes, because those of contextlib assign to the exceptions that pass through them,
which a frozen exception forbids.
"""
import contextlib
import contextvars
import threading

from ._replica import Replica

Name = tuple[Replica, bytes]

# The loaders inside which the current code runs.
_enclosing: contextvars.ContextVar[tuple["Loading", ...]] = contextvars.ContextVar("geolru", default=())


class Loading:
    """Records in `Process.loads` that this thread loads these keys.

    `is_awaited` tells whether the enclosing loaders wait for that.
    """

    def __init__(self, replica: Replica, keys: list[bytes], is_awaited: bool) -> None:
        self.thread = threading.get_ident()
        self.waits_for: list[Name] = []
        self._loads = replica.process.loads
        self._names = [(replica, key) for key in keys]
        self._is_awaited = is_awaited

    def __enter__(self) -> None:
        self._loads.update((name, self) for name in self._names)
        self._token = _enclosing.set((*_enclosing.get(), self) if self._is_awaited else (self,))

    def __exit__(self, *exception: object) -> None:
        for name in self._names:
            if self._loads.get(name) is self:
                self._loads.pop(name, None)
        with contextlib.suppress(ValueError):  # A coroutine that is collected has left its context.
            _enclosing.reset(self._token)


class Waiting:
    """Records that the enclosing loaders wait for a key. Raises if that would never end."""

    def __init__(self, name: Name, is_limited: bool) -> None:
        self._name = name
        self._loaders = () if is_limited else _enclosing.get()

    def __enter__(self) -> None:
        for loader in self._loaders:
            loader.waits_for.append(self._name)
        if self._loaders and self._is_circular():
            self.__exit__()
            key = self._name[1].decode(errors="backslashreplace")
            raise RuntimeError(f"geolru: the loader of {key!r} loads its own key again, directly or through "
                               "other loaders, and would wait for ever; let it read its source")

    def __exit__(self, *exception: object) -> None:
        for loader in self._loaders:
            loader.waits_for.remove(self._name)

    def _is_circular(self) -> bool:
        names, seen = [self._name], set()
        while names:
            loader = self._name[0].process.loads.get(names.pop())
            if loader in self._loaders:
                return True
            if loader and loader not in seen:
                seen.add(loader)
                names += loader.waits_for
        return False
