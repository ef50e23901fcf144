"""What probes and other clients see while a server loads a snapshot, or serves one client's long request."""
import contextlib
import pathlib
import signal
import subprocess
import sys

import pytest

from harness import Client, encode
from rig import Process, eventually, freeze

ENTRIES = 1_000_000


@contextlib.contextmanager
def loading(server, folder):
    """Starts the stopped server again, and freezes it once it has begun to load its snapshot."""
    mark = folder / "snapshot.tmp"
    size = mark.stat().st_size if mark.exists() else 0

    def has_begun():
        with contextlib.suppress(FileNotFoundError):
            return mark.stat().st_size > size

    command = [server.program, "--bind", "127.0.0.1", "--port", server.port, *server.flags]
    with Process(command, server.environment, server.log_path) as server.process:
        eventually(has_begun, "the load", every=0.001)
        freeze(server.process.pid)
        yield


@pytest.fixture
def saved(world):
    """A stopped server, and the folder of its snapshot."""
    server = world.start("--snapshot-dir", world.folder / "state", "--http", "any", "--capacity", "256MiB")
    client = server.connect()
    for first in range(0, ENTRIES, 10_000):
        client("MSET", *(word for number in range(first, first + 10_000) for word in (number, "value")))
    server.stop()
    return server, world.folder / "state"


def test_a_loading_server_answers_its_probes_and_refuses_clients(saved):
    server, folder = saved
    with loading(server, folder):
        with pytest.raises(ConnectionRefusedError):
            Client(server.port)
        probes = [server.connect(address=server.port_for("HTTP")) for _ in range(2)]
        for probe, path in zip(probes, (b"/healthz", b"/readyz")):
            probe.send(b"GET %s HTTP/1.0\r\n\r\n" % path)
        server.process.send_signal(signal.SIGCONT)
        alive, ready = (probe.stream.read() for probe in probes)
        assert alive.endswith(b"\r\n\r\nok\n") and b" 503 " in ready and b"\r\n\r\nstarting\n" in ready


@pytest.mark.parametrize("kills", [1, 2])
def test_a_snapshot_survives_one_interrupted_load(saved, kills):
    server, folder = saved
    for _ in range(kills):
        with loading(server, folder):
            assert (folder / "snapshot").exists()
    server.start()
    assert not list(folder.iterdir())
    assert server.connect()("DBSIZE") == (ENTRIES if kills == 1 else 0)
    server.stop()  # The cache logs on a thread of its own, which may run after the start.
    assert ("loading it was interrupted twice" in server.log()) == (kills == 2)


def test_a_long_pipeline_lets_another_client_go_in_between(world):
    server = world.start()
    busy, other = server.connect(), server.connect()
    busy("HSET", "hash", *(word for number in range(1_000) for word in (number, 1)))
    other("PING")
    with server.frozen():
        busy.send(encode("HLEN", "hash") * 1_500 + encode("GET", "between"))
    assert busy.read() == 1_000
    with server.frozen():
        other.send(encode("SET", "between", "yes"))
    assert [busy.read() for _ in range(1_500)][-1] == b"yes"


def test_restarts_under_load_give_no_wrong_answer(pytestconfig):
    program = pathlib.Path(__file__).resolve().parents[1] / "bench/production_size.py"
    flags = "--sessions", "20000", "--only", "room", "--no-peer"
    subprocess.run([sys.executable, program, pytestconfig.getoption("build"), *flags], check=True)
