"""The manual's production configuration, under the faults of zones and regions that the manual describes."""
import contextlib
import pathlib
import re
import sys

import pytest

from network import Network, routing_variables
from rig import PATIENCE, eventually, run

PAGE = (pathlib.Path(__file__).resolve().parents[2] / "docs/operations/deployment.md").read_text("utf-8")
SESSIONS = [f"session:{number}" for number in range(60)]
# The relay cuts by the third part of an address, so the zone eu-c has one of its own.
HOSTS = {"eu-a": "127.0.1.1", "eu-b": "127.0.1.2", "eu-c": "127.0.3.1",
         "us-a": "127.0.2.1", "us-b": "127.0.2.2", "us-c": "127.0.2.3"}
US, EU_C = 2, 3


class Production:
    """Six members with the manual's file. Flags replace its addresses, paths and capacity."""

    def __init__(self, world, network):
        self.world, self.network, self.servers, self.clients = world, network, {}, {}
        self.seeds = ",".join(f"{host}:{network.port}" for host in HOSTS.values())
        (world.folder / "server.toml").write_text(re.search(r"```ini\n(.*?)```", PAGE, re.S)[1])
        (world.folder / "secret").write_text("a secret of enough bytes\n")
        (world.folder / "password").write_text("password\n")
        for name, host in HOSTS.items():
            network.add_host(host)
            region = "eu-west" if name.startswith("eu") else "us-east"
            self.servers[name] = world.start(
                "--config", world.folder / "server.toml", "--name", name, "--region", region,
                "--zone", region + name[2:], "--listen", f"{host}:{network.port}", "--seeds", self.seeds,
                "--secret-file", world.folder / "secret", "--password-file", world.folder / "password",
                "--snapshot-dir", world.folder / name, "--http", "any", "--capacity-bytes", "4MiB",
                "--fetch-timeout", "2s",
                environment={**routing_variables(world.build, host), "GEOLRU_CLUSTER": ""})
        for name in HOSTS:
            self.connect(name)
        self.clients["eu-c"].pipeline([["SET", key, "in"] for key in [*SESSIONS, "lock:held"]])
        self.wait_for_all(["MGET", *SESSIONS, "lock:held"], [b"in"] * (len(SESSIONS) + 1))

    def connect(self, name):
        eventually(lambda: self.servers[name].http("/readyz")[0] == 200, f"{name} to be ready")
        self.clients[name] = self.servers[name].connect()
        self.clients[name]("HELLO", 3, "AUTH", "default", "password")

    def wait_for_all(self, command, reply):
        for name, client in self.clients.items():
            eventually(lambda: client(*command) == reply, f"{reply} from {name}")

    @contextlib.contextmanager
    def without(self, names, fault):
        with contextlib.ExitStack() as stack:
            for server in map(self.servers.get, names):
                if fault == "freezes":
                    stack.enter_context(server.frozen())
                else:
                    server.kill()
                    stack.callback(server.start)
            yield
        for name in names:
            self.connect(name)

    def check_outage(self, names, fault):
        survivor = self.clients["eu-a"]
        with self.without(names, fault):
            assert survivor("MGET", *SESSIONS) == [b"in"] * len(SESSIONS)
            assert survivor("SET", "lock:held", "again", "NX") is None
            assert survivor.pipeline([["INCR", f"count:{key}"] for key in SESSIONS]) == [1] * len(SESSIONS)
            assert survivor("DEL", SESSIONS[0]) == 1
        self.wait_for_all(["MGET", *SESSIONS], [None] + [b"in"] * (len(SESSIONS) - 1))

    @contextlib.contextmanager
    def checked_cut(self, part, name):
        near, far = self.clients["eu-a"], self.clients[name]
        with self.network.cut_off(part):
            assert near("DEL", SESSIONS[0]) == 1
            assert far("MGET", *SESSIONS) == [b"in"] * len(SESSIONS)
            assert far("SET", SESSIONS[0], "saved") == "OK"
            for client in near, far:
                assert client("SET", "lock:held", "again", "NX") is None
                assert client("SET", "lock:free", "mine", "NX") == "OK"
                assert client("INCR", "count") == 1
            yield
            assert self.servers[name].http("/readyz")[0] == 200
        self.wait_for_all(["MGET", "count", *SESSIONS], [b"2", None] + [b"in"] * (len(SESSIONS) - 1))


@pytest.fixture
def cluster(world):
    with contextlib.closing(Network()) as network:
        yield Production(world, network)
        for server in world.servers:
            server.kill()


def test_a_worker_follows_the_member_of_its_zone(cluster):
    members = cluster.clients["eu-a"]("GEOLRU.MEMBERS")
    assert [each["zone"] for each in members[:3]] == [b"eu-west-a", b"eu-west-b", b"eu-west-c"]
    package = cluster.world.build / "bindings/python"
    if not any(package.glob("geolru/_core*.so")):
        pytest.skip("the Python package is not built")
    variables = dict(re.findall(r"(?m)^export (\w+)='?([^\s']+)", PAGE), PYTHONPATH=str(package),
                     GEOLRU_SEEDS=cluster.seeds, GEOLRU_SECRET_FILE=str(cluster.world.folder / "secret"))
    program = f"""
import geolru, time
cache = geolru.Cache.from_env(codec="raw")
while cache.health().member != "eu-a":
    time.sleep(0.05)
print(cache.fetch("{SESSIONS[0]}", timeout={PATIENCE}).decode())
"""
    assert run([sys.executable, "-c", program], variables)[:2] == (0, "in\n")


@pytest.mark.parametrize("fault", ["dies", "freezes"])
def test_sessions_and_locks_stay_when_a_zone_fails(cluster, fault):
    cluster.check_outage(["eu-c"], fault)


@pytest.mark.parametrize("fault", ["dies", "freezes"])
def test_sessions_and_locks_stay_when_a_region_fails(cluster, fault):
    cluster.check_outage(["us-a", "us-b", "us-c"], fault)


def test_both_sides_go_on_when_a_zone_is_cut_off(cluster):
    with cluster.checked_cut(EU_C, "eu-c"):
        eventually(lambda: cluster.clients["us-a"]("GET", SESSIONS[0]) is None, "the logout to cross regions")


def test_both_sides_go_on_when_a_region_is_cut_off(cluster):
    with cluster.checked_cut(US, "us-a"):
        for name in "eu-a", "us-a":
            eventually(lambda: "region_behind" in str(cluster.clients[name]("GEOLRU.HEALTH")), "the problem")
