"""The member that gunicorn's master runs for its workers."""
import atexit
import hashlib
import os
import select
import signal
import subprocess
import sys
import time
from typing import Any

from . import _base, _core, _markers, _process
from ._options import variable

REPLACED = signal.SIGRTMIN
"""Stops a member like SIGTERM, but without a snapshot, whose return the successor would have to await."""

_RESTART_SECONDS_MAX = 30
_STARTING_SECONDS_MAX = 30
_SUCCESSION_SECONDS_MAX = 300
_STOPPING_SECONDS_MAX = 60
_POLL_SECONDS = 0.05
_SECRETS = {"GEOLRU_SECRET", "GEOLRU_SECRETS", "GEOLRU_SECRET_FILE"}


def _read_environment() -> _core.Options:
    """The member and the workers log the warnings."""
    options = _core.options()
    options.merge(None, True, ())
    return options


def is_wanted() -> bool:
    may_follow = variable("url") or variable("follow")
    return bool(variable("listen") and may_follow and _read_environment().summary()["follow"])


def _variables() -> dict[str, str]:
    return {name: value for name, value in os.environ.items() if name.startswith("GEOLRU_") and value}


def _runs(master: int) -> bool:
    """During an upgrade, the other master is this one's child or its parent."""
    try:
        return os.waitpid(master, os.WNOHANG)[0] == 0
    except ChildProcessError:
        return master == os.getppid()


class _Run:
    """`python -m geolru`, with the environment of the moment at which this object was made."""

    def __init__(self, config: Any) -> None:
        self.variables = _variables()
        self.options = _read_environment()
        self._environment = {**os.environ, "PYTHONPATH": os.pathsep.join(map(str, sys.path))}
        self._config = config

    def start(self, *flags: str) -> None:
        self.started_at, self._reports = time.monotonic(), b""
        reader, writer = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        self.pipe = open(reader, "rb", buffering=0)
        command = [sys.executable, "-m", "geolru", *flags, f"--user={self._config.uid}",
                   f"--group={self._config.gid}", *["--initgroups"] * self._config.initgroups,
                   f"--report={writer}", f"--parent={os.getpid()}"]
        try:
            # In a session of its own, the member does not get a terminal's Ctrl-C, and outlasts the workers.
            self.process = subprocess.Popen(command, env=self._environment, start_new_session=True,
                                            pass_fds=[writer], umask=self._config.umask)
        finally:
            os.close(writer)

    def reports(self) -> list[str]:
        """Returns the lines so far: "started" and then "alone" or "warm", or else the reason of a failure."""
        self._reports += self.pipe.read() or b""
        return self._reports.decode(errors="replace").splitlines()

    def wait(self) -> None:
        try:
            self.process.wait(_STOPPING_SECONDS_MAX)
        except subprocess.TimeoutExpired:
            _process.logger.warning("The member is killed after %d s without stopping", _STOPPING_SECONDS_MAX)
            self.process.kill()


class MemberProcess:
    """Keeps one member running until the master exits. There are two while a successor warms up."""

    def __init__(self, server: Any) -> None:
        self._server = server
        self._master = os.getpid()
        self._backoff = 1
        self._variables = _variables()
        self._successor: _Run | None = None
        self._retired: list[_Run] = []
        self._announced: set[str] = set()
        self._member = _Run(server.cfg)
        self._member.start(*[] if server.master_pid else ["--check-port"])
        atexit.register(self._stop)

    def wait_for_start(self) -> str:
        """Returns the reason if the member has failed to start."""
        if not select.select([self._member.pipe], [], [], _STARTING_SECONDS_MAX)[0]:
            return ""
        reports = self._member.reports()
        return "" if "started" in reports else " ".join(reports) or "it has ended; see its standard error"

    def keep_running(self) -> None:
        """Restarts a member that has ended, with exponential back-off if it ended early."""
        self._review_successor()
        self._announce()
        age = time.monotonic() - self._member.started_at
        if self._member.process.poll() is None or age < self._backoff:
            return
        self._backoff = 1 if age > 2 * _RESTART_SECONDS_MAX else min(2 * self._backoff, _RESTART_SECONDS_MAX)
        self._warn(f"the member (pid {self._member.process.pid}) has ended, and is started again")
        try:
            self._member.start()
        except OSError as error:
            self._warn(f"the member cannot be started: {error}")

    def check_follower(self, options: _core.Options) -> None:
        """Raises ValueError for a follower that could not link to this member."""
        if options.summary()["follow"] and (name := options.mismatch(self._member.options)):
            raise ValueError(f"geolru: a cache has another {name} than its member, which sees only the "
                             f"environment; set GEOLRU_{name.upper()} to the cache's value, and restart")

    def _warn(self, text: str) -> None:
        self._server.log.warning("geolru: %s", text)

    # -- A reload that changes the variables ---------------------------------------------------------------

    def is_changing(self) -> bool:
        return self._successor is not None

    def follow_environment(self) -> None:
        """Starts a successor if the secrets have changed. Undoes a change that would cut the workers off."""
        present, before = _variables(), self._member.variables
        if present == self._variables:
            return
        changed = sorted(name for name in {*present, *before} if present.get(name) != before.get(name))
        try:
            if not is_wanted():
                return
            run = _Run(self._server.cfg)
            self._check_successor(run.options)
            if _SECRETS.intersection(changed):
                run.start()
                self._successor = run
            elif changed:
                self._warn(f"the member keeps its {', '.join(changed)} until gunicorn restarts")
        except (ValueError, OSError) as error:
            self._warn(f"the member stays, and the workers keep its {', '.join(changed)}, because {error}")
            kept = {name: before.get(name, "") for name in changed}
            os.environ.update(kept)
            self._server.cfg.set("raw_env", [*self._server.cfg.raw_env, *map("=".join, kept.items())])
        self._variables = _variables()

    def _check_successor(self, new: _core.Options) -> None:
        old = self._member.options
        if name := new.mismatch(old) or (not new.summary()["has_secrets"] and old.mismatch(new)):
            raise ValueError(f"it would refuse a node with the new {name}. Rotate a secret in three reloads, "
                             "and restart gunicorn for other changes")
        for cache in list(_base.caches.values()):
            if not cache._url and cache._options.summary()["follow"] and (
                    name := cache._options.mismatch(new)):
                raise ValueError(f"the preloaded application keeps its {name} until gunicorn restarts")

    def _review_successor(self) -> None:
        if not (successor := self._successor):
            return
        reports = successor.reports()
        if "warm" in reports:
            self._server.log.info("geolru: a member with the new secrets has taken over")
            self._member, successor = successor, self._member
        elif ("alone" in reports or successor.process.poll() is not None
              or time.monotonic() > successor.started_at + _SUCCESSION_SECONDS_MAX):
            self._warn("the member keeps its secrets, because its successor has not linked to it and warmed "
                       "up; see the successor's log, and reload again")
            self._variables = {}
        else:
            return
        self._retire(successor)

    def _retire(self, run: _Run) -> None:
        run.process.send_signal(REPLACED)
        self._successor = None
        self._retired = [each for each in (*self._retired, run) if each.process.poll() is None]

    # -- An upgrade, during which two masters run ----------------------------------------------------------

    def _heir_marker(self, master: int) -> str:
        directory = self._member.options.summary()["snapshot_dir"]
        return f"heir-{master}-{hashlib.sha256(directory and os.path.abspath(directory)).hexdigest()[:16]}"

    def _announce(self) -> None:
        """Tells the other master that this member has settled, and that it can take the other's place."""
        for report in {"alone", "warm"}.intersection(self._member.reports()) - self._announced:
            self._announced.add(report)
            if report == "warm":
                _markers.claim(self._heir_marker(self._master))
            _markers.claim(f"settled-{self._master}")

    def _is_replaced(self) -> bool:
        """Waits for a newer master's member. If both masters stop, the second waits for the first."""
        newer, other = self._server.reexec_pid, self._server.reexec_pid or self._server.master_pid
        if not other:
            return False
        is_first = _markers.claim(f"leaving-{newer or self._master}")
        deadline = time.monotonic() + _STARTING_SECONDS_MAX
        while _runs(other) and time.monotonic() < deadline:
            if is_first and (not newer or _markers.is_claimed(f"settled-{other}")):
                return _markers.is_claimed(self._heir_marker(other))
            self._announce()
            time.sleep(_POLL_SECONDS)
        return False

    def _stop(self) -> None:
        if os.getpid() != self._master:  # Workers inherit the hook.
            return
        _process.current().close_all()
        if self._successor:
            self._retire(self._successor)
        for run in self._retired:
            run.wait()
        self._member.process.send_signal(REPLACED if self._is_replaced() else signal.SIGTERM)
        self._member.wait()
