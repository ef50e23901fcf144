#!/usr/bin/env python3
"""tests/bench/kept_counters.py BUILD: increments 200 counters in a full region of three servers, during a
flood of new keys and rolling restarts, with and without snapshots. Fails if a reply is not the next number.
"""
import argparse
import concurrent.futures
import contextlib
import itertools
import pathlib
import random
import sys
import tempfile
import time

sys.path[:0] = [str(pathlib.Path(__file__).resolve().parents[1] / each) for each in ("server", "support")]

from harness import World  # noqa: E402
from rig import eventually, reserved_port  # noqa: E402

COUNTERS = 200
PAGE = b"." * 1000


def restart(server):
    server.stop()
    server.start()
    eventually(lambda: server.http("/readyz")[0] == 200, "the restarted server")


def count(servers, increments, draw):
    """Like a load balancer, sends nothing to the server that restarts. Returns wrong replies and restarts."""
    pages, sums, wrong, done = itertools.count(), [0] * COUNTERS, 0, 0
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        for restarts, absent in enumerate(itertools.cycle(servers)):
            if done >= increments:
                return wrong, restarts
            clients = [each.connect() for each in servers if each is not absent]
            restarting, until = pool.submit(restart, absent), done + 10_000
            while done < until or not restarting.done():
                counter = done % COUNTERS
                _, reply = draw.choice(clients).pipeline([["SET", f"page:{next(pages)}", PAGE],
                                                          ["INCR", f"counter:{counter}"]])
                wrong += reply != sums[counter] + 1
                sums[counter], done = reply, done + 1
            restarting.result()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=pathlib.Path)
    parser.add_argument("--increments", type=int, default=100_000)
    parser.add_argument("--seed", type=int, default=1)
    given = parser.parse_args()
    print("seed", given.seed)
    failed = False
    for has_snapshots in (False, True):
        with tempfile.TemporaryDirectory(prefix="geolru-") as folder, contextlib.ExitStack() as stack:
            world = World(given.build.resolve(), pathlib.Path(folder))
            stack.callback(world.stop)
            addresses = [f"127.0.0.1:{stack.enter_context(reserved_port())}" for _ in range(3)]
            for number, address in enumerate(addresses):
                world.start("--listen", address, "--seeds", ",".join(addresses), "--capacity", "2MiB",
                            "--http", "any", *["--snapshot-dir", f"{folder}/{number}"] * has_snapshots)
            for server in world.servers:
                server.wait_for_links(2)
                client = server.connect()
                for batch in range(30):
                    client.pipeline([["SET", f"{server.port}:{batch}:{i}", PAGE] for i in range(100)])
                    time.sleep(0.01)
            wrong, restarts = count(world.servers, given.increments, random.Random(given.seed))
            print(f"{'with' if has_snapshots else 'without'} snapshots: {wrong} wrong replies to at least "
                  f"{given.increments} increments, through {restarts} restarts", flush=True)
            failed = failed or wrong != 0
    return failed


sys.exit(main())
