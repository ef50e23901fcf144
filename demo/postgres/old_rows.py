"""Counts the old rows that stay in the cache after three faults, with a service process in each region.

Each process caches the same rows in three ways, under different keys, so all ways meet the same faults.
"""
import concurrent.futures
import contextlib
import logging
import multiprocessing
import os
import signal
import time
from collections.abc import Callable
from typing import Any

import geolru

import change_stream
from rig import HOST, REPLICA_LAG_SECONDS, Databases, Link, free_port, in_background, wait_until
from service import Database, Items, commit_update

PLAIN, AS_OF, STREAM = WAYS = "without as_of", "with as_of", "with as_of and the change stream"


class Service:
    """The state of one service process."""

    def __init__(self, dsn: str, options: dict[str, Any]) -> None:
        logging.getLogger("geolru").setLevel(logging.ERROR)  # The warnings would only report the faults.
        self._dsn = dsn
        self._source = Database(dsn)
        self._cache = geolru.Cache(ttl=3600, reach="region", **options)
        self._ways = {way: Items(self._cache, self._source, way, with_as_of=way != PLAIN) for way in WAYS}
        self._cache.wait_ready()

    def follow_changes(self) -> None:
        self._source.run("SELECT pg_create_logical_replication_slot(%s, 'test_decoding')", change_stream.SLOT)
        in_background(change_stream.erase_changed_items, self._dsn, self._cache, self._ways[STREAM].key, 1)

    def knows_other_region(self) -> bool:
        return bool(self._cache.staleness())

    def read(self, items: range) -> dict[str, list[int | None]]:
        return {way: [cached.read(item) for item in items] for way, cached in self._ways.items()}

    def update(self, items: range, is_killed: bool = False) -> str:
        commit_update(self._source, items)
        if is_killed:
            os.kill(os.getpid(), signal.SIGKILL)
        return self._cache.erase_many(cached.key(item) for cached in self._ways.values() for item in items)

    def has_applied(self, token: str) -> bool:
        return self._cache.wait_applied(token, timeout=0)


_services: dict[int, object] = {}  # By process id.


def _open_service(kind: type, dsn: str, options: dict[str, Any]) -> None:
    _services[os.getpid()] = kind(dsn, options)


def _call_service(method: Callable[..., Any], *arguments: object) -> Any:
    return method(_services[os.getpid()], *arguments)


class Process:
    """Runs a service of some `kind` in a process of its own, which `stack` ends."""

    def __init__(self, stack: contextlib.ExitStack, dsn: str, kind: type = Service, **options: Any) -> None:
        self._pool = stack.enter_context(concurrent.futures.ProcessPoolExecutor(
            1, multiprocessing.get_context("spawn")))
        self._pool.submit(_open_service, kind, dsn, options).result()

    def call(self, method: Callable[..., Any], *arguments: object) -> Any:
        return self._pool.submit(_call_service, method, *arguments).result()


class Regions:
    """The near region has the primary and makes all writes. The far region reads the replica."""

    def __init__(self, stack: contextlib.ExitStack, databases: Databases, link: Link) -> None:
        self._stack = stack
        self._databases = databases
        self._link = link
        # The far process only dials, and knows only the address across the link, so a cut is complete.
        port = free_port()
        self._seed = f"{HOST}:{link.route_to(port)}"
        self._near = Process(stack, databases.primary_dsn, region="eu-west", listen=f"{HOST}:{port}",
                             advertise=self._seed)
        self._far = Process(stack, databases.replica_dsn, region="us-east", seeds=[self._seed])
        wait_until("the regions are linked", lambda: self._near.call(Service.knows_other_region)
                   and self._far.call(Service.knows_other_region))
        self._near.call(Service.follow_changes)

    def update_behind_lag(self, items: range) -> None:
        self._far.call(Service.read, items)
        self._read_until_settled(items, self._near.call(Service.update, items))

    def update_during_cut(self, items: range) -> None:
        with self._link.cut():
            token = self._near.call(Service.update, items)
            time.sleep(2)
            self._far.call(Service.read, items)
            time.sleep(2)
        self._read_until_settled(items, token)

    def update_and_kill_writer(self, items: range) -> None:
        self._far.call(Service.read, items)
        writer = Process(self._stack, self._databases.primary_dsn, region="eu-west", seeds=[self._seed])
        with contextlib.suppress(concurrent.futures.BrokenExecutor):
            writer.call(Service.update, items, True)
        self._read_until_settled(items, None)

    def count_old(self, items: range) -> dict[str, int]:
        """Returns, for each way, the number of rows that either region serves in an old version."""
        current = [self._databases.version(item) for item in items]
        if not all(current):
            raise RuntimeError("the demo has failed to update its rows")
        near, far = (process.call(Service.read, items) for process in (self._near, self._far))
        return {way: sum(len(set(versions)) > 1 for versions in zip(current, near[way], far[way]))
                for way in WAYS}

    def _read_until_settled(self, items: range, token: str | None) -> None:
        """Keeps reading in the far region, until it has all commits and erases, and a second more."""
        primary = self._databases.primary
        position, = primary.run("SELECT pg_current_wal_insert_lsn()")
        moment = time.time() + 1

        def is_settled() -> bool:
            self._far.call(Service.read, items)
            return (self._databases.replica_has(moment)
                    and (token is None or self._far.call(Service.has_applied, token))
                    and primary.run("SELECT confirmed_flush_lsn >= %s FROM pg_replication_slots "
                                    "WHERE slot_name = %s", position, change_stream.SLOT)[0])

        wait_until("the replica and the change stream have caught up", is_settled)


def show(databases: Databases, link: Link, rows: int) -> bool:
    """Prints the old rows after each fault. Returns False if the cache has kept one that it must not."""
    print(f"== Old rows that stay in the cache, of {rows} updated ones")
    print(f"{'':30}", *WAYS, sep="   ")
    passed = True
    with contextlib.ExitStack() as stack:
        regions = Regions(stack, databases, link)
        faults = [  # Each with the ways that must leave no old row.
            (f"The replica lags by {REPLICA_LAG_SECONDS} s", regions.update_behind_lag, [AS_OF, STREAM]),
            ("The regions are cut for 4 s", regions.update_during_cut, [AS_OF, STREAM]),
            ("A writer dies before its erase", regions.update_and_kill_writer, [STREAM]),
        ]
        for index, (name, update, cures) in enumerate(faults):
            items = range(index * rows, (index + 1) * rows)
            update(items)
            old = regions.count_old(items)
            print(f"{name:30}", *(f"{old[way]:{len(way)}}" for way in WAYS), sep="   ")
            passed &= not any(old[way] for way in cures)
    return passed
