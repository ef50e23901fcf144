"""Limits how long the calls for sessions wait while nobody answers, so that an outage stops no site."""
import time

from . import _core

_WAIT_SECONDS = 5


class Outage:
    """The time during which none of a node's fetches was answered. Threads share it without a lock."""

    def __init__(self, node: _core.Node) -> None:
        self._node = node
        self._began: float | None = None
        self._noted_at, self._links_opened = 0.0, 0

    def note_answer(self) -> None:
        self._began = None

    def note_silence(self, since: float) -> None:
        self._began = self._beginning() or since
        self._noted_at, self._links_opened = time.monotonic(), self._node.stats()["links_opened"]

    def _beginning(self) -> float | None:
        """An outage may also have ended while nobody read."""
        if self._began is None or self._node.stats()["links_opened"] != self._links_opened:
            return None
        is_forgotten = time.monotonic() > self._noted_at + _WAIT_SECONDS and self._node.wait_ready(0)
        return None if is_forgotten else self._began

    def timeout(self) -> int | None:
        """Returns the timeout for a checked fetch in milliseconds, or None if a plain fetch must do."""
        began = self._beginning()
        left = _WAIT_SECONDS - (time.monotonic() - began if began else 0)
        return round(left * 1000) if left > 0 else None
