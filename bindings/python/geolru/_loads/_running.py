"""The wait-for graph of a process's loads, which refuses a wait that would never end.

Each call is linked only to the innermost loader in whose context it runs. The link is *proven* if the call
runs on that loader's own stack. A task or thread that only inherited the context may never be awaited, so a
cycle through its link counts only once it has lasted for `PATIENCE_MS`.

A signal handler may raise at the start of any Python function. So the user of a record calls `enter` inside a
`try`, and clears `is_active` in the `finally` before it calls `leave`. Inactive records count for nothing.
"""
import asyncio
import contextvars
import threading
import weakref

from .._errors import shown
from .._replica import Replica

Name = tuple[Replica, bytes]

PATIENCE_MS = 10_000

_innermost: contextvars.ContextVar["Loading | None"] = contextvars.ContextVar("geolru", default=None)


class _Record:
    """A node of the graph. `is_awaited` is False if the enclosing loader cannot be waiting for it."""

    def __init__(self, replica: Replica, names: tuple[Name, ...], is_awaited: bool = True) -> None:
        self.names = names
        self.is_active = True
        self.needs: dict[_Record, bool] = {}  # What this record waits for, and whether that is proven.
        self.thread = threading.get_ident()
        self._process = replica.process
        loop = asyncio._get_running_loop()
        self._loop = weakref.ref(loop) if loop else None
        self._task = id(asyncio.current_task(loop)) if loop else None
        parent = _innermost.get() if is_awaited else None
        while parent and not parent.is_active:
            parent = parent._parent
        self._parent: Loading | None = parent

    def can_proceed(self) -> bool:
        """Returns False after the end, and while the caller's event loop is stopped."""
        return self.is_active and (not self._loop or (loop := self._loop()) is not None and loop.is_running())

    def _link(self, parent: "Loading") -> None:
        parent.needs[self] = parent.thread == self.thread and parent._task in (None, self._task)


class Loading(_Record):
    """Records in `Process.loads` that this thread or task loads these keys."""

    def enter(self) -> None:
        for name in self.names:
            self._process.loads[name] = self
        if self._parent:
            self._link(self._parent)
        _innermost.set(self)

    def leave(self) -> None:
        loads = self._process.loads
        for name in self.names:
            if loads.get(name) is self:
                loads.pop(name, None)
        self.names = ()  # A context that outlives the load must not keep the node open.
        if self._parent:
            self._parent.needs.pop(self, None)
        if _innermost.get() is self:  # A coroutine that is collected has left its context.
            _innermost.set(self._parent)


class Waiting(_Record):
    """Records that a caller waits for a key."""

    is_limited = False  # The call does not depend on the end of another caller's load.

    def enter(self) -> int | None:
        """Raises for a proven cycle. For an unproven one, returns the milliseconds until `check` is due."""
        self._process.waits.add(self)
        if self._parent:
            self._link(self._parent)
            if self._is_circular(needs_proof=False):
                self.check(needs_proof=True)
                return PATIENCE_MS
        return None

    def leave(self) -> None:
        self._process.waits.discard(self)
        if self._parent:
            self._parent.needs.pop(self, None)

    def check(self, needs_proof: bool = False) -> None:
        if self._is_circular(needs_proof):
            key = shown(self.names[0][1].decode(errors="backslashreplace"))
            advice = "" if needs_proof else ", or give a task that it never awaits an empty context"
            raise RuntimeError(f"geolru: the loader of {key!r} loads its own key again, directly or through "
                               f"other loaders, and would wait for ever; let it read its source{advice}")

    def _is_circular(self, needs_proof: bool) -> bool:
        records: list[_Record | None] = [self]
        seen: set[_Record] = set()
        while records:
            if (record := records.pop()) is self and seen:
                return True
            if record and record.is_active and record not in seen:
                seen.add(record)
                records += (each for each, is_proven in record.needs.copy().items()
                            if is_proven or not needs_proof)
                if isinstance(record, Waiting) and not record.is_limited:
                    records.append(self._process.loads.get(record.names[0]))
        return False


def is_waited_for(name: Name) -> bool:
    """Returns True if a caller that could load the key itself waits for it."""
    return any(name in each.names and each.can_proceed() for each in name[0].process.waits.copy())
