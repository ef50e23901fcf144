"""The order in which the server begins TLS handshakes, and keeps connections alive."""
import ctypes
import os
import re
import socket
import subprocess

import pytest

from rig import eventually
from test_setup import certify

# A ClientHello whose fault shows only at its end. The server logs each failure, which reveals the order.
BAD_HELLO = b"\x16\x03\x01\x00\x44\x01\x00\x00\x40" + bytes(64)


def start_with_clients(world, count):
    certificate, key = certify(world.folder, "server")
    server = world.start("--tls-port", "any", "--client-tls-certificate", certificate,
                         "--client-tls-key", key)
    plain = server.connect()
    clients = [server.connect(address=server.port_for("TLS clients")) for _ in range(count)]
    eventually(lambda: plain.info("connected_clients") == str(count + 1))
    return server, plain, clients


def failed_clients(server):
    return [int(each) for each in re.findall(r"client (\d+) from \S+ TLS failed", server.log())]


@pytest.mark.parametrize("first_bytes", [0, 20], ids=["in one read", "in two reads"])
def test_the_newest_client_hello_is_served_first(world, first_bytes):
    server, plain, clients = start_with_clients(world, 5)
    for client in clients:
        client.send(BAD_HELLO[:first_bytes])
    for _ in range(2 * len(clients)):
        assert plain("PING") == "PONG"
    with server.frozen():
        for client in clients:
            client.send(BAD_HELLO[first_bytes:])
    eventually(lambda: len(failed_clients(server)) == len(clients))
    assert failed_clients(server) == sorted(failed_clients(server), reverse=True)


def test_no_handshake_begins_for_a_client_that_has_hung_up(world):
    server, plain, clients = start_with_clients(world, 3)
    with server.frozen():
        for client in clients:
            client.send(BAD_HELLO)
        for client in clients[1:]:
            client.close()
    eventually(lambda: plain.info("connected_clients") == "1")
    assert len(failed_clients(server)) == 1


def test_waiting_handshakes_get_as_much_time_as_a_busy_client(world):
    server, plain, clients = start_with_clients(world, 8)
    # Each script ends the client's turn. One handshake for each turn would leave most clients waiting.
    script = b'EVAL "for i = 1, 5e6 do end return 1" 0\r\n'
    with server.frozen():
        for client in clients:
            client.send(BAD_HELLO)
        plain.send(3 * script + b"CLIENT LIST\r\n")
    assert [plain.read() for _ in range(3)] == [1, 1, 1]
    assert len(plain.read().splitlines()) == 1


def test_an_idle_connection_is_probed_within_30_seconds(world):
    server = world.start()
    assert server.connect()("PING") == "PONG"

    def timers():
        return subprocess.run(["ss", "-tonH", "state", "established", f"sport = :{server.port}"],
                              check=True, capture_output=True, text=True).stdout
    eventually(lambda: re.search(r"keepalive,([12]?\d|30)sec", timers()))


def test_an_idle_connection_is_closed_only_after_five_minutes_of_lost_probes(world):
    server = world.start()
    client = server.connect()
    number = int(re.search(r"\bfd=(\d+)", client("CLIENT", "INFO").decode())[1])
    process, pidfd_getfd = os.pidfd_open(server.process.pid), 438
    copy = ctypes.CDLL(None).syscall(pidfd_getfd, process, number, 0)
    os.close(process)
    if copy < 0:
        pytest.skip("this system does not let a parent inspect the sockets of its child")
    with socket.socket(fileno=copy) as accepted:
        options = [socket.TCP_KEEPIDLE, socket.TCP_KEEPINTVL, socket.TCP_KEEPCNT]
        assert [accepted.getsockopt(socket.IPPROTO_TCP, each) for each in options] == [30, 30, 10]
