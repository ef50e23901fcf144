"""The options and methods of a cached function that change or remove its results."""
import asyncio
import itertools

import pytest

import geolru
from rig import PATIENCE, eventually
from support import in_thread, never
from test_loads import Gate

numbers = itertools.count()


def fresh(*args, **kwargs):
    return next(numbers)


def order(session, order_id, page=1, **more):
    return next(numbers)


@pytest.mark.parametrize("options", [{"ignore": ["session"]}, {"key": "order:{order_id}:{page}"},
                                     {"key": lambda session, order_id, page=1, **more: f"{order_id}:{page}"}])
def test_invalidate_needs_only_the_arguments_that_the_key_uses(cache, options):
    function = cache.cached(**options)(order)
    other = function(object(), 8)
    calls = [lambda: function.invalidate(order_id=7), lambda: function.invalidate(None, 7)]
    if not callable(options.get("key")):
        calls += [lambda: function.invalidate(7), lambda: function.invalidate(7, 1)]
    for invalidate in calls:
        first = function(object(), 7)
        assert function(object(), order_id=7) == first
        invalidate()
        assert function(object(), 7) != first
    assert function(object(), 8) == other
    with pytest.raises(TypeError, match="missing .*order_id"):
        function.invalidate(page=1)


def test_ignore_covers_self_and_keywords(cache):
    class Shop:
        @cache.cached(ignore=["self", "trace"])
        def stock(self, item, **more):
            return next(numbers)

    first = Shop().stock(1, trace=object())
    assert Shop().stock(1) == first != Shop().stock(1, colour="red")
    for invalidate in (Shop().stock.invalidate, Shop.stock.invalidate):
        first = Shop().stock(1)
        invalidate(1)
        assert Shop().stock(1) != first


@pytest.mark.parametrize("options, error, text", [
    ({"ignore": ["sesion"]}, ValueError, "it has: session"), ({"refresh": "never"}, ValueError, '"caller"'),
    ({"ignore": "session", "key": "{session.id}"}, ValueError, "uses it"),
    ({"version": []}, TypeError, "number"),
    ({"condition": True}, TypeError, "pass a function"), ({"reach": "near"}, ValueError, "everywhere")])
def test_a_wrong_option_is_explained_at_once(cache, options, error, text):
    def function(session):
        pass

    with pytest.raises(error, match=text):
        cache.cached(**options)(function)


@pytest.mark.parametrize("key", [None, "key", lambda: b"key"])
def test_versions_share_nothing(cache, key):
    results = [cache.cached(key=key, version=version)(fresh)() for version in (None, 1, 2, 1)]
    assert len(set(results)) == 3 and results[1] == results[3]


def test_set_stores_a_result_as_a_load_would(clock):
    cache = geolru.Cache(clock=clock)

    class Shop:
        @cache.cached(ignore="session", ttl=60, empty_ttl=5, tags="item:{item}")
        def size(self, session, item) -> tuple[int, int] | None:
            return 0, 0

    shop = Shop()
    shop.size.set((1, 2), item=7)
    assert shop.size(None, 7) == (1, 2) and cache.ttl(shop.size.cache_key(item=7)) == 60
    cache.erase_tag("item:7")
    assert shop.size(None, 7) == (0, 0)
    for value, result, ttl in ((geolru.Loaded((3, 4), ttl=9), (3, 4), 9), (None, None, 5)):
        shop.size.set(value, item=7)
        assert shop.size(None, 7) == result and cache.ttl(shop.size.cache_key(item=7)) == ttl


def test_refresh_loads_now_while_others_get_the_old_result(cache):
    page = cache.cached(key="page")(lambda source: source("page"))
    assert page.refresh(lambda key: "old") == "old"
    gate = Gate("new")
    refresher = in_thread(page.refresh, gate)
    assert gate.entered.wait(PATIENCE) and page(never) == "old"
    gate.opened.set()
    assert refresher.result(PATIENCE) == page(never) == "new"
    with pytest.raises(ZeroDivisionError):
        page.refresh(lambda key: 1 / 0)
    assert page(never) == "new"
    assert page.refresh(lambda key: page.invalidate() and "overtaken") == "overtaken" and "page" not in cache


def test_refresh_of_a_coroutine_is_awaited(cache):
    @cache.cached
    async def number():
        return next(numbers)

    async def main():
        return await number(), await number.refresh(), await number()

    old, new, held = asyncio.run(main())
    assert old != new == held


@pytest.mark.parametrize("declined", [0, None, object()])
def test_a_result_that_fails_the_condition_is_returned_and_not_stored(clock, declined):
    async def aecho(value):
        return value

    cache = geolru.Cache(clock=clock, ttl=10, empty_ttl=5, stale_if_error=60)
    cached = cache.cached(key="key", condition=lambda value: value == "final")
    echo = cached(lambda value: value)
    for _ in range(2):  # The second time, there is an expired value.
        assert echo(declined) is declined and asyncio.run(cached(aecho)(declined)) is declined
        assert echo(geolru.Loaded("final")) == echo(declined) == "final"
        clock.advance(11)


def test_waiting_callers_share_a_result_that_is_not_stored(cache):
    page, gate = cache.cached(key="page", condition=bool)(lambda source: source("page")), Gate("")
    leader = in_thread(page, gate)
    assert gate.entered.wait(PATIENCE)
    follower = in_thread(page, never)
    eventually(lambda: cache.stats().loads_shared)
    gate.opened.set()
    assert leader.result(PATIENCE) == follower.result(PATIENCE) == "" and "page" not in cache


@pytest.mark.parametrize("tags", [0, 7, 8])
@pytest.mark.parametrize("key", [None, "order:{order_id}"])
def test_invalidate_all_reaches_another_region_and_leaves_all_tags_to_the_user(cluster, key, tags):
    eu, us = cluster["eu"], cluster["us"]
    here, there = (each.cached(key=key, tags=list("abcdefgh")[:tags])(order) for each in (eu, us))
    other = eu.cached(fresh)
    before, kept = [here(None, number) for number in range(3)], other()
    assert us.wait_applied(eu.set("order:manual", 1), PATIENCE) and there(None, 0) == before[0]
    assert eu.wait_applied(there.invalidate_all(), PATIENCE)
    assert not {here(None, number) for number in range(3)} & set(before)
    assert other() == kept and "order:manual" in eu
    if tags:
        first = here(None, 9)
        eu.erase_tag("abcdefgh"[tags - 1])
        assert here(None, 9) != first


def test_invalidate_all_covers_entries_without_its_tag(cache):
    rows = {}
    by_template = cache.cached(key="row:{key}", empty_ttl=60)(lambda key: rows.get(key))
    by_name = cache.cached(fresh)
    cache.set_many({"row:old": "untagged", by_name.cache_key(): "untagged"})
    assert by_template("absent") is None
    rows.update(absent=1, old=2)
    by_template.invalidate_all()
    by_name.invalidate_all()
    assert (by_template("absent"), by_template("old")) == (1, 2) and by_name.cache_key() not in cache


@pytest.mark.parametrize("tags", [0, 8])
def test_invalidate_all_wins_over_a_running_load(cache, tags):
    page = cache.cached(key="page", tags=list("abcdefgh")[:tags])(lambda source: source("page"))
    gate = Gate("old")
    leader = in_thread(page, gate)
    assert gate.entered.wait(PATIENCE)
    page.invalidate_all()
    late = in_thread(page, lambda key: "new")
    eventually(lambda: cache.stats().misses == 2)
    gate.opened.set()
    assert (leader.result(PATIENCE), late.result(PATIENCE), page(never)) == ("old", "new", "new")


def test_every_call_that_may_ask_other_regions_takes_a_reach(cache):
    for call in (lambda reach: cache.fetch("a", reach=reach),
                 lambda reach: cache.fetch_many(["a"], reach=reach),
                 lambda reach: asyncio.run(cache.afetch("a", reach=reach)),
                 lambda reach: cache.get_or_load("b", str, reach=reach),
                 lambda reach: cache.get_or_load_many(["c"], lambda keys: {}, reach=reach),
                 lambda reach: geolru.Cache(reach=reach)):
        call("region")
        with pytest.raises(ValueError, match="everywhere"):
            call("near")
