"""A service that caches rows of PostgreSQL, and may read them from a replica. This is the part to copy."""
# mypy: no-warn-unused-ignores
import threading
from typing import Any

import geolru
import psycopg2  # type: ignore

SCHEMA = """
    CREATE TABLE items (id integer PRIMARY KEY, version integer NOT NULL DEFAULT 0);
    CREATE TABLE heartbeat AS SELECT clock_timestamp() AS at;
"""

TAG = "table:items"
"""Every cached row has the tag of its table, so that one write can erase them all."""


class Database:
    """One connection, on which each statement commits by itself. Thread-safe."""

    def __init__(self, dsn: str) -> None:
        self._connection = psycopg2.connect(dsn)
        self._connection.autocommit = True

    def run(self, statement: str, *arguments: object) -> Any:
        """Returns the first row of the result, or None."""
        with self._connection.cursor() as cursor:
            cursor.execute(statement, arguments)
            return cursor.fetchone() if cursor.description else None

    def close(self) -> None:
        self._connection.close()


def beat(primary: Database, stop: threading.Event) -> None:
    """Writes the heartbeat. A replica that shows a heartbeat has every commit from before its time."""
    while not stop.wait(0.1):
        primary.run("UPDATE heartbeat SET at = clock_timestamp()")


class Items:
    """The versions of the items, cached under `prefix`. `source` is the database of this region."""

    def __init__(self, cache: geolru.Cache, source: Database, prefix: str, with_as_of: bool = True) -> None:
        self._cache = cache
        self._source = source
        self._prefix = prefix
        self._with_as_of = with_as_of

    def key(self, item: int) -> str:
        return f"{self._prefix}:{item}"

    def read(self, item: int) -> int | None:
        """Returns None if there is no such row."""
        def load(_key: str) -> geolru.Loaded:
            # One statement reads one snapshot, so the heartbeat is never newer than the row.
            version, at = self._source.run(
                "SELECT (SELECT version FROM items WHERE id = %s), at FROM heartbeat", item)
            return geolru.Loaded(version, as_of=at if self._with_as_of else None)

        version: int | None = self._cache.get_or_load(self.key(item), load, tags=TAG, refresh="caller")
        return version


def commit_update(primary: Database, items: range) -> None:
    """Changes the rows. The caller must then erase their keys."""
    primary.run("UPDATE items SET version = version + 1 WHERE id = ANY(%s)", list(items))
