"""No argument, result, thread or descriptor outlives the calls that used it."""
import asyncio
import contextlib
import functools
import gc
import logging
import os
import threading
import time
import weakref

import pytest

import geolru
from rig import PATIENCE

ROUNDS = 1000
alive = weakref.WeakSet()


class Tracked:
    """Serves as an argument, a result and a loader."""

    def __init__(self):
        alive.add(self)

    def __reduce__(self):
        return Tracked, ()

    def load(self, key):
        return Tracked()

    def fail(self, key):
        raise LookupError(self)

    async def aload(self, key):
        return Tracked()

    async def afail(self, key):
        await asyncio.sleep(0)
        raise LookupError(self)

    async def aafter(self, event, then, key):
        await event.wait()
        return await then(key)


def resources():
    return threading.active_count(), len(os.listdir("/proc/self/fd"))


@pytest.fixture
def cache(clock):
    """Looks for leaks while the cache is still open. pytest's log records would keep the exceptions."""
    logging.disable(logging.WARNING)
    alive.clear()
    with geolru.Cache(codec="pickle", clock=clock) as opened:
        opened.get("open")
        threads, descriptors = resources()
        yield opened
        logging.disable(logging.NOTSET)
        deadline = time.monotonic() + PATIENCE
        while True:
            gc.collect()
            left = len(alive), max(resources()[0] - threads, 0), max(resources()[1] - descriptors, 0)
            if not any(left) or time.monotonic() > deadline:
                break
            time.sleep(0.05)
        assert left == (0, 0, 0)


def repeat(function, times=ROUNDS):
    async def rounds():
        for number in range(times):
            await function(f"key:{number}")
        await asyncio.sleep(0.05)
    asyncio.run(rounds())


def test_reads_writes_and_reports(cache):
    async def calls(key):
        for _ in ("miss", "hit"):
            cache.get(key, Tracked()), cache.get_many([key]), key in cache, cache.ttl(key)
            cache.fetch(key, Tracked()), cache.fetch_many([key]), cache.touch(key, 60), cache.why(key)
            await cache.afetch(key, Tracked()), await cache.afetch_many([key]), await cache.atouch(key, 60)
            token = cache.set(key, Tracked(), tags="tag")
        cache[key], cache.set_many({key: Tracked()}), cache.update(key, Tracked().load), list(cache.scan())
        cache.confirm(token), cache.wait(token, timeout=0), cache.wait_applied(token), cache.wait_ready()
        await cache.aconfirm(await cache.aset(key, Tracked())), await cache.aerase(key)
        cache.erase(key), cache.erase_many([key]), cache.erase_tag("tag"), cache.clear()
        cache.stats(), cache.health(), cache.members(), cache.staleness(), cache.prometheus_text()
        cache.usage()
        with pytest.raises(LookupError):
            cache.update(key, Tracked().fail)
    repeat(calls)


def test_atomic_calls(cache):
    async def calls(key):
        for _ in ("miss", "hit"):
            cache.expire(key, 60), cache.add(key, Tracked()), cache.modify(key, Tracked().load)
        cache.take(key), cache.take(key, Tracked()), cache.increment("sum"), cache.count("count", 1, 60)
        for _ in ("miss", "hit"):
            await cache.aexpire(key, 60), await cache.aadd(key, Tracked())
            await cache.amodify(key, Tracked().load)
        await cache.atake(key), await cache.aincrement("sum"), await cache.acount("count", 1, 60)
        with pytest.raises(LookupError):
            cache.modify(key, Tracked().fail)
        with pytest.raises(LookupError):
            await cache.amodify(key, Tracked().fail)
    repeat(calls)


def test_watches(cache):
    for _ in range(ROUNDS):
        with cache.watch(Tracked().load):
            cache.set("key", Tracked())


@pytest.mark.parametrize("refresh", ["caller", "background"])
def test_loads_refreshes_and_verifications(cache, clock, refresh):
    options = {"ttl": 60, "refresh_after": 1, "stale_if_error": 60, "verify_share": 1, "refresh": refresh}

    async def calls(key):
        # A failed miss, a miss, a verification, a failed one, a refresh, a failed one, and a stale value.
        for seconds, way in [(0, "fail"), (0, "load"), (0, "load"), (0, "fail"), (2, "load"), (2, "fail"),
                             (70, "fail")]:
            clock.advance(seconds)
            with contextlib.suppress(LookupError):
                cache.get_or_load(key, getattr(Tracked(), way), **options)
            with contextlib.suppress(LookupError):
                await cache.aget_or_load("a" + key, getattr(Tracked(), "a" + way), **options)
    repeat(calls, ROUNDS // 7 + 1)


def test_batches_and_cached_functions(cache):
    @cache.cached(ignore="session")
    def page(session, key):
        return Tracked()

    @cache.cached(ignore="session")
    async def apage(session, key):
        return Tracked()

    async def calls(key):
        with pytest.raises(LookupError):
            cache.get_or_load_many([key], Tracked().fail)
        for _ in ("miss", "hit"):
            cache.get_or_load_many([key], lambda keys, held=Tracked(): {key: held})
            page(Tracked(), key), await apage(Tracked(), key)
        page.refresh(Tracked(), key), await apage.refresh(Tracked(), key), page.set(Tracked(), key=key)
        page.invalidate(Tracked(), key), await apage.ainvalidate(Tracked(), key), page.invalidate_all()
    repeat(calls)


@pytest.mark.parametrize("refresh", ["caller", "background"])
@pytest.mark.parametrize("way", ["aload", "afail"])
def test_timeouts_and_cancellations(cache, refresh, way):
    async def calls(key):
        event, has_begun = asyncio.Event(), asyncio.Event()
        load = functools.partial(Tracked().aafter, event, getattr(Tracked(), way))
        leader, waiter = (asyncio.create_task(cache.aget_or_load(
            key, lambda key: has_begun.set() or load(key), refresh=refresh)) for _ in range(2))
        await has_begun.wait()
        with pytest.raises(TimeoutError):
            await cache.aget_or_load(key, Tracked().aload, wait_at_most=0)
        with pytest.raises(TimeoutError):
            await asyncio.to_thread(cache.get_or_load, key, Tracked().load, wait_at_most=0)
        waiter.cancel(), leader.cancel()
        await asyncio.wait([leader, waiter])
        event.set()
    repeat(calls, ROUNDS // 4)


def test_event_loops_that_end_before_their_loads(cache, clock):
    async def leave(key):
        await cache.aget_or_load("held", Tracked().aload, refresh_after=1)
        endless = functools.partial(Tracked().aafter, asyncio.Event(), None)
        asyncio.create_task(cache.aget_or_load(key, endless))
        await asyncio.sleep(0)

    for number in range(ROUNDS // 4):
        asyncio.run(leave(f"key:{number}"))
        clock.advance(2)
