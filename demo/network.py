"""Gives the links between the demo's nodes the latency of real distances, without needing root.

Each node advertises the address of a TCP proxy, which holds every byte back for half a round trip. The proxy
reads the caller's region from its first message, so these loopback links are not encrypted.
"""
import asyncio
import contextlib
import socket
import threading
import time
from typing import Any, Self

Node = Any  # processes.py has no annotations.

REGIONS = ("eu-west", "us-east", "ap-northeast")
# Between Ireland, Virginia and Tokyo. The simulator uses the same: sim/world/regions.cpp names the source.
ROUND_TRIP_MS = {frozenset({"eu-west", "us-east"}): 81,
                 frozenset({"us-east", "ap-northeast"}): 145,
                 frozenset({"eu-west", "ap-northeast"}): 212}
HUNG_AFTER_S = 300  # A node that takes this long to answer is hung, however slow the machine is.
FRAME_HEADER_BYTES = 8  # See gossip/wire/frame.hpp.
CHUNK_BYTES = 1 << 16
CHUNKS_IN_FLIGHT_MAX = 1024  # In each direction. At this limit the proxy stops reading.


async def read_hello(reader: asyncio.StreamReader) -> bytes:
    """Returns the first frame of a connection, which holds the caller's region."""
    header = await reader.readexactly(FRAME_HEADER_BYTES)
    return header + await reader.readexactly(min(int.from_bytes(header[:4], "little"), CHUNK_BYTES))


async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, delay_s: float) -> None:
    """Copies one direction of a connection. Each chunk, and the end of the stream, arrives `delay_s` late."""
    in_flight: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue(CHUNKS_IN_FLIGHT_MAX)

    async def receive() -> None:
        with contextlib.suppress(OSError):
            while chunk := await reader.read(CHUNK_BYTES):
                await in_flight.put((time.monotonic() + delay_s, chunk))
        await in_flight.put((time.monotonic() + delay_s, b""))

    receiving = asyncio.create_task(receive())
    try:
        with contextlib.suppress(OSError):
            while True:
                due, chunk = await in_flight.get()
                await asyncio.sleep(due - time.monotonic())
                if not chunk:
                    return
                writer.write(chunk)
                await writer.drain()
    finally:
        receiving.cancel()
        writer.close()


class Network:
    """Starts and kills the nodes of one cluster. Not thread-safe. The proxies run on their own thread."""

    def __init__(self, nodes: Any) -> None:
        self.nodes = nodes
        self._proxies: dict[Node, asyncio.Server] = {}
        self._closing = asyncio.Event()
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._run, daemon=True)

    def __enter__(self) -> Self:
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.nodes.end_all()  # The nodes need their links to leave.
        self._loop.call_soon_threadsafe(self._closing.set)
        self._thread.join()

    def start(self, name: str, region: str) -> Node:
        """Starts a node behind a new proxy, with all running nodes as its seeds."""
        return asyncio.run_coroutine_threadsafe(self._start(name, region), self._loop).result()

    def kill(self, node: Node) -> None:
        """Sends SIGKILL to the node. Its address then refuses connections, as after a real crash."""
        self._loop.call_soon_threadsafe(lambda: self._proxies.pop(node).close())
        node.kill()

    def _run(self) -> None:
        with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
            runner.run(self._closing.wait())
            for proxy in self._proxies.values():
                proxy.close()

    async def _start(self, name: str, region: str) -> Node:
        listener = socket.socket(proto=socket.IPPROTO_TCP)  # asyncio sets TCP_NODELAY only with this proto.
        listener.bind(("127.0.0.1", 0))
        listener.listen()
        flags = ["--log-level=info", f"--advertise=127.0.0.1:{listener.getsockname()[1]}"]
        flags += [f"--seed=127.0.0.1:{proxy.sockets[0].getsockname()[1]}" for proxy in self._proxies.values()]
        node = await asyncio.to_thread(self.nodes.start, name, region, *flags, timeout_min=HUNG_AFTER_S)
        self._proxies[node] = await asyncio.start_server(
            lambda reader, writer: self._relay(node, reader, writer), sock=listener)
        return node

    async def _relay(self, callee: Node, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, EOFError, asyncio.CancelledError):
            hello = await read_hello(reader)
            # Cap'n Proto's packing splits a text after its first eight bytes.
            caller = next((region for region in REGIONS if region[:8].encode() in hello), None)
            if caller is None:
                return
            one_way_s = ROUND_TRIP_MS.get(frozenset({caller, callee.region}), 0) / 2000
            await asyncio.sleep(one_way_s)
            from_callee, to_callee = await asyncio.open_connection(callee.host, callee.port)
            to_callee.write(hello)
            await asyncio.gather(forward(reader, to_callee, one_way_s),
                                 forward(from_callee, writer, one_way_s))
