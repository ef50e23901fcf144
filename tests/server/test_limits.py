"""Limits, and clients that misbehave."""
import contextlib
import pathlib
import socket
import struct

import pytest

from harness import encode
from rig import eventually


def test_clients_beyond_the_limit_get_an_error(world):
    server = world.start("--max-clients", 2)
    first, second, third = (server.connect() for _ in range(3))
    assert third("PING") == "ERR max number of clients reached" and third.is_closed()
    second.close()
    eventually(lambda: first.info("connected_clients") == "1")
    assert server.connect()("PING") == "PONG"


def test_a_request_that_announces_too_much_is_refused_before_it_arrives(world):
    server = world.start("--max-request-bytes", "64KiB")
    for start, limit in ((b"*2\r\n$4\r\nECHO\r\n$65536\r\n", "65536 bytes"), (b"*2000000\r\n", "arguments")):
        client = server.connect()
        client.send(start)
        assert limit in client.read() and client.is_closed()
    client = server.connect()
    assert "65536 bytes" in client("MSET", *["x" * 1000] * 2000)


def test_a_bulk_string_with_a_wrong_length_is_not_stored(server):
    client = server.connect()
    client.send(b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$2\r\nabcd\r\n")
    assert "longer than its announced length" in client.read() and client.is_closed()
    assert server.connect()("GET", "a") is None


def test_keys_and_values_beyond_the_limits_of_the_cache_get_an_error(client):
    largest = b"v" * (8 << 20)
    assert client("SET", "a", largest) == "OK"
    assert "at most 8388608" in client("SET", "a", largest + b"v")
    assert "at most 32768" in client("MSET", "a", 1, "k" * 32769, 1)
    assert client("GET", "k" * 32769) is None
    assert client("GET", "a") == largest


def test_a_client_that_never_reads_is_disconnected_at_its_limit(world):
    server = world.start("--max-buffer-bytes", "256KiB")
    other, deaf = server.connect(), server.connect()
    other("SET", "a", "x" * 10_000)
    deaf.send(encode("GET", "a") * 5000)

    def held():
        line = other("CLIENT", "LIST").decode().splitlines()[1]
        return int(dict(each.split("=") for each in line.split())["omem"])
    assert eventually(held) <= 256 << 10
    with contextlib.suppress(ConnectionError):
        deaf.send(encode("GET", "a") * 100_000)
    eventually(lambda: other.info("connected_clients") == "1")
    assert "exceed max_buffer_bytes" in server.log()


def test_a_client_that_reads_may_ask_for_more_than_its_limit(world):
    client = world.start("--max-buffer-bytes", "256KiB").connect()
    value = b"x" * 1_000_000
    client("SET", "a", value)
    assert client.pipeline([["GET", "a"]] * 20) == [value] * 20
    assert "fewer keys" in client("MGET", *["a"] * 1000)


def test_a_client_may_send_a_long_pipeline_before_it_reads(world):
    path = world.folder / "socket"
    client = world.start("--unix-socket", path).connect(address=path)
    assert client.pipeline([["ECHO", "x" * 4000]] * 3000) == [b"x" * 4000] * 3000


def test_a_transaction_counts_against_the_limit(world):
    client = world.start("--max-buffer-bytes", "64KiB").connect()
    client("MULTI")
    replies = [client("SET", "a", "x" * 10_000) for _ in range(7)] + [client.read()]
    assert replies[:7] == ["QUEUED"] * 7 and "max_buffer_bytes" in replies[7]


def test_an_http_request_runs_no_commands(server):
    client = server.connect()
    client.send(b"POST / HTTP/1.1\r\nHost: localhost\r\n\r\nSET a 1\r\n")
    assert client.is_closed()
    assert server.connect()("GET", "a") is None


def test_text_of_clients_is_escaped_in_the_log(server):
    client = server.connect()
    client("CLIENT", "SETNAME", 'a"b')
    client.send(b"*1\r\n\x1b[2J")
    client.read()
    eventually(lambda: "\\u{1b}" in server.log())
    assert "\x1b" not in server.log() and '"a\\"b"' in server.log()


@pytest.mark.parametrize("queued", [0, 80_000])
def test_a_waiting_client_that_leaves_is_forgotten(server, queued):
    other, waiting = server.connect(), server.connect()
    waiting.send(encode("WAIT", 1, 0) + encode("PING") * queued)
    eventually(lambda: other.info("blocked_clients") == "1")
    waiting.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    waiting.close()
    eventually(lambda: other.info("blocked_clients") == "0")


def test_the_largest_buffers_go_when_all_clients_together_hold_too_much(world):
    server = world.start("--max-total-buffer-bytes", "1MiB", "--http", "any")
    start = b"*3\r\n$3\r\nSET\r\n$1\r\na\r\n$900000\r\n"
    large, small = server.connect(), server.connect()
    large.send(start + b"x" * 800_000)
    eventually(lambda: server.metric("server_buffer_bytes") > 800_000)
    small.send(start + b"x" * 300_000)
    assert large.is_closed() and "max_total_buffer_bytes" in server.log()
    small.send(b"x" * 600_000 + b"\r\n")
    assert small.read() == "OK"
    eventually(lambda: server.metric("server_buffer_bytes") == 0)


def test_a_client_without_the_password_may_not_pile_up_requests(world):
    server = world.start("--password", "sesame", "--auth-timeout", 0)
    stranger = server.connect()
    with pytest.raises(ConnectionError):
        for _ in range(50):
            stranger.send(encode("GET", "a") * 50_000)
    assert "has not sent the password" in server.log()
    assert server.connect().pipeline([["AUTH", "sesame"]] + [["GET", "a"]] * 5000) == ["OK"] + [None] * 5000


def test_a_client_has_a_short_time_to_send_the_password(world):
    server = world.start("--password", "sesame", "--auth-timeout", "1s")
    known = server.connect()
    assert known("AUTH", "sesame") == "OK"
    stranger = server.connect()
    assert "auth_timeout" in stranger.read() and stranger.is_closed()
    assert known("PING") == "PONG"


def test_a_burst_of_large_replies_stays_near_the_limit_of_all_buffers(world):
    server = world.start("--max-buffer-bytes", "8MiB", "--max-total-buffer-bytes", "32MiB")
    status = pathlib.Path(f"/proc/{server.process.pid}/status")
    if world.build.name.endswith("san"):
        pytest.skip("a sanitizer keeps freed memory")
    client, *readers = (server.connect() for _ in range(81))
    assert [each("PING") for each in readers] == ["PONG"] * 80
    client("SET", "large", bytes(7 << 20))
    with server.frozen():  # The requests arrive in one turn of the event loop.
        for reader in readers:
            reader.send(encode("GET", "large"))
    eventually(lambda: all(each.has_reply() for each in readers))
    assert client("PING") == "PONG"
    assert int(status.read_text().split("VmHWM:")[1].split()[0]) < 150 << 10
