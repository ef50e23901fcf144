"""Records which loaders run and what they wait for, to refuse a wait that would never end.

The context managers are classes, because those of contextlib assign to the exceptions that pass through them,
which a frozen exception forbids.
"""
import asyncio
import contextlib
import contextvars
import threading
import weakref

from .._replica import Replica

Name = tuple[Replica, bytes]

# The loaders inside which the current code runs.
_enclosing: contextvars.ContextVar[tuple["Loading", ...]] = contextvars.ContextVar("geolru", default=())


class _Caller:
    """The thread and the event loop, if any, in which this object was made."""

    def __init__(self) -> None:
        self.thread = threading.get_ident()
        loop = asyncio._get_running_loop()
        self._loop = weakref.ref(loop) if loop else None

    def can_proceed(self) -> bool:
        """Returns False while the caller's event loop is stopped."""
        return self._loop is None or (loop := self._loop()) is not None and loop.is_running()


class Loading(_Caller):
    """Records in `Process.loads` that this thread loads these keys.

    `is_awaited` tells whether the enclosing loaders wait for that.
    """

    def __init__(self, replica: Replica, keys: list[bytes], is_awaited: bool) -> None:
        super().__init__()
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


class Waiting(_Caller):
    """Records that this caller and the enclosing loaders wait for a key. Raises if that would never end."""

    def __init__(self, name: Name, is_limited: bool) -> None:
        super().__init__()
        self.name = name
        self._loaders = () if is_limited else _enclosing.get()

    def __enter__(self) -> None:
        self.name[0].process.waits.add(self)
        for loader in self._loaders:
            loader.waits_for.append(self.name)
        if self._loaders and self._is_circular():
            self.__exit__()
            key = self.name[1].decode(errors="backslashreplace")
            raise RuntimeError(f"geolru: the loader of {key!r} loads its own key again, directly or through "
                               "other loaders, and would wait for ever; let it read its source")

    def __exit__(self, *exception: object) -> None:
        self.name[0].process.waits.discard(self)
        for loader in self._loaders:
            loader.waits_for.remove(self.name)

    def _is_circular(self) -> bool:
        names, seen = [self.name], set()
        while names:
            loader = self.name[0].process.loads.get(names.pop())
            if loader in self._loaders:
                return True
            if loader and loader not in seen:
                seen.add(loader)
                names += loader.waits_for
        return False


def is_waited_for(name: Name) -> bool:
    """Returns True if a caller that could load the key itself waits for it."""
    return any(each.name == name and each.can_proceed() for each in name[0].process.waits.copy())
