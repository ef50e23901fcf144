"""Turns PostgreSQL's logical replication into erases, so that no commit depends on its writer's erase.

The primary needs `wal_level = logical` and a slot:

    SELECT pg_create_logical_replication_slot('geolru', 'test_decoding');

The slot advances only after other regions have the erases. If this process dies earlier, its successor gets
the same changes again. PostgreSQL keeps its log for the slot meanwhile, also during a partition, up to
`max_slot_wal_keep_size`.
"""
# mypy: no-warn-unused-ignores
import collections
import contextlib
import dataclasses
import logging
import os
import re
import select
from collections.abc import Callable

import geolru
import psycopg2.extras  # type: ignore

from service import TAG, Database

SLOT = "geolru"

_CHANGE = re.compile(r'table ((?:"[^"]*"|[^":])+): (\w+):')
# An update that changes the primary key names both the old and the new one.
_ID = re.compile(r" id\[(?:smallint|integer|bigint)\]:(-?\d+)")
# A transaction holds the lock on its own id until its commit is visible.
_INVISIBLE = """SELECT array_agg(transactionid::text) FROM pg_locks
                WHERE locktype = 'transactionid' AND mode = 'ExclusiveLock' AND granted"""
_IS_ITEMS = "SELECT 'items'::regclass IN (to_regclass(%s), pg_partition_root(to_regclass(%s)))"


@dataclasses.dataclass
class Transaction:
    """What remains to be erased for one transaction."""

    id: str
    items: set[int] = dataclasses.field(default_factory=set)
    changes_all: bool = False
    position: int = 0

    def has_changes(self) -> bool:
        return bool(self.items) or self.changes_all

    def add(self, change: str, is_items: Callable[[str], bool]) -> None:
        if not (parsed := _CHANGE.match(change)):
            self._add_unknown("a line of an unknown form")
        elif any(map(is_items, re.findall(r'(?:"[^"]*"|[^", ])+', parsed[1]))):  # TRUNCATE lists its tables.
            if parsed[2] == "TRUNCATE":
                self.changes_all = True
            elif found := _ID.findall(change):
                self.items.update(map(int, found))
            else:
                self._add_unknown(f"a change ({parsed[2]}) without an integer id")

    def _add_unknown(self, what: str) -> None:
        if not self.changes_all:
            logging.warning("The change stream has %s, so all items are erased", what)
        self.changes_all = True

    def erase(self, cache: geolru.Cache, key_of: Callable[[int], str]) -> str:
        """Returns the token of the last erase. A `clear` would also end the sessions in the cache."""
        if self.changes_all:
            token = cache.erase_tag(TAG)
            # Rows that were cached without the tag can be found only by their keys, and only on this node.
            prefix = os.path.commonprefix([key_of(0), key_of(1)])
            if keys := [found.key for found in cache.scan(prefix)] if prefix else []:
                token = cache.erase_many(keys)
        else:
            token = cache.erase_many(map(key_of, self.items))
        self.items, self.changes_all = set(), False
        return token


def erase_changed_items(dsn: str, cache: geolru.Cache, key_of: Callable[[int], str],
                        other_regions: int) -> None:
    """Erases the key of each item that a transaction has changed. Runs until a connection fails."""
    connection = psycopg2.connect(dsn, connection_factory=psycopg2.extras.LogicalReplicationConnection)
    with (contextlib.closing(connection), contextlib.closing(Database(dsn)) as primary,
          connection.cursor() as stream):
        tables: dict[str, bool] = {}

        def is_items(table: str) -> bool:
            if table not in tables:
                tables[table] = bool(primary.run(_IS_ITEMS, table, table)[0])
            return tables[table]

        # psycopg2 would raise for a logical message with binary content, so the lines are decoded here.
        encoding = psycopg2.extensions.encodings[connection.encoding]
        stream.start_replication(SLOT, status_interval=1)
        committed: collections.deque[Transaction] = collections.deque()
        token = ""  # The latest erase. A region that has it also has the earlier ones.
        latest: tuple[str, int] | None = None  # That token, and the log position up to which it covers all.
        awaited: tuple[str, int] | None = None
        while True:
            # PostgreSQL sends a transaction's changes only after its commit.
            if (message := stream.read_message()) is None:
                select.select([stream], [], [], 0.1)
            elif (line := message.payload.decode(encoding, "replace")).startswith("BEGIN"):
                transaction = Transaction(line.split()[1])
                # Any other table may have become a partition since the last transaction.
                tables = {table: True for table, is_ours in tables.items() if is_ours}
                continue
            elif line.startswith("COMMIT"):
                transaction.position = message.data_start
                committed.append(transaction)
            elif not line.startswith("message:"):
                transaction.add(line, is_items)
                continue

            # A commit that waits for a synchronous standby is not visible yet. An erase now would be useless,
            # since the next reader would load the old row again.
            if changing := [each for each in committed if each.has_changes()]:
                invisible = primary.run(_INVISIBLE)[0] or ()
                for each in changing:
                    if each.id not in invisible:
                        token = each.erase(cache, key_of)
            while committed and not committed[0].has_changes():
                latest = token, committed.popleft().position

            # The wait does not block, so a region that is cut off does not delay the erases of the others.
            if awaited is None:
                awaited, latest = latest, None
            if awaited and (not awaited[0] or cache.wait(awaited[0], other_regions, timeout=0)):
                stream.send_feedback(flush_lsn=awaited[1], force=True)
                awaited = None
