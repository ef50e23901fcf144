#!/usr/bin/env python3
"""Plays one trace on real processes and in geolru-sim, and compares their hit ratios.

    tools/deps bench && tools/build build && tests/bench/sim_accuracy.py build

The keys are a web shop's, from demo/data. The seed draws each request's time, region and operation, and each
key's size. Every real node is a Python process, and proxies delay the links between the three regions.
Exits with 1 if a share of reads differs by more than 2 points.
"""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import importlib
import json
import multiprocessing
import os
import pathlib
import random
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from typing import Any, NamedTuple

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP), str(TOP / "tests/support")]

from demo.network import REGIONS, ROUND_TRIP_MS, Network  # noqa: E402
from rig import eventually, reserved_port  # noqa: E402

KEYS = TOP / "demo/data/cache2k-web12.txt.zst"
REGION_WEIGHTS = (5, 3, 2)
OPERATION_WEIGHTS = {"get": 95, "set": 4, "erase": 1}
VALUE_BYTES = (200, 2_000)
LOAD_MS = 5
TTL = "30s"
JOIN_SECONDS = 5  # The simulator also gives its nodes this long before the first request.
POINTS_MAX = 2

own: Any = None  # The cache of a node's process.


class Request(NamedTuple):
    """A row of the trace. The names of the fields are its header."""
    t_ms: int
    key: str
    size: int
    region: str
    op: str


@dataclasses.dataclass(frozen=True)
class Setup:
    """The nodes of each region. If there are followers, they get all requests."""
    members: int
    copies: int
    capacity_kib: int
    followers: int = 0


SETUPS = (Setup(2, 1, 256), Setup(2, 1, 1024), Setup(3, 2, 1024), Setup(3, 2, 1024, followers=2))


@dataclasses.dataclass
class Counts:
    gets: int
    loads: int
    own_hits: int

    def percentages(self) -> tuple[float, float]:
        """Returns the shares of the reads that ran no loader, and that the caller's memory answered."""
        return 100 * (1 - self.loads / self.gets), 100 * self.own_hits / self.gets


def total(parts: list[Counts]) -> Counts:
    return Counts(*map(sum, zip(*map(dataclasses.astuple, parts))))


def make_trace(seed: int, seconds: float, rate: float) -> list[Request]:
    """Returns Poisson arrivals. The keys keep their recorded order, and a key always has the same size."""
    keys = subprocess.run(["zstd", "-dc", KEYS], check=True, stdout=subprocess.PIPE, text=True).stdout.split()
    chance, due = random.Random(seed), 0.0
    sizes = {key: chance.randint(*VALUE_BYTES) for key in dict.fromkeys(keys)}
    trace = []
    for key in keys[:round(seconds * rate)]:
        [region] = chance.choices(REGIONS, REGION_WEIGHTS)
        [op] = chance.choices(list(OPERATION_WEIGHTS), list(OPERATION_WEIGHTS.values()))
        trace.append(Request(round(due * 1000), f"item:{key}", sizes[key], region, op))
        due += chance.expovariate(rate)
    return trace


def write_inputs(folder: pathlib.Path, trace: list[Request]) -> None:
    rows = [Request._fields, *trace]
    (folder / "trace.csv").write_text("".join(",".join(map(str, row)) + "\n" for row in rows), "ascii")
    trips = [f"{','.join(sorted(pair))},{ms}\n" for pair, ms in ROUND_TRIP_MS.items()]
    (folder / "round-trips.csv").write_text("".join(trips), "ascii")


def open_own(build: pathlib.Path, **options: Any) -> None:
    """The codec `raw` adds no bytes to a value, so the entries have the same sizes as in the simulator."""
    global own
    sys.path.insert(0, str(build / "bindings/python"))
    own = importlib.import_module("geolru").Cache(codec="raw", ttl=TTL, log=lambda *line: None, **options)
    own.health()  # The first call starts the node.


def has_joined(members: int) -> bool:
    health = own.health()
    return bool(health.ready and (health.member or sum(each.alive for each in own.members()) == members))


def play(requests: list[Request], start: float) -> tuple[Counts, list[float]]:
    """Begins each request at its time after `start`, on the monotonic clock, which all processes share.

    Requests run on a pool of threads, so a slow one holds no other back. Also returns how late each began.
    """
    def perform(request: Request) -> float:
        def load(key: str) -> bytes:
            loaded.append(key)
            time.sleep(LOAD_MS / 1000)
            return bytes(request.size)

        late_ms = (time.monotonic() - start) * 1000 - request.t_ms
        if request.op == "get":
            own.get_or_load(request.key, load)
        elif request.op == "set":
            own.set(request.key, bytes(request.size))
        else:
            own.erase(request.key)
        return late_ms

    loaded: list[str] = []
    calls = []
    with concurrent.futures.ThreadPoolExecutor(64) as pool:
        for request in requests:
            time.sleep(max(start + request.t_ms / 1000 - time.monotonic(), 0))
            calls.append(pool.submit(perform, request))
    gets = sum(request.op == "get" for request in requests)
    return Counts(gets, len(loaded), own.stats().hits), [call.result() for call in calls]


@dataclasses.dataclass(eq=False)
class Node:
    process: concurrent.futures.ProcessPoolExecutor
    region: str
    port: int = 0
    host: str = "127.0.0.1"


class Nodes(contextlib.ExitStack):
    """The processes of one run. demo/network.py calls `start` and `end_all`."""

    def __init__(self, build: pathlib.Path, setup: Setup) -> None:
        super().__init__()
        self.build, self.setup = build, setup

    def start(self, name: str, region: str, *flags: str, timeout_min: float) -> Node:
        """Starts a member. `flags` are those of geolru-node, and hold the addresses of the proxies."""
        def values(flag: str) -> list[str]:
            return [each.removeprefix(flag) for each in flags if each.startswith(flag)]

        port = self.enter_context(reserved_port())
        process = self._open(name=name, region=region, listen=f"127.0.0.1:{port}", seeds=values("--seed="),
                             advertise=values("--advertise=")[0], copies=self.setup.copies,
                             serve_followers=self.setup.followers > 0)
        return Node(process, region, port)

    def follow(self, region: str, members: list[Node]) -> Node:
        seeds = [f"{each.host}:{each.port}" for each in members if each.region == region]
        return Node(self._open(follow=True, region=region, seeds=seeds), region)

    def end_all(self) -> None:
        self.close()

    def _open(self, **options: Any) -> concurrent.futures.ProcessPoolExecutor:
        process = self.enter_context(
            concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("spawn")))
        process.submit(open_own, self.build, capacity_bytes=self.setup.capacity_kib << 10, **options).result()
        return process


def run_real(build: pathlib.Path, setup: Setup, trace: list[Request], seed: int) -> tuple[Counts, float]:
    """Also returns the 99th percentile of how late the requests began, in milliseconds."""
    nodes = Nodes(build, setup)
    with Network(nodes) as network:
        members = [network.start(f"{region}-{i + 1}", region)
                   for i in range(setup.members) for region in REGIONS]
        followers = [nodes.follow(region, members) for _ in range(setup.followers) for region in REGIONS]
        eventually(lambda: all(node.process.submit(has_joined, len(members)).result()
                               for node in members + followers), "the cluster", every=0.2)
        requests: dict[Node, list[Request]] = {node: [] for node in followers or members}
        chance = random.Random(seed)
        for request in trace:
            near = [node for node in requests if node.region == request.region]
            requests[chance.choice(near)].append(request)
        start = time.monotonic() + JOIN_SECONDS
        plays = [node.process.submit(play, part, start) for node, part in requests.items()]
        results = [each.result() for each in plays]
    late_ms = [ms for _, part in results for ms in part]
    return total([counts for counts, _ in results]), statistics.quantiles(late_ms, n=100)[-1]


def run_simulated(build: pathlib.Path, setup: Setup, folder: pathlib.Path, seed: int) -> Counts:
    flags = {"--seed": seed, "--trace": folder / "trace.csv", "--round-trips": folder / "round-trips.csv",
             "--nodes-per-region": setup.members, "--copies": setup.copies,
             "--capacity-bytes": setup.capacity_kib << 10, "--load-ms": LOAD_MS, "--ttl": TTL,
             **({"--followers-per-region": setup.followers} if setup.followers else {})}
    command = [str(build / "demo/geolru-sim"), "--json", *(f"{flag}={each}" for flag, each in flags.items())]
    report = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    return total([Counts(region["gets"], region["loads"]["run"], region["answered"]["this_node"])
                  for region in report["regions"]])


def compare(build: pathlib.Path, setup: Setup, trace: list[Request], folder: pathlib.Path, seed: int) -> bool:
    """Prints a row of the table, and returns whether both sides agree."""
    simulated = run_simulated(build, setup, folder, seed)
    real, late_ms = run_real(build, setup, trace, seed)
    if simulated.gets != real.gets:
        sys.exit(f"The simulator made {simulated.gets:,} reads, but the trace has {real.gets:,}.")
    pairs = list(zip(real.percentages(), simulated.percentages()))
    cells = [setup.members, setup.copies, f"{setup.capacity_kib:,}", setup.followers,
             *(f"{ours:.1f} % | {theirs:.1f} % | {theirs - ours:+z.1f}" for ours, theirs in pairs),
             f"{late_ms:.0f}"]
    print("| " + " | ".join(map(str, cells)) + " |", flush=True)
    return all(abs(theirs - ours) <= POINTS_MAX for ours, theirs in pairs)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("build", type=pathlib.Path, help="a Meson build folder with the demo and Python")
    parser.add_argument("--seconds", type=float, default=60, help="length of the trace (60)")
    parser.add_argument("--rate", type=float, default=500, help="requests a second in all regions (500)")
    parser.add_argument("--seed", type=int,
                        default=int(os.environ.get("GEOLRU_TEST_SEED") or random.getrandbits(32)))
    parser.add_argument("--keep", type=pathlib.Path, metavar="DIR", help="keeps the simulator's inputs here")
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # Unwinds, which ends the nodes.
    trace = make_trace(arguments.seed, arguments.seconds, arguments.rate)
    print(f"seed {arguments.seed}: {len(trace):,} requests for {len({each.key for each in trace}):,} keys\n")
    columns = ["members", "copies", "KiB each", "followers", "no loader, real", "simulated", "difference",
               "own memory, real", "simulated", "difference", "p99 of late starts, ms"]
    print("| " + " | ".join(columns) + " |\n" + "| --- " * len(columns) + "|", flush=True)
    with tempfile.TemporaryDirectory() as temporary:
        folder = arguments.keep or pathlib.Path(temporary)
        folder.mkdir(parents=True, exist_ok=True)
        write_inputs(folder, trace)
        agree = [compare(arguments.build.resolve(), each, trace, folder, arguments.seed) for each in SETUPS]
    if not all(agree):
        sys.exit(f"The simulator differs from real processes by more than {POINTS_MAX} points.")


if __name__ == "__main__":
    main()
