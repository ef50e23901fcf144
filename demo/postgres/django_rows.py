"""Counts the old rows that Django's `get` and `set` leave in the cache, with and without `database_keys`."""
# mypy: no-warn-unused-ignores
import contextlib
import logging
import time
from typing import Any

from django.conf import settings  # type: ignore
from django.core.cache import caches  # type: ignore

from old_rows import Process
from rig import HOST, REPLICA_LAG_SECONDS, Databases, Link, free_port, wait_until
from service import Database, commit_update

PREFIXES = {"without database_keys": "plain", "with database_keys": "row"}
PERIOD_SECONDS = REPLICA_LAG_SECONDS + 3
FIRST_ITEM = 500  # The other parts of the demo use the earlier ones.


class Site:
    """A Django process that knows nothing of loads."""

    def __init__(self, dsn: str, options: dict[str, Any]) -> None:
        logging.getLogger("geolru").setLevel(logging.ERROR)
        rules = {"database_keys": [":1:row:"], "source_lag": REPLICA_LAG_SECONDS}
        settings.configure(CACHES={"default": {
            "BACKEND": "geolru.django.GeolruCache", "TIMEOUT": 3600, "OPTIONS": options | rules}})
        self._source = Database(dsn)
        caches["default"].cache.wait_ready()

    def is_up_to_date(self) -> bool:
        return any(region.age < 1 for region in caches["default"].cache.staleness())

    def read(self, prefix: str, items: range) -> list[int]:
        return [self._read(f"{prefix}:{item}", item) for item in items]

    def update(self, items: range) -> None:
        commit_update(self._source, items)
        caches["default"].delete_many([f"{prefix}:{item}" for prefix in PREFIXES.values() for item in items])

    def _read(self, key: str, item: int) -> int:
        version: int | None = caches["default"].get(key)
        if version is None:
            version = int(self._source.run("SELECT version FROM items WHERE id = %s", item)[0])
            caches["default"].set(key, version)
        return version


def show(databases: Databases, link: Link, rows: int) -> bool:
    """Prints the old rows after each fault. Returns False if one has stayed despite `database_keys`."""
    print(f"== Old rows that Django's get and set leave, of {rows} updated ones")
    print(f"{'':30}", *PREFIXES, sep="   ")
    passed = True
    with contextlib.ExitStack() as stack:
        port = free_port()
        seed = f"{HOST}:{link.route_to(port)}"
        near = Process(stack, databases.primary_dsn, Site, region="eu-west", listen=f"{HOST}:{port}",
                       advertise=seed)
        far = Process(stack, databases.replica_dsn, Site, region="us-east", seeds=[seed])

        def await_link() -> None:
            wait_until("the regions are linked", lambda: all(
                each.call(Site.is_up_to_date) for each in (near, far)))

        faults = [(f"The replica lags by {REPLICA_LAG_SECONDS} s", False, 0.3),
                  (f"The regions are cut for {PERIOD_SECONDS + 1} s", True, PERIOD_SECONDS + 1)]
        for index, (name, is_cut, reads_after) in enumerate(faults):
            items = range(FIRST_ITEM + index * rows, FIRST_ITEM + (index + 1) * rows)
            await_link()
            with link.cut() if is_cut else contextlib.nullcontext():
                near.call(Site.update, items)
                time.sleep(reads_after)
                for prefix in PREFIXES.values():
                    far.call(Site.read, prefix, items)
            await_link()
            time.sleep(PERIOD_SECONDS + 2)
            current = [databases.version(item) for item in items]
            old = {way: sum(len(set(versions)) > 1 for versions in zip(
                current, near.call(Site.read, prefix, items), far.call(Site.read, prefix, items)))
                for way, prefix in PREFIXES.items()}
            print(f"{name:30}", *(f"{old[way]:{len(way)}}" for way in PREFIXES), sep="   ")
            passed &= old["with database_keys"] == 0
    return passed
