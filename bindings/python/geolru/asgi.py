"""A lifespan for FastAPI and Starlette with which a reload of `uvicorn --workers` keeps the cache.

    import fastapi
    import geolru.asgi

    app = fastapi.FastAPI(lifespan=geolru.asgi.lifespan)

A lifespan of your own can enter it with `async with geolru.asgi.lifespan():`.

On SIGHUP, uvicorn replaces its workers one by one, but stops the next while the new one still imports its
modules. So a worker that stops first waits for the younger workers. A worker shows that it is warm by
claiming a marker that is named after its process id.
"""
import asyncio
import contextlib
import multiprocessing
import os
import pathlib
import time
from collections.abc import AsyncIterator

from . import _base, _markers, _process, _workers

_POLL_SECONDS = 0.05


def _is_warm(pid: int) -> bool:
    return _markers.is_claimed(f"warm-{pid}")


def _younger_workers() -> list[int]:
    """Returns the running children of this process's parent that began after it."""
    def status(folder: pathlib.Path) -> tuple[bool, int, int]:
        fields = (folder / "stat").read_bytes().rpartition(b")")[2].split()
        return fields[0] == b"Z", int(fields[1]), int(fields[19])  # proc(5): state, ppid and starttime.

    found = []
    _, parent, began = status(pathlib.Path("/proc/self"))
    for folder in pathlib.Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            has_ended, its_parent, it_began = status(folder)
            if not has_ended and its_parent == parent and it_began > began:
                found.append(int(folder.name))
    return found


def _await_younger_workers() -> None:
    deadline = time.monotonic() + _workers.WARMING_SECONDS_MAX
    is_worker = multiprocessing.parent_process() is not None
    while is_worker and not all(map(_is_warm, _younger_workers())) and time.monotonic() < deadline:
        time.sleep(_POLL_SECONDS)


def _enter(process: _process.Process) -> bool:
    """Returns whether the caches are warm."""
    with process.lifespan_lock:
        for cache in _workers.all_caches():
            cache._use().follows_lifespans = True
        for cache in list(_base.caches.values()):
            with (use := cache._use()).lock:
                if use.follows_lifespans and process.lifespans:  # This lifespan may have been cancelled.
                    cache._ensure_open()
    return _workers.warm_up()


def _leave(process: _process.Process) -> None:
    with process.lifespan_lock:
        if process.lifespans:
            return
        _await_younger_workers()
        _workers.drain_all(lambda cache: cache._use().blocks)
        for cache in _workers.open_caches():
            with (use := cache._use()).lock:
                if not use.blocks:
                    cache.close()
                use.follows_lifespans = True


@contextlib.asynccontextmanager
async def lifespan(app: object = None) -> AsyncIterator[None]:
    """Opens the caches and waits until they are warm. At the end, hands their keys over and closes them.

    A later lifespan reopens them, except those on which the program has called `close`. If lifespans or
    `with` blocks overlap, the last one to end closes a cache.
    """
    process = _process.current()
    process.lifespans.add(token := object())
    try:
        if not await asyncio.to_thread(_enter, process):
            _process.logger.warning(_workers.NOT_WARM)
        _markers.claim(f"warm-{os.getpid()}")
        yield
    finally:
        process.lifespans.remove(token)
        await asyncio.to_thread(_leave, process)
