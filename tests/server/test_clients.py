"""Real clients, unchanged, against two of a region's three servers, and against two regions.

Each program in clients/ takes its client's name and the two ports. It writes to the first server and reads
from the second: one key, many keys, a key that expires, and a pipeline. Then it prints "kill", and waits for
a line. By then the second server has been killed and started again, and the same client object must go on.
"""
import pathlib
import re
import shutil
import subprocess
import sys
import threading

import pytest

from rig import PATIENCE, Process, eventually, run

CLIENTS = pathlib.Path(__file__).parent / "clients"
EXIT_IF_NOT_INSTALLED = 77


def require(program, name):
    if not shutil.which(program):
        pytest.skip(f"{name} is skipped: {program} is not installed")


def start_client(world, *command, **how):
    return Process(command, {"NODE_PATH": str(world.build / "server-tests/node_modules")},
                   stdin=subprocess.PIPE, stdout=subprocess.PIPE, **how)


@pytest.fixture(params=["one region", "two regions"])
def pair(world, request):
    if request.param == "two regions":
        return world.start_pair()
    flags = ["--fetch-timeout", "10s", "--drain-timeout", "1ms"]
    region = world.start_region(3, *flags)
    # The clients call WAIT, which counts other regions.
    distant = world.start("--region", "us", "--listen", "127.0.0.1:0", "--seed", region[0].node_address(),
                          *flags)
    distant.wait_for_links(1)
    return region[:2]


def restart(server):
    server.kill()
    server.start()
    server.wait_for_links(1)


def drive(world, pair, name, command):
    require(command[0], name)
    first, second = pair
    with start_client(world, *command, name, first.port, second.port) as program:
        watchdog = threading.Timer(2 * PATIENCE, program.kill)
        watchdog.start()
        try:
            said = program.stdout.readline()
            if not said and program.wait() == EXIT_IF_NOT_INSTALLED:
                pytest.skip(f"{name} is not installed")
            assert said == "kill\n"
            restart(second)
            assert program.communicate("restarted\n")[0] == "done\n" and program.returncode == 0
            # A client that sees a later version of Redis may choose commands that the server lacks.
            refused = set(re.findall(r"refusedstat_(\S+):", first.connect()("INFO", "refusedstats").decode()))
            assert refused <= {"client|maint_notifications"}  # A probe, whose error the clients expect.
        finally:
            watchdog.cancel()


@pytest.mark.parametrize("name", ["redis-py", "django-redis", "flask-caching"])
def test_python(world, pair, name):
    drive(world, pair, name, [sys.executable, CLIENTS / "python_clients.py"])


@pytest.mark.parametrize("name", ["ioredis", "node-redis", "keyv", "connect-redis"])
def test_node(world, pair, name):
    drive(world, pair, name, ["node", CLIENTS / "node_clients.cjs"])


def test_rails(world, pair):
    drive(world, pair, "RedisCacheStore", ["ruby", CLIENTS / "rails_client.rb"])


def test_hiredis(world, pair):
    require("cc", "hiredis")
    if subprocess.run(["pkg-config", "--exists", "hiredis"], check=False).returncode != 0:
        pytest.skip("hiredis is not installed")
    program = world.folder / "hiredis_client"
    subprocess.run(["cc", "-std=gnu23", "-Wall", "-o", program, CLIENTS / "hiredis_client.c", "-lhiredis"],
                   check=True)
    drive(world, pair, "hiredis", [program])


@pytest.mark.parametrize("protocol", [[], ["-3"]], ids=["RESP2", "RESP3"])
def test_redis_cli(world, pair, protocol):
    require("redis-cli", "redis-cli")
    first, second = pair

    def command(server, *words):
        return ["redis-cli", "-h", "127.0.0.1", "-p", server.port, *protocol, *words]

    def cli(server, *words, lines=None):
        status, output, errors = run(command(server, *words), lines=lines)
        assert status == 0, errors
        return output.split()

    writes = 'SET a "1"\nMSET b 2 c 3\nSET brief 1 PX 200\nWAIT 1 0\n'
    assert cli(first, lines=writes) == ["OK", "OK", "OK", "1"]
    assert cli(second, "GET", "a") == ["1"] and cli(second, "MGET", "b", "c") == ["2", "3"]
    eventually(lambda: cli(second, "EXISTS", "brief") == ["0"])
    assert cli(second, "--pipe", lines="INCR n\r\n" * 500)[-4:] == ["errors:", "0,", "replies:", "500"]
    assert sorted(cli(second, "--scan")) == ["a", "b", "c", "n"]

    with start_client(world, *command(second), stderr=subprocess.DEVNULL) as session:
        print("GET a", file=session.stdin, flush=True)
        assert session.stdout.readline() == "1\n"
        restart(second)
        assert session.communicate("PING\nGET b\n", PATIENCE)[0].split()[-1] == "2"
