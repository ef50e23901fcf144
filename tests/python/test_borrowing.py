"""A load never outlives what it borrowed from its caller."""
import asyncio
import contextlib
import dataclasses
import datetime
import functools
import threading
import time

import pytest

import geolru
from rig import PATIENCE, eventually
from support import in_thread, never
from test_loads import Gate


@dataclasses.dataclass(frozen=True)
class Frozen:
    content: object


@dataclasses.dataclass(frozen=True)
class NotFound(Exception):
    number: int


class Session:
    def __init__(self, answer=None):
        self.answer, self.is_closed, self.events = answer, False, []

    async def query(self, key=None):
        self.events.append("began")
        try:
            return self.answer or await asyncio.Event().wait()
        finally:
            await asyncio.sleep(0)
            self.events.append("ended")

    def close(self):
        self.events.append("closed")


@pytest.mark.parametrize("argument, options, is_here", [
    (1, {}, False), (("a", Frozen(datetime.date.min), frozenset({None})), {}, False),
    (1, {"key": "k"}, False),
    ({"page": 1}, {}, True), (([],), {}, True), (Frozen([]), {}, True),
    (object(), {"ignore": "argument"}, True),
    (1, {"key": lambda argument: "k"}, True), (1, {"refresh": "caller"}, True),
    ([], {"refresh": "background"}, False)])
def test_who_runs_a_refresh(clock, argument, options, is_here):
    cache = geolru.Cache(clock=clock, refresh_after=10)
    function = cache.cached(**options)(thread_name)
    key = function.cache_key(argument)
    function.set("old", argument)
    clock.advance(11)
    assert function(argument) == ("MainThread" if is_here else "old")
    assert eventually(lambda: cache[key] != "old") and (cache[key] == "MainThread") == is_here


def thread_name(argument):
    return threading.current_thread().name


def test_others_get_the_old_value_while_a_caller_refreshes(clock, caplog):
    cache = geolru.Cache(clock=clock, refresh_after=10)
    page = cache.cached(key="page")(lambda source: source("page"))
    assert page(lambda key: "old") == "old"
    clock.advance(11)
    for gate, result in ((Gate(ConnectionError("down")), "old"), (Gate("new"), "new")):
        refresher = in_thread(page, gate)
        assert gate.entered.wait(PATIENCE) and page(never) == "old"
        gate.opened.set()
        assert refresher.result(PATIENCE) == result
        clock.advance(1)
    assert page(never) == "new" and "ConnectionError: down" in caplog.text


def test_a_caller_does_not_wait_for_the_refresh_of_another_node(node):
    first, second = (node(load_wait=60, fetch_timeout=60, max_drift=0.05) for _ in range(2))
    eventually(lambda: all(len(each.members()) == 2 and each.health().caught_up for each in (first, second)))
    assert second.wait_applied(first.set("key", "old", refresh_after=0.001), PATIENCE)
    time.sleep(0.1)
    gate = Gate("new")
    refresher = in_thread(first.get_or_load, "key", gate, refresh="caller")
    assert gate.entered.wait(PATIENCE) and second.get_or_load("key", never, refresh="caller") == "old"
    assert asyncio.run(second.aget_or_load("key", never, refresh="caller")) == "old"
    gate.opened.set()
    assert refresher.result(PATIENCE) == "new" and second.stats().loads == 0


def ways_to_load(cache):
    @cache.cached(ignore="session")
    async def decorated(session):
        return await session.query()

    return [decorated, lambda session: cache.aget_or_load("closure", lambda key: session.query()),
            lambda session: cache.aget_or_load("method", session.query),
            lambda session: cache.aget_or_load("partial", functools.partial(Session.query, session))]


async def request(load, session):
    with contextlib.closing(session):
        return await load(session)


@pytest.mark.parametrize("way", range(4))
def test_a_session_is_refreshed_within_its_request(clock, way):
    load, session = ways_to_load(geolru.Cache(clock=clock, refresh_after=10))[way], Session("new")
    assert asyncio.run(request(load, Session("old"))) == "old"
    clock.advance(11)
    assert asyncio.run(request(load, session)) == "new" and session.events == ["began", "ended", "closed"]


@pytest.mark.parametrize("way", range(4))
def test_a_load_is_cancelled_with_the_caller_whose_session_it_uses(clock, way):
    async def main():
        first = asyncio.create_task(request(load, hung))
        await asyncio.to_thread(eventually, lambda: hung.events)
        second = asyncio.create_task(request(load, Session("second")))
        await asyncio.to_thread(eventually, lambda: cache.stats().loads_shared)
        first.cancel()
        return await second, (await asyncio.gather(first, return_exceptions=True))[0]

    cache, hung = geolru.Cache(clock=clock, ttl=10, stale_if_error=60), Session()
    load = ways_to_load(cache)[way]
    asyncio.run(load(Session("expired")))
    clock.advance(11)
    second, first = asyncio.run(main())
    assert second == "second" and isinstance(first, asyncio.CancelledError)
    assert hung.events == ["began", "ended", "closed"] and cache.stats().loads_failed == 0


def test_an_expired_value_does_not_leave_a_borrowing_load_behind(clock):
    def cancels_a_loader():
        """Returns False if `wait_at_most` was over before the loader could begin."""
        hung = Session()
        assert asyncio.run(request(load, hung)) == "old"
        assert hung.events in (["began", "ended", "closed"], ["closed"])
        return "began" in hung.events

    cache = geolru.Cache(clock=clock, ttl=10, stale_if_error=60)
    load = cache.cached(key="key", wait_at_most=0.2)(Session.query)
    cache["key"] = "old"
    clock.advance(11)
    eventually(cancels_a_loader)
    assert cache.cached(key="key", wait_at_most=0)(thread_name)([]) == "MainThread"


@pytest.mark.parametrize("wait_at_most", [0, 0.01])
@pytest.mark.parametrize("result, expected", [("new", "new"), (None, None), (ConnectionError("down"), "old")])
def test_a_thread_that_waits_for_its_loader_past_wait_at_most_gets_the_result(clock, wait_at_most, result,
                                                                              expected):
    cache, gate = geolru.Cache(clock=clock, ttl=10, stale_if_error=60, empty_ttl=5), Gate(result)
    cache["key"] = "old"
    clock.advance(11)
    caller = in_thread(cache.get_or_load, "key", gate, wait_at_most=wait_at_most, refresh="caller")
    assert gate.entered.wait(PATIENCE)
    with pytest.raises(TimeoutError):  # This call's deadline is later than the first caller's.
        cache.get_or_load("key", never, wait_at_most=0.02, stale_if_error=0)
    gate.opened.set()
    assert caller.result(PATIENCE) == expected


@pytest.mark.parametrize("is_refresh", [False, True])
def test_new_callers_stop_joining_a_load_that_has_lost_its_caller(clock, is_refresh):
    async def hang(key):
        began.set()
        await asyncio.Event().wait()

    async def main():
        caller = asyncio.create_task(cache.aget_or_load("key", hang))
        await began.wait()
        caller.cancel()
        await asyncio.wait([caller])
        # The callback thread starts a refresh's `load_wait`, and has done so before it runs another refresh.
        await asyncio.to_thread(eventually, lambda: cache.get_or_load("probe", str.upper) == "PROBE")
        clock.advance(20)
        await asyncio.sleep(0.1)
        return await cache.aget_or_load("key", str.upper, wait_at_most=0)

    cache, began = geolru.Cache(clock=clock, load_wait=0.05), asyncio.Event()
    if is_refresh:
        cache.set_many({"key": "old", "probe": "old"}, ttl=10, refresh_after=1)
        clock.advance(2)
    assert asyncio.run(main()) == "KEY"


def test_a_slow_load_that_has_lost_its_caller_is_still_stored():
    async def load(key):
        began.set()
        await opened.wait()
        return "late"

    async def main():
        caller = asyncio.create_task(cache.aget_or_load("key", load))
        await began.wait()
        caller.cancel()
        await asyncio.wait([caller])
        await asyncio.sleep(0.05)
        opened.set()
        await asyncio.to_thread(eventually, lambda: cache.get("key") == "late")

    cache, began, opened = geolru.Cache(load_wait=0.01), asyncio.Event(), asyncio.Event()
    asyncio.run(main())


def test_wait_at_most_bounds_the_wait_for_another_node(node):
    first, second = node(load_wait=60, fetch_timeout=60), node(load_wait=60, fetch_timeout=60)
    eventually(lambda: all(len(each.members()) == 2 and each.health().caught_up for each in (first, second)))
    gate = Gate("value")
    leader = in_thread(first.get_or_load, "key", gate)
    assert gate.entered.wait(PATIENCE)
    with pytest.raises(TimeoutError):
        second.get_or_load("key", never, wait_at_most=0.05)
    with pytest.raises(TimeoutError):
        asyncio.run(second.aget_or_load("key", never, wait_at_most=0.05))
    gate.opened.set()
    assert leader.result(PATIENCE) == "value"


@pytest.mark.parametrize("error", [NotFound(7), TimeoutError("of the query"), KeyError("row")], ids=repr)
def test_an_exception_arrives_unchanged_on_every_path(cache, error):
    def fail(argument):
        raise error

    async def afail(argument):
        raise error

    for call in (lambda: cache.get_or_load("a", fail), lambda: cache.get_or_load_many(["b"], fail),
                 lambda: cache.get_or_load("c", lambda key: cache.get_or_load("d", fail)),
                 lambda: cache.cached(key="e")(fail).refresh(1),
                 lambda: asyncio.run(cache.cached(key="f")(afail)(1)),
                 lambda: asyncio.run(cache.cached(key="g")(afail)([]))):
        with pytest.raises(type(error)) as caught:
            call()
        assert caught.value is error
