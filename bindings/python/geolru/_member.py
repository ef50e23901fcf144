"""The member that the master of a pre-fork server runs for its workers."""
import atexit
import os
import subprocess
import sys
import time
from collections.abc import Callable

from . import _core, _process

_RESTART_SECONDS_MAX = 30
_STOPPING_SECONDS_MAX = 60


def is_wanted() -> bool:
    options = _core.options()
    options.set("follow", os.environ.get("GEOLRU_FOLLOW", "").strip() or "false")
    return bool(options.summary()["follow"] and os.environ.get("GEOLRU_LISTEN", "").strip())


class MemberProcess:
    """Runs `python -m geolru` with the present environment, until this process exits."""

    def __init__(self, warn: Callable[[str], object]) -> None:
        self._warn = warn
        self._master = os.getpid()
        self._environment = {**os.environ, "PYTHONPATH": os.pathsep.join(map(str, sys.path))}
        self._options = _core.options()
        self._options.read_environment()
        self._backoff = 1
        self._start()
        atexit.register(self._stop)

    def _start(self) -> None:
        self._started_at = time.monotonic()
        # In a session of its own, the member does not get a terminal's Ctrl-C, and so outlasts the workers.
        self._child = subprocess.Popen([sys.executable, "-m", "geolru", f"--parent={self._master}"],
                                       env=self._environment, start_new_session=True)

    def keep_running(self) -> None:
        """Restarts a member that has ended, with exponential back-off if it ended early."""
        age = time.monotonic() - self._started_at
        if self._child.poll() is None or age < self._backoff:
            return
        self._backoff = 1 if age > 2 * _RESTART_SECONDS_MAX else min(2 * self._backoff, _RESTART_SECONDS_MAX)
        self._warn(f"geolru: the member (pid {self._child.pid}) has ended, and is started again")
        try:
            self._start()
        except OSError as error:
            self._warn(f"geolru: the member cannot be started: {error}")

    def check_follower(self, options: _core.Options) -> None:
        """Raises ValueError for a follower that could not link to this member."""
        if options.summary()["follow"] and (name := options.mismatch(self._options)):
            raise ValueError(f"geolru: a cache has another {name} than its member, which sees only the "
                             f"environment; set GEOLRU_{name.upper()} to the cache's value, and restart")

    def _stop(self) -> None:
        if os.getpid() != self._master:  # Workers inherit the hook.
            return
        _process.current().close_all()
        self._child.terminate()
        try:
            self._child.wait(_STOPPING_SECONDS_MAX)
        except subprocess.TimeoutExpired:
            self._child.kill()
