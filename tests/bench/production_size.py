#!/usr/bin/env python3
"""tests/bench/production_size.py BUILD: kills, drains, adds and restarts members of the manual's size.

Three members and one of another region run the file of docs/operations/deployment.md, with a capacity in
proportion to the sessions. A steady load checks every answer meanwhile. The run fails if an answer is wrong,
a member copies from the other region, or a drain in a region with room times out. Five million sessions need
8 GiB of memory with room, and 20 GiB when the members are full.
"""
import argparse
import contextlib
import itertools
import os
import pathlib
import random
import re
import signal
import sys
import tempfile
import threading
import time

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path += [str(TOP / "tests" / each) for each in ("server", "support")]

from harness import Client, Error, World  # noqa: E402
from rig import eventually, reserved_port  # noqa: E402
from server import find_peer, running  # noqa: E402

SESSION_BYTES, ROW_BYTES, KEY_BYTES = 220, 1000, 16
CAPACITY_PER_SESSION = (4 << 30) / 5_000_000
LONG = 900
TURNS = TOP / "build/tests/service/libturns.so"


def value_of(number, size):
    return b"%020d" % number * (size // 20)


def fill(client, prefix, count, size, settle):
    pair = b"$16\r\n%s%%0%dd\r\n$%d\r\n%%s\r\n" % (prefix, KEY_BYTES - len(prefix), size)
    for first in range(0, count, 500):
        numbers = range(first, min(first + 500, count))
        pairs = b"".join(pair % (i, value_of(i, size)) for i in numbers)
        client.send(b"*%d\r\n$4\r\nMSET\r\n%s" % (1 + 2 * len(numbers), pairs))
        assert client.read() == "OK"
        if first % 10_000 == 0:
            settle()
    settle()


def cpu_seconds(server):
    return time.clock_gettime(~server.process.pid << 3 | 2)


class Cluster:
    def __init__(self, world, addresses, capacity):
        self.world, self.addresses, self.capacity = world, addresses, capacity
        self.members, self.serving, self.turns = {}, {}, world.folder / "turns"
        page = (TOP / "docs/operations/deployment.md").read_text("utf-8")
        (world.folder / "server.toml").write_text(re.search(r"```ini\n(.*?)```", page, re.S)[1])
        (world.folder / "secret").write_text("a secret of enough bytes\n")
        (world.folder / "password").write_text("password\n")

    def start(self, name):
        """Returns when the member is warm. The zone c has no snapshots, so that its stop is only a drain."""
        folder, region = self.world.folder, "eu-west" if name.startswith("eu") else "us-east"
        flags = {"config": folder / "server.toml", "name": name, "region": region, "zone": region + name[2:4],
                 "listen": self.addresses[name], "seeds": ",".join(self.addresses.values()), "http": "any",
                 "secret-file": folder / "secret", "password-file": folder / "password",
                 "snapshot-dir": "" if name.startswith("eu-c") else folder / name,
                 "capacity-bytes": self.capacity}
        variables = {"LD_PRELOAD": str(TURNS), "GEOLRU_CLUSTER": "",
                     "TURNS_FILE": str(self.turns)}
        words = (f"--{flag}={value}" for flag, value in flags.items())
        server = self.world.start(*words, environment=variables)
        eventually(lambda: server.http("/readyz")[0] == 200, f"{name} to be warm", LONG, every=0.1)
        self.members[name] = server
        self.serving = {**self.serving, name: server}
        return server

    def stop(self, name, how=signal.SIGTERM):
        """Like a load balancer, first takes the member out. Returns the CPU time of its stop."""
        self.serving = {each: server for each, server in self.serving.items() if each != name}
        time.sleep(0.3)
        server = self.members.pop(name)
        before = cpu_seconds(server)
        server.process.send_signal(how)
        os.waitid(os.P_PID, server.process.pid, os.WEXITED | os.WNOWAIT)
        used = cpu_seconds(server) - before
        server.process.wait()
        return used

    def longest_turns(self):
        """Returns the longest and tenth longest turn of a network thread since the last call, in ms."""
        lines = self.turns.read_text().split("\n")
        os.truncate(self.turns, 0)
        turns = [int(line.split()[1]) / 1e3 for line in lines if line.startswith("other ")]
        return sorted(turns + [1] * 10, reverse=True)[:10:9]  # Turns below 1 ms are not recorded.


def connect(server):
    client = Client(server.port)
    client.socket.settimeout(LONG)
    client("AUTH", "password")
    return client


class Load(threading.Thread):
    """Saves and reads sessions, counts, and sets rows in both regions. Only a full region may lose a row."""

    def __init__(self, cluster, sessions, has_room, seed):
        super().__init__()
        self.cluster, self.sessions, self.has_room = cluster, sessions, has_room
        self.draw = random.Random(seed)
        self.clients, self.saved, self.sums, self.rows = {}, {}, {}, []
        self.answers, self.wrong, self.errors, self.ending = 0, [], [], threading.Event()

    def call(self, region, *words):
        """Returns None, and notes an error, if there is no answer. Otherwise returns it in a list."""
        servers = [each for name, each in self.cluster.serving.items() if name.startswith(region)]
        server = self.draw.choice(servers)
        try:
            if server not in self.clients:
                self.clients[server] = connect(server)
            reply = self.clients[server](*words)
        except (OSError, EOFError) as problem:
            self.clients.pop(server, None)
            reply = Error(repr(problem))
        if isinstance(reply, Error):
            return self.errors.append(f"{words[0]}: {reply}")
        self.answers += 1
        return [reply]

    def expect(self, allowed, *words):
        reply = self.call("eu", *words)
        if reply and reply[0] not in allowed:
            self.wrong.append(f"{words[0]} {words[1]}: {str(reply[0])[:40]}")
        return reply

    def step(self, turn):
        number = self.draw.randrange(self.sessions)
        key, value = f"session:{number:08}", value_of(self.sessions + turn, SESSION_BYTES)
        allowed = self.saved.get(number, [value_of(number, SESSION_BYTES)])
        self.expect(allowed, "GET", key)
        self.saved[number] = [value] if self.call("eu", "SET", key, value) else [*allowed, value]
        self.expect(self.saved[number], "GET", key)

        sums = [each + 1 for each in self.sums.get(turn % 50, [0])]
        self.sums[turn % 50] = self.expect(sums, "INCR", f"lock:count:{turn % 50}") or [sums[0] - 1, *sums]

        # The rows of the other region are read only once they must have arrived.
        region = self.draw.choice(("eu", "us"))
        if self.call(region, "SET", f"row:new:{turn}", turn):
            self.rows.append((time.monotonic() + (5 if region == "us" else 0), turn))
        readable_at, row = self.draw.choice(self.rows or [(float("inf"), 0)])
        if readable_at <= time.monotonic():
            self.expect([b"%d" % row] + [None] * (not self.has_room), "GET", f"row:new:{row}")

    def run(self):
        for turn in itertools.count():
            if self.ending.wait(0.02):
                return
            self.step(turn)


def copy_cost(cluster, name, sessions):
    """Starts a member without a snapshot, and returns what its copy has cost."""
    afar, began = cluster.members["us-a"].metric("bytes_out_total"), time.monotonic()
    server = cluster.start(name)
    cost = {"CPU s": cpu_seconds(server), "wall s": time.monotonic() - began}
    time.sleep(3)  # The other region's catch-up follows that of the neighbour.
    entries = server.metric("entries")
    data = sessions * (KEY_BYTES + SESSION_BYTES) + max(entries - sessions, 0) * (KEY_BYTES + ROW_BYTES)
    return cost | {"received ÷ data": server.metric("bytes_in_total") / data,
                   "from afar ÷ data": (cluster.members["us-a"].metric("bytes_out_total") - afar) / data,
                   "sent ÷ data": server.metric("bytes_out_total") / data}


def stop_cost(cluster, name):
    server, began = cluster.members[name], time.monotonic()
    return {"CPU s": cluster.stop(name), "wall s": time.monotonic() - began,
            "timeouts": server.log().count("drain_timeout")}


def restart_cost(cluster, name):
    began = time.monotonic()
    return {"CPU s": cpu_seconds(cluster.start(name)), "wall s": time.monotonic() - began}


def flush_cost(cluster):
    server = cluster.members["eu-a"]
    before = cpu_seconds(server)
    connect(server)("FLUSHDB")
    eventually(lambda: server.metric("entries") == 0, "the sweep", LONG, every=0.2)
    return {"CPU s": cpu_seconds(server) - before}


def measure(world, addresses, sessions, has_room, seed):
    """Returns the costs by step, and the load."""
    capacity = int(sessions * CAPACITY_PER_SESSION)
    cluster, costs = Cluster(world, addresses, capacity), {}
    for name in "eu-a", "eu-b", "eu-c", "us-a":
        cluster.start(name)
    client = connect(cluster.members["eu-a"])
    fill(client, b"session:", sessions, SESSION_BYTES, lambda: client("WAIT", 1, 0))
    fill(client, b"row:", 0 if has_room else capacity // ROW_BYTES, ROW_BYTES, lambda: client("WAIT", 1, 0))

    def step(name, cost):
        longest, tenth = cluster.longest_turns()
        costs[name] = cost | {"longest turn, ms": longest, "tenth longest, ms": tenth}
        figures = (f"{what} {figure:.2f}" for what, figure in costs[name].items())
        print(f"  {name}: {'; '.join(figures)}", flush=True)

    step("fill", {"CPU s": cpu_seconds(cluster.members["eu-b"])})
    load = Load(cluster, sessions, has_room, seed)
    load.start()
    try:
        cluster.stop("eu-b", signal.SIGKILL)
        step("return after a crash", copy_cost(cluster, "eu-b", sessions))
        step("drain", stop_cost(cluster, "eu-c"))
        step("new member", copy_cost(cluster, "eu-c2", sessions))
        step("drain and save", stop_cost(cluster, "eu-a"))
        step("start from the snapshot", restart_cost(cluster, "eu-a"))
        time.sleep(2)
        assert load.is_alive()
    finally:
        load.ending.set()
        load.join()
    step("FLUSHDB", flush_cost(cluster))
    return costs, load


def full_sync_seconds(program, folder, sessions):
    """Returns the CPU time that a replica of Valkey or Redis needs for the same sessions."""
    with running(program, folder, "--save", "", "--repl-diskless-sync-delay", "0") as primary:
        fill(Client(primary.port), b"session:", sessions, SESSION_BYTES, lambda: None)
        with running(program, folder, "--save", "", "--replicaof", "127.0.0.1", str(primary.port)) as replica:
            eventually(lambda: "master_link_status:up" in replica.cli("INFO"), "the sync", LONG, every=0.2)
            return replica.cpu_seconds()


def problems_of(costs, load, has_room):
    problems = [f"{len(load.wrong)} wrong answers, such as {load.wrong[:3]}"] if load.wrong else []
    for name, cost in costs.items():
        if cost.get("from afar ÷ data", 0) > 0.25:
            problems.append(f"{name}: the member copied from the other region")
        if has_room and cost.get("timeouts"):
            problems.append(f"{name}: drain_timeout ran out")
    return problems


def run(given, sessions, has_room):
    print(f"{sessions:,} sessions, {'with room' if has_room else 'full'}", flush=True)
    with tempfile.TemporaryDirectory(prefix="geolru-") as folder, contextlib.ExitStack() as stack:
        world = World(given.build.resolve(), given.logs or pathlib.Path(folder))
        stack.callback(lambda: [server.kill() for server in world.servers])
        addresses = {name: f"127.0.0.1:{stack.enter_context(reserved_port())}"
                     for name in ("eu-a", "eu-b", "eu-c", "us-a")}
        costs, load = measure(world, addresses | {"eu-c2": addresses["eu-c"]}, sessions, has_room, given.seed)
    print(f"  {load.answers} answers, {len(load.wrong)} wrong; {len(load.errors)} errors", *load.errors[:2])
    if has_room and not given.no_peer:
        with tempfile.TemporaryDirectory(prefix="geolru-") as folder:
            program = given.peer or find_peer(given.build, folder)
            seconds = full_sync_seconds(str(program), folder, sessions)
        print(f"  a full sync of {pathlib.Path(program).name}: CPU s {seconds:.2f}; "
              f"the return takes {costs['return after a crash']['CPU s'] / seconds:.2f} times that")
    return costs, problems_of(costs, load, has_room)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path)
    parser.add_argument("--sessions", type=int, nargs="+", default=[500_000, 5_000_000])
    parser.add_argument("--only", choices=("room", "full"))
    parser.add_argument("--peer", type=pathlib.Path, help="path of valkey-server or redis-server")
    parser.add_argument("--no-peer", action="store_true")
    parser.add_argument("--logs", type=pathlib.Path, help="an empty folder for the files of a single run")
    parser.add_argument("--seed", type=int, default=1)
    given = parser.parse_args()
    if not TURNS.exists():
        sys.exit(f"{TURNS} is missing; run tools/build build tests/service/libturns.so")
    print("seed", given.seed)
    problems = []
    for mode in [given.only] if given.only else ["room", "full"]:
        runs = [run(given, sessions, mode == "room") for sessions in given.sessions]
        problems += [problem for _, found in runs for problem in found]
        if len(runs) > 1:
            first, last = runs[0][0], runs[-1][0]
            print("CPU time at the last size ÷ that at the first: " + "; ".join(
                f"{name} {last[name]['CPU s'] / cost['CPU s']:.1f}" for name, cost in first.items()))
    sys.exit("\n".join(problems) or None)


main()
