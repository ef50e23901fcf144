"""Starts the servers and workers of one interface, role and shape."""
import contextlib
import pathlib
import sys
import tempfile

from commands import Pipelines
from harness import Client, World
from rig import PATIENCE, eventually
from server import running
from subjects import Worker

ROLES = {
    "C++": ("alone", "member", "follower"),
    "C": ("alone", "member", "follower"),
    "Python": ("alone", "member", "follower"),
    "server": ("alone", "member"),
}
PYTHON_WORKER = pathlib.Path(__file__).with_name("python_worker.py")


class Stage(contextlib.ExitStack):
    """Owns the processes of a comparison, which end with the `with` block."""

    def __init__(self, build, valkey, interface, role, shape):
        super().__init__()
        self.build, self.valkey = build, valkey
        self.interface, self.role, self.shape = interface, role, shape
        self.is_local = role == "alone" and interface != "server"

    def start_geolru(self):
        if self.is_local:
            return self._start_worker(self.interface, {"GEOLRU_CAPACITY_ENTRIES": self.shape.local_entries})

        world = World(self.build, self._new_folder())
        self.callback(world.stop)
        capacity = f"--capacity-bytes={self.shape.capacity_bytes}"
        if self.role == "alone":
            servers = [world.start(capacity)]
        else:
            is_worker_a_member = self.role == "member" and self.interface != "server"
            servers = world.start_region(1 if is_worker_a_member else 2, capacity)
        pids = [each.process.pid for each in servers]
        if self.interface == "server":
            # The server confirms its writes by default. WAIT counts other regions, so it asks for none.
            return Pipelines(servers[0].connect(), self.shape.value_bytes, pids, ("WAIT", 0, PATIENCE * 1000))

        variables = {"GEOLRU_CLUSTER": world.folder.name, "GEOLRU_REGION": "eu",
                     "GEOLRU_SEEDS": servers[0].node_address(),
                     "GEOLRU_CAPACITY_BYTES": self.shape.capacity_bytes}
        if self.role == "member":
            variables |= {"GEOLRU_LISTEN": "127.0.0.1:0"}
        else:
            variables |= {"GEOLRU_FOLLOW": "true", "GEOLRU_FOLLOWER_BYTES": self.shape.capacity_bytes}
        worker = self._start_worker(self.interface, variables, servers=pids)
        servers[0].wait_for_links(1)
        return worker

    def start_peer(self):
        is_python = self.interface == "Python"
        if self.is_local:
            return self._start_worker("cachetools" if is_python else "leveldb", {}, self.shape.local_entries)

        servers = self._start_valkeys()
        port, pids = servers[0].port, [each.pid for each in servers]
        if self.interface == "server":
            client = self.enter_context(contextlib.closing(Client(port)))
            return Pipelines(client, self.shape.value_bytes, pids, ("WAIT", 1, PATIENCE * 1000))
        return self._start_worker("redis-py" if is_python else "hiredis", {}, port, servers=pids)

    def _start_worker(self, subject, variables, *arguments, servers=()):
        is_python = self.interface == "Python"
        program = [sys.executable, PYTHON_WORKER] if is_python else [self.build / "tests/bench/bench-wide"]
        variables = {"PYTHONPATH": self.build / "bindings/python", "GEOLRU_TTL": "1h", **variables}
        return Worker(self, [*program, subject, self.shape.value_bytes, *arguments],
                      {name: str(value) for name, value in variables.items()}, servers)

    def _start_valkeys(self):
        def start(*flags):
            return self.enter_context(running(
                self.valkey, self._new_folder(), "--save", "", "--maxmemory", self.shape.capacity_bytes,
                "--maxmemory-policy", "allkeys-lru", "--repl-diskless-sync-delay", "0",
                "--repl-backlog-size", "64kb", *flags))

        primary = start()
        if self.role == "alone":
            return [primary]
        replica = start("--replicaof", "127.0.0.1", primary.port)
        eventually(lambda: "state=online" in primary.cli("INFO", "replication"), "the replica", every=0.05)
        return [primary, replica]

    def _new_folder(self):
        return pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
