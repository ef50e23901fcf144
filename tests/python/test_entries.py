"""Tags, refreshes, stale values, batches, updates, scans and watches."""
import asyncio
import itertools
import queue
import sys
import threading

import pytest

import geolru
from rig import PATIENCE, eventually
from support import in_thread, never, output_of, python
from test_loads import Gate


def fail(key):
    raise ConnectionError("the database is down")


def test_an_erase_by_tag_reaches_another_region(cluster):
    eu, us = cluster["eu"], cluster["us"]

    @eu.cached(tags=["user:{user_id}"])
    def orders(user_id):
        return geolru.Loaded([user_id], ttl=300, tags="orders")

    assert (orders(1), orders(2)) == ([1], [2]) and eu.ttl(orders.cache_key(1)) <= 300
    eu.set("profile", 1, tags="user:1")
    assert us.wait_applied(eu.set("other", 1, tags=["u"]), PATIENCE)
    assert eu.wait_applied(us.erase_tag("user:1"), PATIENCE)
    assert set(eu) == set(us) == {orders.cache_key(2), "other"}
    eu.erase_tag("orders")
    assert list(eu) == ["other"]
    with pytest.raises(ValueError, match="tags"):
        eu.set("key", 1, tags=map(str, range(9)))


def test_nobody_waits_for_a_refresh(clock, caplog):
    cache, gate = geolru.Cache(clock=clock), Gate("new")
    results = iter([lambda key: "old", fail])

    @cache.cached(ttl=7200, refresh_after=10, ignore=["gate", "results"])
    def page():
        return next(results, gate)("key")

    assert page() == "old"
    clock.advance(11)
    assert page() == "old"
    eventually(lambda: "the database is down" in caplog.text and cache.stats().loads_failed)
    # The back-off begins a moment after the failure is counted, so no single advance is sure to pass it.
    eventually(lambda: clock.advance(1) or page() == "old" and gate.entered.is_set())
    assert page() == "old"
    gate.opened.set()
    eventually(lambda: page() == "new")
    assert gate.calls == 1


def test_a_coroutine_is_refreshed_in_its_event_loop(clock):
    cache, versions = geolru.Cache(clock=clock, refresh_after=10), itertools.count()

    @cache.cached(ignore="versions")
    async def page():
        return next(versions), threading.get_ident()

    async def main():
        first = await page()
        clock.advance(11)
        assert await page() == first
        while (second := await page()) == first:
            await asyncio.sleep(0.01)
        return second

    assert asyncio.run(main()) == [1, threading.get_ident()]


def test_an_expired_value_stands_in_for_a_failed_or_slow_load(clock, caplog):
    cache, gate = geolru.Cache(clock=clock, ttl=10, stale_if_error=60), Gate("new")
    cache.set_many({"key": "old", "erased": "old", "later": "old"})
    cache.erase("erased")
    clock.advance(11)
    assert cache.get("key") is None
    assert cache.get_or_load("key", fail) == asyncio.run(cache.aget_or_load("key", fail)) == "old"
    assert "ConnectionError: the database is down" in caplog.text
    with pytest.raises(ConnectionError):
        cache.get_or_load("erased", fail)
    assert cache.get_or_load("key", gate, wait_at_most=0.02) == "old"
    gate.opened.set()
    eventually(lambda: cache.get("key") == "new")
    clock.advance(60)
    with pytest.raises(ConnectionError):
        cache.get_or_load("later", fail)


def test_a_load_that_fails_after_its_caller_has_left_is_logged(clock, caplog):
    cache, gate = geolru.Cache(clock=clock, ttl=10, stale_if_error=60), Gate(LookupError("too late"))
    cache["key"] = "old"
    clock.advance(11)
    assert cache.get_or_load("key", gate, wait_at_most=0.01) == "old"
    gate.opened.set()
    eventually(lambda: "LookupError: too late" in caplog.text)


@pytest.mark.parametrize("codec", ["msgpack", "raw"])
def test_none_is_remembered_for_empty_ttl(clock, codec):
    cache = geolru.Cache(clock=clock, codec=codec, ttl=600)
    assert cache.get_or_load("key", lambda key: None, empty_ttl=5) is None
    assert cache.get_or_load("key", never, wait_at_most=0) is None and "key" not in cache
    clock.advance(5)
    assert cache.get_or_load("key", str.encode) == b"key"


def test_empty_ttl_covers_the_none_of_a_batch_and_of_loaded(clock):
    cache = geolru.Cache(clock=clock, ttl=600, empty_ttl=5)
    rows = {"bare": None, "tagged": geolru.Loaded(None, tags="t"), "chosen": geolru.Loaded(None, ttl=60)}
    assert cache.get_or_load_many(rows, lambda keys: rows) == {"tagged": None, "chosen": None}
    assert cache.get_or_load_many(rows, never) == {"tagged": None, "chosen": None}
    assert cache.get_or_load("single", lambda key: rows["tagged"], empty_ttl=2) is None
    assert [cache.ttl(key) for key in ("tagged", "chosen", "single")] == [5, 60, 2]
    clock.advance(5)
    assert cache.get_or_load("bare", str) == "bare"


def test_jitter_spreads_the_ttls(clock):
    cache = geolru.Cache(clock=clock, ttl=100, ttl_jitter=0.5)
    cache.set_many({str(i): i for i in range(100)})
    ttls = {found.ttl for found in cache.scan()}
    assert len(ttls) > 50 and all(50 <= ttl <= 100 for ttl in ttls)


def test_a_batch_loads_its_misses_in_one_call(cache):
    def load(keys):
        batches.append(keys)
        gate.opened.set()
        return {key: None if key == "none" else key.upper() for key in keys if key != "absent"}

    batches, gate = [], Gate("shared")
    cache["held"] = 1
    in_thread(cache.get_or_load, "busy", gate)
    assert gate.entered.wait(PATIENCE)
    assert cache.get_or_load_many(["held", "a", "busy", "none", "absent"], load, ttl=60) == {
        "held": 1, "a": "A", "busy": "shared", "none": None}
    assert batches == [["a", "none", "absent"]] and cache.get_many(["a", "absent"]) == {"a": "A"}
    with pytest.raises(ConnectionError):
        cache.get_or_load_many(["b"], fail)
    with pytest.raises(SystemExit):
        cache.get_or_load_many(["b"], sys.exit)
    with pytest.raises(RuntimeError, match="its own key"):
        cache.get_or_load_many(["b"], lambda keys: cache.get_or_load("b", never))


def test_a_batch_takes_an_expired_value_only_if_the_load_fails(clock, caplog):
    cache, gate = geolru.Cache(clock=clock, ttl=10, stale_if_error=60), Gate("new")
    cache.set_many({"busy": "old", "other": "old"})
    clock.advance(11)
    in_thread(cache.get_or_load, "busy", gate)
    assert gate.entered.wait(PATIENCE)
    batch = in_thread(cache.get_or_load_many, ["busy"], never)
    eventually(lambda: batch.done() or cache.stats().loads_shared == 2)
    gate.opened.set()
    assert batch.result(PATIENCE) == {"busy": "new"}
    assert cache.get_or_load_many(["other"], fail) == {"other": "old"} and "database is down" in caplog.text
    with pytest.raises(SystemExit):
        cache.get_or_load_many(["other"], sys.exit)


def test_updates_of_several_threads_lose_nothing(clock):
    def count():
        for _ in range(200):
            cache.update("n", lambda n: threading.Event().wait(0) or n + 1, ttl=10, default=0)

    cache = geolru.Cache(clock=clock)
    for thread in [in_thread(count) for _ in range(4)]:
        thread.result(PATIENCE)
    clock.advance(4)
    assert cache.update("n", lambda n: geolru.KEEP) is None
    assert cache.update("n", lambda n: -n, keep_ttl=True) and (cache["n"], cache.ttl("n")) == (-800, 6)
    with pytest.raises(ZeroDivisionError):
        cache.update("n", lambda n: n / 0)


def test_a_scan_finds_every_key(cache):
    keys = {f"a{i}" for i in range(2500)} | {b"a\xff"}
    cache.set_many(dict.fromkeys(keys | {"b"}, "xy"))
    assert {found.key for found in cache.scan("a")} == keys
    assert [(found.key, found.size) for found in cache.scan(b"b")] == [("b", 3)]


def test_a_watch_reports_local_and_remote_changes(node):
    here, there, events = node(), node(), queue.SimpleQueue()

    def take():
        event = events.get(timeout=PATIENCE)
        return event.kind, event.key, event.value, event.local

    with here.watch(events.put, prefix="user:"):
        here["other"] = 0
        here["user:1"] = {"a": 1}
        assert take() == ("set", "user:1", {"a": 1}, True)
        eventually(lambda: "user:1" in there)
        del there["user:1"]
        assert take() == ("erased", "user:1", None, False)
    with here.watch(events.put):
        here.clear()
        assert take() == ("cleared", None, None, True)
    assert events.empty()


def test_a_slow_watcher_gets_an_overrun_and_writers_do_not_wait(cache):
    kinds, opened = set(), threading.Event()
    with cache.watch(lambda event: opened.wait(PATIENCE) and kinds.add(event.kind)):
        for _ in range(400):  # The queues hold 32 MiB and 128 events.
            cache["key"] = bytes(1 << 18)
        opened.set()
        eventually(lambda: "overrun" in kinds)


def test_a_watch_continues_in_a_forked_worker_and_does_not_hold_up_the_exit():
    assert output_of(python("""
        import os, threading, warnings, geolru
        warnings.simplefilter("ignore", DeprecationWarning)
        cache, seen = geolru.Cache(), threading.Event()
        cache.watch(lambda event: (print(event.key, flush=True), seen.set(), threading.Event().wait()))
        if os.fork() == 0:
            cache["child"] = 1
            cache.set_many({str(i): i for i in range(1000)})
            seen.wait()
        else:
            assert os.wait()[1] == 0
    """)) == "child"
