#!/usr/bin/env python3
"""Measures how long the calls of workers take while one member of their region has everyday trouble.

    tools/deps bench && tools/build build && tests/bench/tail.py build [OTHER_BUILD...]

Three full members have the production configuration, and each zone has a worker. Calls begin at random times,
each on a thread of its own, so a slow call holds no other back. The database answers in 2 ms. Each build gets
a column, in milliseconds. The row of lost packets needs root and iptables, and is otherwise left out.
"""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import importlib
import itertools
import multiprocessing
import os
import pathlib
import random
import secrets
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from member_cost import set_all
from server import Subject, eventually, reserved_port, running

ZONES = "abc"
HELD = 2_000  # Of each kind. A worker reads each of these keys once, so every read needs a member.
MISSES = ("load new", "fetch absent")
READS = ("load held", "fetch held", "fetch session", *MISSES)
WRITES = ("set",)
PRODUCTION = ["--region", "eu", "--copies", "2", "--capacity", "16MiB", "--max-ttl", "14d",
              "--database-keys", "row:", "--source-lag", "1s", "--session-keys", "session:",
              "--kept-keys", "session:", "--log-level", "error"]

own: Any = None  # The cache of a worker process.
numbers = {kind: itertools.count() for kind in READS + WRITES}


@dataclasses.dataclass
class Call:
    kind: str
    began: float
    ms: float
    is_right: bool


def query(key: str) -> bytes:
    time.sleep(0.002)
    return b"row"


def open_own(build: pathlib.Path, **options: Any) -> None:
    global own
    sys.path.insert(0, str(build / "bindings/python"))
    own = importlib.import_module("geolru").Cache(
        follow=True, region="eu", max_ttl="14d", ttl="10m", source_lag="1s", codec="raw", confirm_writes=True,
        log=lambda *line: None, **options)
    eventually(lambda: own.health().ready)
    own.get_or_load(f"row:timed{os.getpid()}", query)


def own_member() -> str:
    return str(own.health().member)


def is_right(kind: str) -> bool:
    number = next(numbers[kind])
    new, held = f"new{os.getpid()}-{number}", f"held{number % HELD}"
    calls: dict[str, Callable[[], object]] = {
        "load held": lambda: own.get_or_load("row:" + held, query) != b"row",
        "load new": lambda: own.get_or_load("row:" + new, query) == b"row",
        "fetch held": lambda: own.fetch("page:" + held),
        "fetch absent": lambda: own.fetch("page:" + new) is None,
        "fetch session": lambda: own.fetch("session:" + held, timeout=5),
        "set": lambda: own.set("session:" + new, bytes(100)),
    }
    with contextlib.suppress(TimeoutError):
        return bool(calls[kind]())
    return False


def make_calls(kinds: tuple[str, ...], rate: float, start: float, end: float, seed: int) -> list[Call]:
    """Makes `rate` calls a second between two times of the monotonic clock, which all processes share."""
    def timed(kind: str) -> None:
        began = time.monotonic()
        right = is_right(kind)
        calls.append(Call(kind, began, (time.monotonic() - began) * 1000, right))

    calls: list[Call] = []
    chance, threads, due = random.Random(seed), [], start
    while (due := due + chance.expovariate(rate)) < end:
        time.sleep(max(due - time.monotonic(), 0))
        threads.append(threading.Thread(target=timed, args=[chance.choice(kinds)]))
        threads[-1].start()
    for thread in threads:
        thread.join()
    return calls


def write_at(start: float) -> None:
    threading.Timer(start - time.monotonic(), is_right, ["set"]).start()


class Region(contextlib.ExitStack):
    """The members and workers of one build. The member of zone a gets the trouble."""

    def __init__(self, seed: int) -> None:
        super().__init__()
        self.members: list[Subject] = []
        self.workers: list[concurrent.futures.ProcessPoolExecutor] = []
        self.seeds = random.Random(seed)
        self.wrong = 0

    def start(self, build: pathlib.Path) -> None:
        folder = self.enter_context(tempfile.TemporaryDirectory())
        secret = pathlib.Path(folder, "secret")
        secret.write_text(secrets.token_hex(32), "ascii")
        links = [f"127.0.0.1:{self.enter_context(reserved_port())}" for _ in ZONES]
        for zone, link in zip(ZONES, links):
            self.members.append(self.enter_context(running(
                str(build / "server/geolru-server"), folder, *PRODUCTION, "--zone", zone, "--name", zone,
                "--secret-file", str(secret), "--listen", link, "--seed", links[0])))
        eventually(lambda: all("warm\n1" in each.cli("GEOLRU.HEALTH") for each in self.members), "the region")
        set_all(self.members[0], [f"old:{i}" for i in range(600_000)])
        time.sleep(12)  # Younger stubs are kept.
        for prefix in ("row", "page", "session"):
            set_all(self.members[1], [f"{prefix}:held{i}" for i in range(HELD)])
        for zone in ZONES:
            worker = concurrent.futures.ProcessPoolExecutor(1, multiprocessing.get_context("spawn"))
            self.workers.append(self.enter_context(worker))
            worker.submit(open_own, build, zone=zone, seeds=links, secret_file=secret).result()

    def measure(self, trouble: Callable[[float], None], seconds: float, rate: float,
                kinds: tuple[str, ...] = READS + WRITES) -> list[list[Call]]:
        """Returns the calls of each zone. `trouble` is called with the time at which the calls end."""
        eventually(lambda: self.workers[0].submit(own_member).result() == ZONES[0], "the worker's return")
        start = time.monotonic() + 3  # Second links have opened by then.
        end = start + seconds
        futures = [worker.submit(make_calls, kinds, rate, start, end, self.seeds.getrandbits(32))
                   for worker in self.workers]
        time.sleep(3)
        trouble(end)
        zones = [each.result() for each in futures]
        self.wrong += sum(not call.is_right for calls in zones for call in calls)
        return zones

    def pause(self, seconds: float) -> None:
        os.kill(self.members[0].pid, signal.SIGSTOP)
        time.sleep(seconds)
        os.kill(self.members[0].pid, signal.SIGCONT)


def p99(calls: list[Call], kinds: tuple[str, ...]) -> float:
    return statistics.quantiles([call.ms for call in calls if call.kind in kinds], n=100)[-1]


def pauses(region: Region, seconds: float) -> Iterator[tuple[str, float]]:
    def trouble(end: float) -> None:
        while time.monotonic() + 5 < end:
            time.sleep(4.7)
            region.pause(0.3)

    own_zone, *others = region.measure(trouble, seconds, 50)
    yield "A member pauses for 300 ms every 5 s: p99 of its worker's reads and loads", p99(own_zone, READS)
    yield "The same: p99 of misses in other zones", p99(sum(others, []), MISSES)


def freeze(region: Region, seconds: float) -> Iterator[tuple[str, float]]:
    def trouble(end: float) -> None:
        time.sleep(1)
        region.pause(5)

    calls = region.measure(trouble, seconds, 50)[0]
    yield "A member freezes for 5 s: p99 of its worker's reads and loads", p99(calls, READS)
    yield "The same: the worker's slowest write", max(call.ms for call in calls if call.kind in WRITES)


def loss(region: Region, seconds: float) -> Iterator[tuple[str, float]]:
    rule = ["INPUT", "-m", "statistic", "--mode", "random", "--probability", "0.01", "-j", "DROP"]

    def trouble(end: float) -> None:
        subprocess.run(["iptables", "-A", *rule], check=True)
        time.sleep(end - time.monotonic())
        subprocess.run(["iptables", "-D", *rule], check=True)

    calls = sum(region.measure(trouble, 3 * seconds, 8), [])
    yield "1 % of packets are lost: p99 of all calls of quiet workers", p99(calls, READS + WRITES)


def crash(region: Region, seconds: float) -> Iterator[tuple[str, float]]:
    """The member stops just before a write arrives, so that the write is surely unanswered."""
    eventually(lambda: region.workers[0].submit(own_member).result() == ZONES[0], "the worker's return")
    crash_at = time.monotonic() + 4
    region.workers[0].submit(write_at, crash_at - 0.02).result()

    def trouble(end: float) -> None:
        time.sleep(crash_at - 0.04 - time.monotonic())
        os.kill(region.members[0].pid, signal.SIGSTOP)
        time.sleep(0.04)
        os.kill(region.members[0].pid, signal.SIGKILL)

    calls = region.measure(trouble, 2, 80, ("fetch session", "load held"))[0]
    yield ("A member crashes during a write: median of the reads in the next 0.5 s",
           statistics.median(call.ms for call in calls if 0 <= call.began - crash_at < 0.5))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("builds", nargs="+", type=pathlib.Path, metavar="BUILD")
    parser.add_argument("--seconds", type=float, default=21, help="of each trouble (21)")
    parser.add_argument("--seed", type=int, default=random.getrandbits(32))
    arguments = parser.parse_args()
    # The rule that drops packets must never reach the host's own network.
    has_own_network = importlib.import_module("own_network").take_own_network()
    troubles = [pauses, freeze, *([loss] if has_own_network and shutil.which("iptables") else []), crash]
    print(f"seed {arguments.seed}", flush=True)
    rows: dict[str, list[float]] = {}
    for build in arguments.builds:
        with Region(arguments.seed) as region:
            region.start(build.resolve())
            for title, ms in (row for trouble in troubles for row in trouble(region, arguments.seconds)):
                rows.setdefault(title, []).append(ms)
            print(f"{build}: {region.wrong} calls failed or missed a held key; load {os.getloadavg()[0]:.1f}")
    print("| ms | " + " | ".join(map(str, arguments.builds)) + " |")
    print("| --- " * (len(arguments.builds) + 1) + "|")
    for title, figures in rows.items():
        print(f"| {title} | " + " | ".join(f"{ms:,.0f}" for ms in figures) + " |")


if __name__ == "__main__":
    main()
