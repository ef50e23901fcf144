"""Sentinel's commands, and real clients that change their server by them."""
import contextlib
import sys
import threading
import time

import pytest

from harness import encode
from rig import PATIENCE, eventually, reserved_port
from test_clients import CLIENTS, EXIT_IF_NOT_INSTALLED, require, start_client
from test_setup import certify, connect_by_tls

NAMED = "--sentinel-name", "cache"


def test_the_commands_exist_only_with_a_name(client):
    assert client("SENTINEL", "MASTERS").startswith("ERR unknown command 'SENTINEL'")
    assert client("PSUBSCRIBE", "+*").startswith("ERR unknown command")
    assert "no Pub/Sub" in client("SUBSCRIBE", "+switch-master")
    assert client("COMMAND", "INFO", "sentinel") == [None]


def test_a_server_names_itself(world):
    server = world.start_region(2, *NAMED)[0]
    client, port = server.connect(3), b"%d" % server.port
    assert client("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "cache") == [b"127.0.0.1", port]
    master = {"name": b"cache", "ip": b"127.0.0.1", "port": port, "runid": client.info("run_id").encode(),
              "flags": b"master", "num-other-sentinels": b"1", "config-epoch": b"0"}
    assert client("SENTINEL", "MASTERS") == [client("sentinel", "master", "cache")] == [master]
    assert server.connect()("SENTINEL", "MASTER", "cache")[:2] == [b"name", b"cache"]
    assert client("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "other") is None
    for listing in "SENTINELS", "REPLICAS", "SLAVES":
        assert client("SENTINEL", listing, "cache") == []
        assert "No such master" in client("SENTINEL", listing, "other")
    assert "unknown subcommand" in client("SENTINEL", "FAILOVER", "cache")


def test_the_announced_address_and_the_password(world):
    client = world.start(*NAMED, "--sentinel-announce", "[::1]:7000", "--password", "secret").connect()
    assert client("SENTINEL", "MASTERS").startswith("NOAUTH")
    assert client("AUTH", "secret") == "OK"
    assert client("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "cache") == [b"::1", b"7000"]
    path = world.folder / "socket"
    local = world.start(*NAMED, "--unix-socket", path).connect(address=path)
    assert "sentinel_announce" in local("SENTINEL", "MASTERS")


@pytest.mark.parametrize("flags, cause", [
    (["--sentinel-name", "my cache"], "without spaces"), (["--sentinel-announce", "a:1"], "sentinel_name"),
    *(([*NAMED, "--sentinel-announce", each], "an address such as") for each in ["a", ":1", "::1", "a/b:1"]),
    ([*NAMED, "--sentinel-announce", "a:0"], "a port")])
def test_bad_settings_name_their_cause(world, flags, cause):
    status, output = world.check(*flags)
    assert status == 2 and cause in output


def test_a_joining_server_sends_the_client_to_the_next(world):
    seed = world.start("--listen", "127.0.0.1:0")
    address = seed.node_address()
    with seed.frozen():
        server = world.start(*NAMED, "--seed", address, "--connect-timeout", "60s")
        for question in ["GET-MASTER-ADDR-BY-NAME", "cache"], ["MASTER", "cache"], ["MASTERS"]:
            with pytest.raises(EOFError):
                server.connect()("SENTINEL", *question)
    client = server.connect()
    assert client("GET", "key") is None
    assert len(client("SENTINEL", "MASTERS")) == 1


@pytest.mark.parametrize("end", ["kill", "stop"])
def test_subscribers_hear_of_a_neighbour_that_has_gone(world, end):
    server, neighbour = world.start_region(2, *NAMED)
    # The server looks at its neighbours four times a second, and must have seen this one.
    assert server.connect()("WAIT", 9, 600) == 0
    plain, by_pattern = server.connect(), server.connect()
    assert plain("SUBSCRIBE", "+switch-master") == [b"subscribe", b"+switch-master", 1]
    assert by_pattern("PSUBSCRIBE", "[-+]sdown") == [b"psubscribe", b"[-+]sdown", 1]
    assert by_pattern("PSUBSCRIBE", "+*")[2] == 2
    assert "no Pub/Sub" in by_pattern("PSUBSCRIBE", "news.*")
    getattr(neighbour, end)()
    text = b"cache 127.0.0.1 %d 127.0.0.1 %d" % (server.port, server.port)
    assert plain.read() == [b"message", b"+switch-master", text]
    assert by_pattern.read() == [b"pmessage", b"+*", b"+switch-master", text]
    assert [by_pattern("PUNSUBSCRIBE")[2], by_pattern.read()[2], by_pattern("PING")] == [1, 0, "PONG"]


@pytest.mark.parametrize("is_secured", [False, True], ids=["open", "password and TLS"])
@pytest.mark.parametrize("name", ["redis-py", "ioredis", "node-redis"])
def test_a_client_goes_on_through_a_kill_and_a_rolling_restart(world, name, is_secured):
    command = ([sys.executable, CLIENTS / "python_sentinel.py"] if name == "redis-py"
               else ["node", CLIENTS / "node_sentinel.cjs"])
    require(command[0], name)
    certificate, key = certify(world.folder, "server")
    with contextlib.ExitStack() as stack:
        links, secured = ([stack.enter_context(reserved_port()) for _ in range(3)] for _ in range(2))
        seeds = ",".join(f"127.0.0.1:{port}" for port in links)
        servers = [world.start(*NAMED, "--listen", f"127.0.0.1:{link}", "--seeds", seeds, "--http", "any",
                               "--tls-port", port, "--client-tls-certificate", certificate,
                               "--client-tls-key", key, *["--password", "secret"] * is_secured)
                   for link, port in zip(links, secured)]

        def await_region():
            for server in servers:
                with contextlib.closing(connect_by_tls(server, certificate)) as client:
                    client("HELLO", 3, *["AUTH", "default", "secret"] * is_secured)
                    eventually(lambda: sum(each["linked"] for each in client("GEOLRU.MEMBERS")
                                           if not each["self"]) == 2 and server.http("/readyz")[0] == 200)

        await_region()
        arguments = ["secret", certificate, *secured] if is_secured else ["", "", *(s.port for s in servers)]
        program = stack.enter_context(start_client(world, *command, name, *arguments))
        watchdog = threading.Timer(2 * PATIENCE, program.kill)
        watchdog.start()
        stack.callback(watchdog.cancel)

        def increment():
            with contextlib.suppress(BrokenPipeError):
                print("visits", file=program.stdin, flush=True)
            said = program.stdout.readline()
            if not said and program.wait() == EXIT_IF_NOT_INSTALLED:
                pytest.skip(f"{name} is not installed")
            return said.strip()

        sums = [increment()]
        for server, end in [(servers[0], "kill"), *((each, "stop") for each in servers)]:
            getattr(server, end)()
            sums.append(increment())
            server.start()
            await_region()
        assert sums == ["1", "2", "3", "4", "5"]


@pytest.mark.parametrize("flags", [NAMED, ()])
def test_a_server_that_resumes_drops_only_the_sets_that_clients_gave_up(world, flags):
    frozen, other = world.start_region(2, *flags)
    leaving, patient, moved = frozen.connect(3), frozen.connect(3), other.connect()
    assert moved("SET", "row", "old") == "OK"
    with frozen.frozen():
        leaving.send(encode("SET", "cart", "first") + encode("INCR", "visits") + encode("DEL", "row"))
        leaving.close()
        patient.send(encode("SET", "awaited", "kept"))
        assert moved("SET", "cart", "second") == "OK"
        time.sleep(1)
    assert patient.read() == "OK"
    eventually(lambda: moved("GET", "row") is None, "the erase")
    eventually(lambda: moved("GET", "awaited") == b"kept", "the awaited set")
    assert moved("MGET", "cart", "visits") == [b"second", None]
    assert "has given up" in frozen.log()
