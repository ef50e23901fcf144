"""A lifespan for FastAPI and Starlette with which a reload of `uvicorn --workers` keeps the cache.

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

from . import _markers, _process, _workers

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


def _leave() -> None:
    deadline = time.monotonic() + _workers.WARMING_SECONDS_MAX
    is_worker = multiprocessing.parent_process() is not None
    while is_worker and not all(map(_is_warm, _younger_workers())) and time.monotonic() < deadline:
        time.sleep(_POLL_SECONDS)
    _workers.drain_all()
    _process.current().close_all()


@contextlib.asynccontextmanager
async def lifespan(app: object = None) -> AsyncIterator[None]:
    """Opens the caches and waits until they are warm. At the end, hands their keys over and closes them."""
    if not await asyncio.to_thread(_workers.warm_up):
        _process.logger.warning(_workers.NOT_WARM)
    _markers.claim(f"warm-{os.getpid()}")
    try:
        yield
    finally:
        await asyncio.to_thread(_leave)
