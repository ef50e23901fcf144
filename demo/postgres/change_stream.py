"""Turns PostgreSQL's logical replication into erases, so that no commit depends on its writer's erase.

The primary needs `wal_level = logical` and a slot:

    SELECT pg_create_logical_replication_slot('geolru', 'test_decoding');

The slot advances only after other regions have the erases. If this process dies earlier, its successor gets
the same changes again. PostgreSQL keeps its log for the slot meanwhile, also during a partition.
"""
# mypy: no-warn-unused-ignores
import contextlib
import re
import select
from collections.abc import Callable

import geolru
import psycopg2.extras  # type: ignore

SLOT = "geolru"

# An update that changes the primary key names both the old and the new one.
_ID = re.compile(r" id\[integer\]:(-?\d+)")


def erase_changed_items(dsn: str, cache: geolru.Cache, key_of: Callable[[int], str],
                        other_regions: int) -> None:
    """Erases the key of each item that a transaction has changed. Runs until the connection fails."""
    connection = psycopg2.connect(dsn, connection_factory=psycopg2.extras.LogicalReplicationConnection)
    with contextlib.closing(connection), connection.cursor() as stream:
        stream.start_replication(SLOT, decode=True, status_interval=1)
        token = ""  # The latest erase. A region that has it also has the earlier ones.
        latest: tuple[str, int] | None = None  # That token and the log position, as of the latest commit.
        awaited: tuple[str, int] | None = None
        while True:
            # PostgreSQL sends a transaction's changes only after its commit.
            if (message := stream.read_message()) is None:
                select.select([stream], [], [], 0.1)
            elif message.payload.startswith("table public.items: TRUNCATE"):
                token = cache.clear()
            elif message.payload.startswith("table public.items:"):
                token = cache.erase_many(key_of(int(item)) for item in _ID.findall(message.payload))
            elif message.payload.startswith("COMMIT"):
                latest = token, message.data_start

            # The wait does not block, so a region that is cut off does not delay the erases of the others.
            if awaited is None:
                awaited, latest = latest, None
            if awaited and (not awaited[0] or cache.wait(awaited[0], other_regions, timeout=0)):
                stream.send_feedback(flush_lsn=awaited[1], force=True)
                awaited = None
