"""Takes loads back from event loops that no longer run them.

A load blocks all other loads and refreshes of its key, and an event loop gives no notice when it stops or
closes. The courier that hands a load to a loop therefore polls that loop until the load has ended.
"""
import asyncio
import dataclasses
import time
from typing import Protocol

_POLL_SECONDS = 0.05


class Handed(Protocol):
    def is_in_the_way(self, stopped_for: float) -> bool:
        """Returns True if the load is to be taken from a loop that has not run for this many seconds."""

    def take_back(self) -> None:
        """Abandons the load, so that another caller loads. Any thread may call it."""


@dataclasses.dataclass
class _Loop:
    seen_running: float
    loads: set[Handed] = dataclasses.field(default_factory=set)
    is_busy: bool = True  # The loop has had a load since the last poll.
    has_ended_load: bool = False
    is_leaving: bool = False  # The courier is about to forget the loop.


class Handovers:
    """The loads that each event loop has been asked to run. This also keeps their tasks alive.

    Only the courier calls `add` and `poll`, and only these two add and remove loops, so no lock is needed.
    """

    def __init__(self) -> None:
        self._loops: dict[asyncio.AbstractEventLoop, _Loop] = {}
        self._next_poll = 0.0

    def add(self, loop: asyncio.AbstractEventLoop, load: Handed) -> None:
        if loop not in self._loops:
            self._loops[loop] = _Loop(time.monotonic())
        self._loops[loop].loads.add(load)

    def try_add(self, loop: asyncio.AbstractEventLoop, load: Handed) -> bool:
        """Is called by the loop's own thread. Returns False unless the courier already polls this loop."""
        # The loop's first loads may still be on their way, and later ones should not overtake them.
        if not (held := self._loops.get(loop)) or not held.has_ended_load:
            return False
        held.is_busy = True
        # `poll` sets its flag before it looks at the loads, so one of the two threads sees the other.
        held.loads.add(load)
        if held.is_leaving:
            held.loads.discard(load)
            return False
        return True

    def remove(self, loop: asyncio.AbstractEventLoop, load: Handed) -> None:
        if held := self._loops.get(loop):
            held.has_ended_load = True
            held.loads.discard(load)

    def take_from_closed_loops(self) -> None:
        for loop, held in self._loops.copy().items():
            if loop.is_closed():
                for load in held.loads.copy():
                    load.take_back()

    def poll(self) -> float | None:
        """Returns the seconds until the next poll, or None if no loop has had a load of late."""
        now = time.monotonic()
        if self._loops and now >= self._next_poll:
            self._next_poll = now + _POLL_SECONDS
            self.take_from_closed_loops()
            for loop, held in self._loops.copy().items():
                held.is_leaving, held.is_busy = not held.is_busy, False
                if held.is_leaving and not held.loads:
                    del self._loops[loop]
                    continue
                held.is_leaving = False
                if loop.is_running() or not held.loads:
                    held.seen_running = now
                else:
                    for load in held.loads.copy():
                        if load.is_in_the_way(now - held.seen_running):
                            load.take_back()
        return self._next_poll - now if self._loops else None
