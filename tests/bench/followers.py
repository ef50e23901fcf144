#!/usr/bin/env python3
"""Measures followers from Python, on real processes. Both sides of a ratio take turns in one run.

    tools/build build python && tests/bench/followers.py build [PART...]

memory  what 50 MB of values add to eight workers that each read 5 MB, as followers and as members
hit     a hit on a follower and on a member
trips   a miss and a confirmed set, against redis-py with Valkey
deploy  stale reads and lost increments while three members restart in turn
writes  the rate of writes at which one member's thread is full
"""
import argparse
import collections
import concurrent.futures
import contextlib
import functools
import importlib
import multiprocessing
import os
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any

from server import Process, Subject, eventually, find_peer, reserved_port, running

VALUE = b"x" * 100
Worker = concurrent.futures.ProcessPoolExecutor
own: Any = None  # The cache of a worker process.


def open_cache(seeds: list[str], follow: bool = True, **options: Any) -> Any:
    cache = importlib.import_module("geolru").Cache(
        seeds=seeds, follow=follow, capacity_bytes="256MiB", codec="raw", ttl=3600, **options)
    eventually(lambda: cache.health().warm)
    return cache


def open_own(seeds: list[str], **options: Any) -> None:
    global own
    own = open_cache(seeds, **options)


class Fleet(contextlib.ExitStack):
    """Owns the processes of one measurement."""

    def address(self) -> str:
        return f"127.0.0.1:{self.enter_context(reserved_port())}"

    def member(self, address: str, *seeds: str) -> Process:
        variables = {"GEOLRU_LISTEN": address, "GEOLRU_NAME": address, "GEOLRU_SEEDS": ",".join(seeds),
                     "GEOLRU_CAPACITY_BYTES": "256MiB", "PYTHONPATH": sys.path[0]}
        process = Process([sys.executable, "-m", "geolru"], variables, stderr=subprocess.DEVNULL)
        self.enter_context(process)
        with open_cache([], listen=address, log=lambda *line: None) as probe:
            eventually(lambda: probe.health().member == address)
        return process

    def worker(self, seeds: list[str], **options: Any) -> Worker:
        worker = self.enter_context(Worker(1, multiprocessing.get_context("spawn")))
        worker.submit(open_own, seeds, **options).result()
        return worker


def write_share(share: int) -> None:
    own.confirm([own.set(f"{share}:{number}", os.urandom(1000)) for number in range(6250)][-1])


def read_share(share: int) -> int:
    return sum(len(own.fetch(f"{share}:{number}")) for number in range(5000))


def memory(build: pathlib.Path) -> None:
    for follow in (True, False):
        with Fleet() as fleet:
            address = fleet.address()
            pids = [fleet.member(address).pid] if follow else []
            workers = [fleet.worker([], follow=follow, listen=address) for _ in range(8)]
            pids += [worker.submit(os.getpid).result() for worker in workers]
            before = sum(Subject(pid, 0).resident_bytes() for pid in pids)
            for step in (write_share, read_share):
                for share, worker in enumerate(workers):
                    worker.submit(step, share).result()
            added = sum(Subject(pid, 0).resident_bytes() for pid in pids) - before
            print(f"memory of eight {'followers and their member' if follow else 'members'}: "
                  f"+{added / 2**20:.0f} MiB")


def compare(title: str, count: int, *calls: Callable[[str], object]) -> None:
    """Prints the median times of two calls, and the median of their ratios."""
    def microseconds(call: Callable[[str], object]) -> float:
        began = time.perf_counter()
        for key in keys:
            call(key)
        return (time.perf_counter() - began) / count * 1e6

    keys = [f"key:{number % 1000}" for number in range(count)]
    rounds = [[microseconds(call) for call in calls] for _ in range(101)]
    ours, theirs = map(statistics.median, zip(*rounds))
    print(f"{title}: {ours:.3f} ÷ {theirs:.3f} µs, ratio {statistics.median(a / b for a, b in rounds):.2f}")


def hit(build: pathlib.Path) -> None:
    with Fleet() as fleet:
        address = fleet.address()
        member = fleet.enter_context(open_cache([], False, listen=address, serve_followers=True))
        member.set_many({f"key:{number}": VALUE for number in range(1000)})
        compare("hit, follower ÷ member", 10_000, fleet.enter_context(open_cache([address])).get, member.get)


def trips(build: pathlib.Path) -> None:
    with tempfile.TemporaryDirectory() as folder, Fleet() as fleet:
        fleet.member(address := fleet.address())
        follower = fleet.enter_context(open_cache([address], confirm_writes=True))
        peer = fleet.enter_context(running(program := find_peer(build, folder), folder, "--save", ""))
        client = importlib.import_module("redis").Redis("127.0.0.1", peer.port)
        sides = f"follower ÷ redis-py with {pathlib.Path(program).name}"
        compare(f"miss, {sides}", 200, follower.get, client.get)
        compare(f"confirmed set, {sides}", 200, functools.partial(follower.set, value=VALUE),
                functools.partial(client.set, value=VALUE, ex=3600))


def read_after_writes(seeds: list[str], count: int) -> dict[str, int]:
    """The reader holds a copy of each key, and prefers another member than the writer."""
    seen = collections.Counter(current=0, stale=0, missed=0, unconfirmed=0)
    with open_cache(seeds, listen=seeds[-1]) as reader:
        for number in range(count):
            key, value = f"key:{number % 100}", b"%d" % number
            is_confirmed, found = own.confirm(own.set(key, value)), reader.get(key)
            outcome = "current" if found == value else "stale" if found else "missed"
            seen[outcome if is_confirmed else "unconfirmed"] += 1
    return dict(seen)


def increment(count: int) -> list[int]:
    sums = []
    for _ in range(count):
        with contextlib.suppress(TimeoutError):
            sums.append(own.increment("counter"))
    return sums


def deploy(build: pathlib.Path, count: int = 100_000) -> None:
    with Fleet() as fleet:
        seeds = [fleet.address() for _ in range(3)]
        members = [fleet.member(address, *seeds[:place]) for place, address in enumerate(seeds)]
        writer, *counters = (fleet.worker(seeds, listen=address) for address in seeds)
        reads = writer.submit(read_after_writes, seeds, count)
        increments = [worker.submit(increment, count // 2) for worker in counters]
        restarts = 0
        with Fleet() as successors:
            while not (reads.done() and all(each.done() for each in increments)):
                time.sleep(1)
                members[place := restarts % 3].stop()
                members[place] = successors.member(seeds[place], *seeds)
                restarts += 1
            with open_cache(seeds) as cache:
                total = cache.increment("counter", 0)
            for worker in (writer, *counters):
                worker.shutdown()
        sums = [number for each in increments for number in each.result()]
        print(f"through {restarts} restarts, reads after a write: {reads.result()}\n"
              f"increments: {len(sums):,} answered, {count - len(sums)} failed, "
              f"{len(sums) - len(set(sums))} repeated sums, counter at {total:,}")


def write_for(seconds: float, batch: int) -> int:
    count, end = 0, time.monotonic() + seconds
    while time.monotonic() < end:
        own.set_many({f"key:{(count + number) % 10_000}": VALUE for number in range(batch)})
        count += batch
    return count


def writes(build: pathlib.Path, seconds: float = 4) -> None:
    """The member's other threads are idle, so its CPU time is that of the network thread."""
    with Fleet() as fleet:
        member = Subject(fleet.member(address := fleet.address()).pid, 0)
        workers = [fleet.worker([address], confirm_writes=True) for _ in range(8)]
        for batch in (1, 100):
            before = member.cpu_seconds()
            count = sum(each.result() for each in [one.submit(write_for, seconds, batch) for one in workers])
            busy = member.cpu_seconds() - before
            print(f"confirmed sets, {batch} a call: {count / seconds:,.0f}/s take {busy / seconds:.0%} "
                  f"of the member's thread, which extrapolates to {count / busy:,.0f}/s")


def main() -> None:
    parts: dict[str, Callable[[pathlib.Path], None]] = {
        "memory": memory, "hit": hit, "trips": trips, "deploy": deploy, "writes": writes}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("build", type=pathlib.Path)
    parser.add_argument("parts", nargs="*", metavar="PART")
    arguments = parser.parse_args()
    if not set(arguments.parts) <= set(parts):
        parser.error(f"the parts are {', '.join(parts)}")
    sys.path.insert(0, str(arguments.build.resolve() / "bindings/python"))
    for name in arguments.parts or parts:
        parts[name](arguments.build.resolve())


if __name__ == "__main__":
    main()
