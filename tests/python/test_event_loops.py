"""Cached functions in event loops that are short, or that must not be blocked."""
import asyncio
import itertools
import time

import pytest

import geolru
from rig import eventually


@pytest.mark.parametrize("closes", [True, False])
def test_refreshes_happen_if_each_call_has_its_own_event_loop(clock, closes):
    # The refresh of "first" may or may not finish before its loop ends, so each name has its own numbers.
    cache, numbers = geolru.Cache(clock=clock), {"first": itertools.count(0), "second": itertools.count(1)}

    @cache.cached(ttl=3600, refresh_after=1, key="rate:{name}")
    async def rate(name):
        await asyncio.sleep(0.01)
        return next(numbers[name])

    def request(name):
        if closes:
            return asyncio.run(rate(name))
        loops.append(asyncio.new_event_loop())
        return loops[-1].run_until_complete(rate(name))

    loops = []
    assert (request("first"), request("second")) == (0, 1)
    clock.advance(2)
    assert request("first") == 0  # Nothing has shown yet that the loops are short.
    for expected in range(2, 6):
        assert request("second") == expected
        clock.advance(2)
    for loop in loops:
        loop.run_until_complete(asyncio.sleep(0.05))
        loop.close()


def test_ainvalidate_lets_other_tasks_run_until_the_neighbours_have_erased(node):
    peer, cache = node(), node(confirm_writes=True)

    class Shop:
        @cache.cached(key="price:{number}")
        def price(self, number):
            return number

    async def invalidate(number):
        key = Shop().price.cache_key(number)
        assert cache.confirm(Shop().price.set(1, number)) and key in peer
        other = asyncio.create_task(asyncio.sleep(0))
        await Shop().price.ainvalidate(number)
        assert key not in peer and key not in cache
        return other.done()

    assert any([asyncio.run(invalidate(number)) for number in range(50)])


@pytest.fixture
def loop():
    """An event loop that runs only when the test says so."""
    made = asyncio.new_event_loop()
    made.set_exception_handler(lambda loop, context: None)  # It would report the tasks that never ended.
    yield made
    made.close()


def run_until(loop, condition):
    eventually(lambda: loop.run_until_complete(asyncio.sleep(0)) or condition())


@pytest.mark.parametrize("closes", [True, False])
@pytest.mark.parametrize("has_begun", [True, False])
def test_a_refresh_that_its_loop_does_not_run_is_left_to_a_later_call(clock, loop, closes, has_begun):
    cache, loads = geolru.Cache(clock=clock), []

    @cache.cached(ttl=3600, refresh_after=1, key="rate")
    async def rate():
        loads.append(asyncio.get_running_loop())
        await asyncio.sleep(3600 if loads[-1] is loop else 0)
        return len(loads)

    async def last_call():
        loop.stop()
        assert await rate() == 1

    assert asyncio.run(rate()) == 1
    clock.advance(2)
    loop.create_task(last_call())
    loop.run_forever()
    if has_begun:
        run_until(loop, lambda: loop in loads)
    if closes:
        loop.close()
    eventually(lambda: clock.advance(1) or asyncio.run(rate()) > 1, within=10)


def test_refreshes_happen_in_a_loop_that_runs_only_during_calls(clock, loop):
    cache, numbers = geolru.Cache(clock=clock), itertools.count()

    @cache.cached(ttl=3600, refresh_after=1, key="rate")
    async def rate():
        for _ in range(100):
            await asyncio.sleep(0)
        return next(numbers)

    assert loop.run_until_complete(rate()) == 0
    clock.advance(2)
    assert any(loop.run_until_complete(rate()) or time.sleep(0.5) or clock.advance(2) for _ in range(10))


@pytest.mark.parametrize("refresh", ["caller", "background"])
@pytest.mark.parametrize("has_begun", [True, False])
@pytest.mark.parametrize("blocks", [True, False])
def test_a_caller_takes_over_the_load_of_a_stopped_loop(cache, loop, caplog, refresh, has_begun, blocks):
    async def endless(key):
        begun.append(key)
        await asyncio.sleep(3600)

    begun = []
    first = loop.create_task(cache.aget_or_load("key", endless, refresh=refresh))
    loop.stop()
    loop.run_forever()
    if has_begun:
        run_until(loop, lambda: begun)
    if blocks:
        assert cache.get_or_load("key", str.upper, wait_at_most=10) == "KEY"
    else:
        load = cache.aget_or_load("key", lambda key: asyncio.sleep(0, "KEY"), wait_at_most=10)
        assert asyncio.run(load) == "KEY"
    assert cache.get("key") == "KEY"
    assert loop.run_until_complete(first) == "KEY"
    run_until(loop, lambda: not asyncio.all_tasks(loop))
    assert not caplog.records


def test_a_stopped_loop_keeps_a_load_that_nobody_else_waits_for(cache, loop):
    async def load(key):
        begun.append(key)
        return await result

    begun, result = [], loop.create_future()
    caller = loop.create_task(cache.aget_or_load("key", load))
    run_until(loop, lambda: begun)
    time.sleep(0.6)
    result.set_result(7)
    assert (loop.run_until_complete(caller), cache.get("key"), begun) == (7, 7, ["key"])


def test_misses_in_a_busy_loop_need_no_other_thread(cache, monkeypatch):
    async def load(key):
        if key == "bad":
            raise KeyError(key)
        return key.upper()

    async def main():
        await cache.aget_or_load("first", load)
        loop, handed = asyncio.get_running_loop(), []
        hand = loop.call_soon_threadsafe
        monkeypatch.setattr(loop, "call_soon_threadsafe", lambda *call: handed.append(call) or hand(*call))
        for number in range(50):
            assert await cache.aget_or_load(f"k{number}", load) == f"K{number}"
        assert len(handed) < 25
        with pytest.raises(KeyError):
            await cache.aget_or_load("bad", load)
        assert await asyncio.gather(*(cache.aget_or_load("both", load) for _ in range(2))) == ["BOTH"] * 2

    asyncio.run(main())
