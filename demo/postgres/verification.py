"""Shows that `verify_share` raises no false alarm under steady writes, and repairs a row changed by hand.

A node makes at most eight first checks a second, so this process holds many small nodes, in two regions.
"""
import contextlib
import random
import threading
import time

import geolru

from rig import HOST, ITEMS, Databases, running, wait_until
from service import Items, commit_update

CHANGED_BY_HAND = ITEMS - 1
BUSY_ITEMS = range(ITEMS - 201, CHANGED_BY_HAND)
# A writer pauses this long between its commit and its erase, so some checks meet a row whose erase is due.
ERASE_DELAY_SECONDS = 0.1


class Cluster:
    """Even nodes read the primary, and odd nodes the replica. Each verifies as many hits as it may."""

    def __init__(self, stack: contextlib.ExitStack, databases: Databases, nodes: int) -> None:
        self._databases = databases
        self._caches: list[geolru.Cache] = []
        self.readers: list[Items] = []
        self.writes = 0
        seeds: list[str] = []
        for index in range(nodes):
            region, source = ("us-east", databases.replica) if index % 2 else ("eu-west", databases.primary)
            cache = stack.enter_context(geolru.Cache(
                capacity_bytes="4MiB", ttl=3600, region=region, name=f"node-{index}", listen=f"{HOST}:0",
                seeds=seeds, verify_share=1))
            cache.wait_ready()
            seeds = seeds or [member.address for member in cache.members() if member.self]
            self._caches.append(cache)
            self.readers.append(Items(cache, source, "item"))

    def total(self, counter: str) -> int:
        return sum(cache.stats()[counter] for cache in self._caches)

    def write_steadily(self, stop: threading.Event) -> None:
        while not stop.is_set():
            item = random.choice(BUSY_ITEMS)
            commit_update(self._databases.primary, range(item, item + 1))
            time.sleep(ERASE_DELAY_SECONDS)
            self._caches[0].erase(self.readers[0].key(item))
            self.writes += 1

    def read_for_a_second(self) -> None:
        for _ in range(25):
            for reader in self.readers:
                reader.read(random.choice(BUSY_ITEMS))
            time.sleep(0.04)


def show(databases: Databases, nodes: int, checks: int) -> bool:
    """Prints the results. Returns False after a false mismatch, or if the changed row was not reported."""
    print(f"== Verification on {nodes} nodes, until they have made {checks:,} checks")
    with contextlib.ExitStack() as stack:
        cluster = Cluster(stack, databases, nodes)

        def has_checked_enough() -> bool:
            cluster.read_for_a_second()
            return cluster.total("verifications") >= checks

        with running(cluster.write_steadily):
            wait_until("the checks are made", has_checked_enough, seconds=60 + checks / nodes)
        false = cluster.total("verify_mismatches")
        print(f"Steady writes: {false} false mismatches in {cluster.total('verifications'):,} checks, "
              f"with {cluster.writes:,} writes and {cluster.total('loads_behind'):,} loads behind")

        reader = cluster.readers[0]
        old = reader.read(CHANGED_BY_HAND)
        commit_update(databases.primary, range(CHANGED_BY_HAND, CHANGED_BY_HAND + 1))
        began = time.monotonic()
        wait_until("the changed row is repaired", lambda: reader.read(CHANGED_BY_HAND) != old)
        found = cluster.total("verify_mismatches") - false
        print(f"A row changed by hand: {found} mismatch, repaired after {time.monotonic() - began:.1f} s")
    return false == 0 and found == 1
