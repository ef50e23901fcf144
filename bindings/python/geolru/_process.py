"""The state of the package that belongs to one process: its threads, and what it closes at exit.

A forked child starts afresh. The extension module detects the fork, because uWSGI does not run the hooks of
os.register_at_fork.
"""
import atexit
import logging
import os
import selectors
import sys
import threading
import weakref
from collections.abc import Callable
from typing import Any, Protocol

from . import _core
from ._loads._handovers import Handovers

logger = logging.getLogger("geolru")

_LOG_LINES_MAX = 1000
_BACKGROUND_LOADS_MAX = 32


class Closable(Protocol):
    def close(self) -> None: ...


class Courier:
    """A daemon thread that makes the calls which the library's threads post to a mailbox.

    The thread also calls `poll` whenever it wakes, which returns the seconds for which it may sleep.
    """

    def __init__(self, name: str, capacity: int, poll: Callable[[], float | None] = lambda: None) -> None:
        self.mailbox = _core.mailbox(capacity)
        self._poll = poll
        self._thread = threading.Thread(target=self._run, name=name, daemon=True)
        self._starting = threading.Lock()
        self._delivering = threading.RLock()
        self._is_stopped = False

    def start(self) -> None:
        """Starts the thread, unless it runs or the interpreter is exiting."""
        if self._starting.acquire(blocking=False):
            try:
                self._thread.start()
            except RuntimeError:
                self._starting.release()

    def stop(self, timeout: float) -> None:
        """Drops the waiting calls, and waits for the running one unless that is the caller."""
        self._is_stopped = True
        self.mailbox.close()
        self.flush(timeout)

    def flush(self, timeout: float) -> None:
        """Makes the waiting calls on this thread, unless the courier stays busy for `timeout` seconds."""
        if self._delivering.acquire(timeout=timeout):
            try:
                self._deliver()
            finally:
                self._delivering.release()

    def _run(self) -> None:
        process = _core.process_local()
        with selectors.PollSelector() as selector:
            selector.register(self.mailbox.fileno(), selectors.EVENT_READ)
            while not self._is_stopped:
                selector.select(self._poll())
                if _core.process_local() is not process:
                    # Under gevent, a forked child inherits this thread, which cannot end there cleanly.
                    threading.Event().wait()
                with self._delivering:
                    self._deliver()

    def _deliver(self) -> None:
        for function, *arguments in self.mailbox.take() or ():
            if self._is_stopped:
                return
            try:
                function(*arguments)
            except Exception:
                logger.exception("A callback raised an exception")


class Process:
    def __init__(self) -> None:
        self.lock = threading.RLock()  # Held while a cache opens its node.
        self.lifespans: set[object] = set()  # A token for each running lifespan of `asgi`.
        self.lifespan_lock = threading.Lock()  # Held while a lifespan opens or closes the caches.
        self.log = Courier("geolru-log", _LOG_LINES_MAX)
        self.handovers = Handovers()
        # Each call that is under way posts two messages at most, so the callers bound this mailbox.
        self.calls = Courier("geolru-calls", sys.maxsize, self.handovers.poll)
        self.loads: dict[Any, Any] = {}  # The loaders that are running, for `_running`.
        self.waits: set[Any] = set()  # The calls that wait for a load, for `_running`.
        self._background = threading.BoundedSemaphore(_BACKGROUND_LOADS_MAX)
        self._open: weakref.WeakSet[Closable] = weakref.WeakSet()
        self._has_exit_hooks = False

    def close_at_exit(self, cache: Closable) -> None:
        """Closing delivers a node's last writes, and tells its peers that it has left."""
        self._open.add(cache)
        if self._has_exit_hooks:
            return
        self._has_exit_hooks = True
        # The workers of multiprocessing and Celery end with os._exit, which skips atexit.
        for package in ("multiprocessing", "billiard"):
            util = sys.modules.get(f"{package}.util")
            if util and sys.modules[package].current_process().name != "MainProcess":
                _finalize_with(util)
                # A worker that is still importing its modules is about to forget its finalizers.
                util.register_after_fork(util, _finalize_with)
        if signals := sys.modules.get("celery.signals"):
            signals.worker_process_shutdown.connect(_close_all, weak=False)

    def close_all(self) -> None:
        """Called when the process is about to end."""
        with self.lock:
            caches = list(self._open)
        for cache in caches:
            cache.close()
        # The courier may never run again, so the library writes later warnings to standard error itself.
        self.log.flush(timeout=1)
        self.log.stop(timeout=0)

    def run_in_background(self, work: Callable[[], object]) -> bool:
        """Runs `work` on a new daemon thread. Returns False if too many are running."""
        def run() -> None:
            try:
                work()
            finally:
                self._background.release()

        if not self._background.acquire(blocking=False):
            return False
        try:
            threading.Thread(target=run, name="geolru-load", daemon=True).start()
        except RuntimeError:
            self._background.release()
            return False
        return True


def _finalize_with(util: Any) -> None:
    util.Finalize(None, _close_all, exitpriority=-100)


def current() -> Process:
    local = _core.process_local()
    process: Process = local.get("process") or local.setdefault("process", Process())
    return process


def is_uwsgi_master() -> bool:
    """uWSGI's master may fork while it holds the GIL. A thread that wants the GIL would hang the child."""
    uwsgi: Any = sys.modules.get("uwsgi")
    # Mules and spoolers have the worker id 0, too. Without `--master`, the first process forks the others.
    return hasattr(uwsgi, "worker_id") and uwsgi.worker_id() == 0 and uwsgi.masterpid() in (0, os.getpid())


@atexit.register
def _close_all(**_: object) -> None:
    if process := _core.process_local().get("process"):
        process.close_all()
