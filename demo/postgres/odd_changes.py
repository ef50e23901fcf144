"""Makes the changes that a change stream easily misses, and checks that no old row outlives them."""
import contextlib
import time
from collections.abc import Callable

import geolru
import psycopg2  # type: ignore

import change_stream
from rig import Databases, Link, in_background, wait_until
from service import Database, Items

ROWS = range(5)


def show(databases: Databases, link: Link) -> bool:
    """Prints the old rows after each change. It runs last, since it empties the table."""
    def follow() -> None:
        with contextlib.suppress(psycopg2.Error):  # The stream ends with the database.
            change_stream.erase_changed_items(databases.primary_dsn, cache, items.key, 0)

    def update_behind_stalled_standby() -> None:
        primary.run("ALTER SYSTEM SET synchronous_standby_names = 'walreceiver'")
        primary.run("SELECT pg_reload_conf()")
        wait_until("the standby is synchronous", lambda: primary.run(
            "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'")[0])
        with link.cut():
            writer = in_background(primary.run, "UPDATE items SET version = version + 1")
            for _ in range(15):
                time.sleep(0.1)
                list(map(items.read, ROWS))
        writer.join()

    def run(*statements: str) -> Callable[[], object]:
        return lambda: [primary.run(statement) for statement in statements]

    changes = {
        "DELETE": run("DELETE FROM items WHERE id = 0"),
        "A bigint key": run("ALTER TABLE items ALTER id TYPE bigint", "UPDATE items SET version = 7"),
        "No replica identity": run("ALTER TABLE items REPLICA IDENTITY NOTHING",
                                   "DELETE FROM items WHERE id = 1"),
        "After a binary message": run("SELECT pg_logical_emit_message(true, 'other', '\\xff80'::bytea)",
                                      "UPDATE items SET version = 8"),
        "A stalled synchronous standby": update_behind_stalled_standby,
        "TRUNCATE ... CASCADE": run("CREATE TABLE orders (item bigint REFERENCES items)",
                                    "TRUNCATE items CASCADE"),
    }
    print("== Old rows after changes that only the change stream erases")
    primary, reader, cache = databases.primary, Database(databases.primary_dsn), geolru.Cache(ttl=3600)
    items, passed = Items(cache, reader, "item", with_as_of=False), True
    cache.set("session", "Ada")
    wait_until("the slot is free", lambda: not primary.run(
        "SELECT bool_or(active) FROM pg_replication_slots WHERE slot_name = %s", change_stream.SLOT)[0])
    primary.run("SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = %s",
                change_stream.SLOT)
    primary.run("SELECT pg_create_logical_replication_slot(%s, 'test_decoding')", change_stream.SLOT)
    in_background(follow)
    for name, change in changes.items():
        list(map(items.read, ROWS))
        change()
        position, = primary.run("SELECT pg_current_wal_insert_lsn()")
        wait_until("the change stream has caught up", lambda: primary.run(
            "SELECT confirmed_flush_lsn >= %s FROM pg_replication_slots", position)[0])
        old = sum(items.read(item) != reader.run("SELECT (SELECT version FROM items WHERE id = %s)", item)[0]
                  for item in ROWS)
        print(f"{name:30}{old:4}")
        passed &= old == 0 and "session" in cache
    return passed
