"""The network between regions: a relay on loopback that delays bytes and can cut a region off.

Node N of region R listens at 127.0.R.N. Its connections within the region are direct. Those to other
regions go to 127.1.R.N, where the relay accepts them; tests/service/routing.cpp redirects them.
"""
import asyncio
import contextlib
import pathlib
import threading
from collections.abc import Coroutine, Iterator
from typing import Any

from rig import reserved_port

ONE_WAY_SECONDS = 0.04


def region_of(host: str) -> int:
    return int(host.split(".")[2])


def routing_variables(build: pathlib.Path, host: str) -> dict[str, str]:
    """Returns the environment that routes the connections of any program as those of `host`."""
    library = build.resolve() / "tests/service/librouting.so"
    if not library.is_file():
        raise FileNotFoundError(f"{library} is missing; build it with -Dtests=enabled")
    return {"LD_PRELOAD": str(library), "SERVICE_HOST": host}


class Network:
    """Runs the relay on a thread of its own. The public methods are for one other thread."""

    def __init__(self) -> None:
        # Holding the port keeps other runs on this machine from choosing the same one.
        self._reservation = contextlib.ExitStack()
        self.port: int = self._reservation.enter_context(reserved_port())
        self._cut_off: set[int] = set()
        self._servers: dict[str, asyncio.AbstractServer] = {}
        self._relays: set[asyncio.Task[None]] = set()
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, daemon=True)
        self._thread.start()

    def add_host(self, host: str) -> None:
        """Makes `host` reachable from other regions."""
        def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            task = self._loop.create_task(self._relay(reader, writer, host))
            self._relays.add(task)
            task.add_done_callback(self._relays.discard)

        async def listen() -> None:
            relay_host = host.replace("127.0.", "127.1.", 1)
            self._servers[host] = await asyncio.start_server(accept, relay_host, self.port)

        if host not in self._servers:
            self._run(listen())

    @contextlib.contextmanager
    def cut_off(self, region: int) -> Iterator[None]:
        """Holds back all bytes between a region and the others."""
        self._cut_off.add(region)
        try:
            yield
        finally:
            self._cut_off.remove(region)

    def close(self) -> None:
        async def end() -> None:
            for server in self._servers.values():
                server.close()
            while tasks := asyncio.all_tasks() - {asyncio.current_task()}:
                for task in tasks:
                    task.cancel()
                await asyncio.wait(tasks)

        self._run(end())
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join()
        self._loop.close()
        self._reservation.close()

    def _run(self, work: Coroutine[Any, Any, None]) -> None:
        asyncio.run_coroutine_threadsafe(work, self._loop).result()

    async def _wait_until_open(self, regions: set[int]) -> None:
        """A cut holds bytes back without closing anything, as TCP does when all packets are lost."""
        while regions & self._cut_off:
            await asyncio.sleep(0.05)

    async def _relay(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, target: str) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError):
            source = writer.get_extra_info("peername")[0]
            regions = {region_of(source), region_of(target)}
            await self._wait_until_open(regions)
            far_reader, far_writer = await asyncio.open_connection(target, self.port, local_addr=(source, 0))
            with contextlib.closing(far_writer):
                await asyncio.gather(self._carry(reader, far_writer, regions),
                                     self._carry(far_reader, writer, regions))

    async def _carry(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter,
                     regions: set[int]) -> None:
        """Forwards one direction. An empty chunk stands for the end of the stream, which is delayed too."""
        in_flight: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(maxsize=256)

        async def receive() -> None:
            with contextlib.suppress(OSError):
                while chunk := await reader.read(1 << 16):
                    await in_flight.put((self._loop.time() + ONE_WAY_SECONDS, chunk))
            await in_flight.put((self._loop.time() + ONE_WAY_SECONDS, b""))

        receiving = self._loop.create_task(receive())
        with contextlib.suppress(OSError):
            while True:
                due, chunk = await in_flight.get()
                await asyncio.sleep(due - self._loop.time())
                await self._wait_until_open(regions)
                if not chunk:
                    writer.write_eof()
                    break
                writer.write(chunk)
                await writer.drain()
        receiving.cancel()
