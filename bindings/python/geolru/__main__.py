"""Runs a lasting member for followers. The GEOLRU_ variables configure it, except FOLLOW and URL.

On SIGTERM or SIGINT, the member hands its keys to its neighbours and exits.
"""
import argparse
import contextlib
import errno
import logging
import os
import pwd
import resource
import signal
import socket
import sys
import time

from . import _snapshots
from ._cache import Cache
from ._member import REPLACED
from ._process import logger
from ._succession import Succession

_STOP_SIGNALS = {signal.SIGTERM, signal.SIGINT, REPLACED}
_DRAINING_SECONDS_MAX = 20
_POLL_SECONDS = 0.1


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m geolru", description=__doc__)
    parser.add_argument("--parent", type=int, metavar="PID", help="also stop when this parent has ended")
    # The flags that only gunicorn's master passes; see _member.py.
    for name in ("--user", "--group", "--report"):
        parser.add_argument(name, type=int, help=argparse.SUPPRESS)
    for name in ("--initgroups", "--check-port"):
        parser.add_argument(name, action="store_true", help=argparse.SUPPRESS)
    return parser.parse_args()


def _become(user: int, group: int, has_groups: bool) -> None:
    """The package is imported by now, so the user need not be able to read it."""
    if os.geteuid() == 0 != user and (directory := os.environ.get("GEOLRU_SNAPSHOT_DIR", "").strip()):
        try:
            _snapshots.give_to_user(directory, user, group)
        except OSError as error:
            logger.warning("snapshot_dir is not given to the user %d, as a link in its path or this error "
                           "prevents: %s", user, error)
    if has_groups:
        with contextlib.suppress(KeyError):
            os.initgroups(pwd.getpwuid(user).pw_name, group)
    os.setgid(group)
    os.setuid(user)


def _is_in_use(address: str) -> bool:
    host, _, port = address.strip().rpartition(":")
    try:
        family = socket.AF_INET6 if ":" in host else socket.AF_INET
        socket.create_server((host.strip("[]"), int(port)), family=family).close()
    except (OSError, ValueError, OverflowError) as error:  # The library reports a bad address.
        return getattr(error, "errno", None) == errno.EADDRINUSE
    return False


def _check_port(address: str) -> None:
    """A member shares a port that is in use, but its followers find it only through a node of its cluster."""
    if not _is_in_use(address):
        return
    probe = Cache.from_env(log=lambda *line: None)
    probe._options.set("follow", "true")
    probe._options.set("seeds", "")
    with probe:
        deadline = time.monotonic() + probe._own().connect_timeout
        while not probe.wait_ready(_POLL_SECONDS) and _is_in_use(address):
            problem = "".join(each.text for each in probe.health().problems[:1])
            if "it lacks the option" in problem or "it is joining" in problem:
                return
            if time.monotonic() >= deadline:
                raise OSError(f"geolru: cannot listen at {address}, which is in use, and no node of this "
                              f"cluster answers there: {problem}")


def _open(has_parent: bool) -> Cache:
    cache = Cache.from_env(codec="raw")
    cache._snapshots = _snapshots.Directories(prefers_newest=True)
    try:
        return cache.__enter__()
    except OSError as error:
        if not has_parent or "snapshot_dir" not in str(error) or "GEOLRU_SNAPSHOT_DIR" not in os.environ:
            raise
        logger.error("%s. The member runs without snapshots", error)
        del os.environ["GEOLRU_SNAPSHOT_DIR"]
        return _open(False)


def _has_neighbour(cache: Cache) -> bool:
    members = cache.members()
    regions = {member.region for member in members if member.self}
    return any(member.linked and not member.self and member.region in regions for member in members)


def _report(pipe: int | None, line: str) -> None:
    if pipe is not None:
        with contextlib.suppress(OSError):
            os.write(pipe, f"{line}\n".encode(errors="replace"))


def _serve(cache: Cache, parent: int | None, pipe: int | None) -> None:
    _report(pipe, state := "started")
    succession = Succession(cache)
    while parent in (None, os.getppid()) and not _STOP_SIGNALS & signal.sigpending():
        if pipe is None:  # Otherwise gunicorn's master says whether this member is replaced.
            succession.claim()
        elif state != "warm" and (health := cache.health()).warm and health.caught_up:
            if state != (state := "warm" if _has_neighbour(cache) else "alone"):
                _report(pipe, state)
        time.sleep(_POLL_SECONDS)
    if (REPLACED in signal.sigpending() or succession.is_replaced()) and _has_neighbour(cache):
        cache._node().forgo_snapshot()
    cache.drain(_DRAINING_SECONDS_MAX)


def main() -> None:
    """Never exits with status 3 or 4, at which the master of gunicorn would halt."""
    given = _arguments()
    if not (address := os.environ.get("GEOLRU_LISTEN", "").strip()):
        sys.exit("geolru: followers need an address to dial; set GEOLRU_LISTEN, such as 127.0.0.1:7400")
    if given.report is None:  # Only gunicorn's member takes its cluster from the workers' URL.
        os.environ.pop("GEOLRU_URL", None)
    os.environ.update(GEOLRU_FOLLOW="false", GEOLRU_SERVE_FOLLOWERS="true")
    logging.basicConfig(level=logging.INFO, format="[%(asctime)s] [geolru] [%(levelname)s] %(message)s")
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    with contextlib.suppress(ValueError, OSError):  # Each follower takes a descriptor.
        resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    signal.pthread_sigmask(signal.SIG_BLOCK, _STOP_SIGNALS)  # The cache's threads inherit the mask.
    try:
        if given.user is not None:
            _become(given.user, given.group, given.initgroups)
        if given.check_port:
            _check_port(address)
        with _open(given.parent is not None) as cache:
            _serve(cache, given.parent, given.report)
    except (ValueError, OSError) as error:
        _report(given.report, str(error))
        sys.exit(str(error))


if __name__ == "__main__":
    main()
