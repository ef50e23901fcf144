"""A configuration for gunicorn with which a reload keeps the cache.

    gunicorn -c python:geolru.gunicorn app:application

With GEOLRU_LISTEN, and GEOLRU_FOLLOW or GEOLRU_URL, the master runs a lasting member for its workers.

A configuration file of your own can begin with `from geolru.gunicorn import *`. If it defines one of these
hooks again, it must also call the one here.
"""
import functools
import mmap
import os
import time
from collections.abc import Callable
from typing import Any

from gunicorn.errors import HaltServer  # type: ignore

from . import _member, _workers

__all__ = ["post_worker_init", "pre_fork", "worker_exit"]

# After this long, old workers stop even if a new one has not loaded its application.
_BOOTING_SECONDS_MAX = 120


def _is_booting(worker: Any) -> bool:
    has_booted = getattr(worker, "geolru_has_booted", b"\1")
    return not has_booted[0] and time.monotonic() < worker.geolru_forked_at + _BOOTING_SECONDS_MAX


def _manage_workers(server: Any, manage: Callable[[], object]) -> None:
    """Runs in place of the master's method, which stops the oldest workers as soon as there are too many."""
    if server.geolru_member:
        server.geolru_member.keep_running()
        if not server.geolru_member.is_changing() and vars(server).pop("geolru_owes_reload", False):
            server.reload()
    workers = sorted(server.WORKERS.values(), key=lambda worker: int(worker.age), reverse=True)
    if len(workers) <= server.num_workers or not any(map(_is_booting, workers[:server.num_workers])):
        manage()
    elif vars(server).pop("geolru_is_reloading", False):
        # gunicorn 25 ends a reload by waiting this long for the old workers, which nobody has told to stop.
        server.geolru_graceful_timeout = server.cfg.graceful_timeout
        server.cfg.set("graceful_timeout", 0)


def _reload(server: Any, reload: Callable[[], object]) -> None:
    """Runs in place of the master's method, and returns to the main loop while the new workers warm up."""
    if server.geolru_member and server.geolru_member.is_changing():
        server.log.info("geolru: this reload waits until the member of the previous one is warm")
        server.geolru_owes_reload = True
        return
    server.geolru_is_reloading = True
    try:
        reload()
    finally:
        server.geolru_is_reloading = False
        if "geolru_graceful_timeout" in vars(server):
            server.cfg.set("graceful_timeout", vars(server).pop("geolru_graceful_timeout"))


def pre_fork(server: Any, worker: Any) -> None:
    """Starts the member if one is wanted, and makes old workers serve until the new ones are warm."""
    worker.geolru_has_booted = mmap.mmap(-1, 1)  # The master and the worker share this byte.
    worker.geolru_forked_at = time.monotonic()
    if "manage_workers" not in vars(server):
        server.manage_workers = functools.partial(_manage_workers, server, server.manage_workers)
        server.reload = functools.partial(_reload, server, server.reload)
        server.geolru_member = None
    if server.geolru_member:
        server.geolru_member.follow_environment()
    elif _member.is_wanted():
        server.geolru_member = _member.MemberProcess(server)
        if worker.age == 1 and (reason := server.geolru_member.wait_for_start()):
            server.log.error("geolru: the member cannot start: %s", reason)
            raise HaltServer(reason)
    worker.geolru_member = server.geolru_member


def _check_caches(worker: Any) -> None:
    caches = _workers.all_caches()
    if member := getattr(worker, "geolru_member", None):
        for cache in caches:
            if not cache._url:
                member.check_follower(cache._options)
    elif worker.cfg.max_requests and worker.age == 1 and not any(
            cache._options.summary()[name] for cache in caches for name in ("follow", "snapshot_dir")):
        worker.log.warning("geolru: max_requests may replace all workers at once, which empties the cache; "
                           "set GEOLRU_FOLLOW=true and GEOLRU_LISTEN, or GEOLRU_SNAPSHOT_DIR")


def post_worker_init(worker: Any) -> None:
    """Opens the worker's caches, and waits until they are warm."""
    def goes_on() -> bool:
        worker.notify()  # Otherwise the master would kill the worker after its `timeout`.
        return bool(worker.alive and worker.ppid == os.getppid())

    _check_caches(worker)
    if not _workers.warm_up(goes_on) and goes_on():
        worker.log.warning("geolru: %s", _workers.NOT_WARM)
    if hasattr(worker, "geolru_has_booted"):
        worker.geolru_has_booted[0] = 1


def worker_exit(server: Any, worker: Any) -> None:
    """Hands the keys that the worker owns to the workers that stay."""
    if worker.pid == os.getpid():  # The master calls this hook, too, for a worker that has vanished.
        _workers.drain_all()
