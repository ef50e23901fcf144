"""With copy=False, hits return one object, for exactly as long as a decoded hit would return its value."""
import asyncio
import dataclasses
import os
import random
import weakref

import pytest

import geolru
from rig import PATIENCE, eventually
from support import in_thread, never, output_of, python
from test_loads import Gate


@dataclasses.dataclass
class Row:
    text: str


def row(*args, session=None, **kwargs) -> Row:
    return Row(repr((args, kwargs)))


@pytest.mark.parametrize("options", [{}, {"key": "{args}{kwargs}"}, {"key": lambda *a, **k: repr((a, k))}])
def test_equal_calls_share_an_object_and_others_do_not(cache, options):
    function = cache.cached(copy=False, **options)(row)
    calls = [((), {}), ((1,), {}), ((True,), {}), ((1.0,), {}), (("1",), {}), (([1],), {}), ((None,), {}),
             (("a", 1), {}), ((), {"a": 1}), ((), {"a": True})]
    first = [function(*args, **kwargs) for args, kwargs in calls]
    for _ in range(2):
        assert all(function(*args, **kwargs) is each for (args, kwargs), each in zip(calls, first))
    assert first == [row(*args, **kwargs) for args, kwargs in calls]
    assert (cache.stats().hits, cache.stats().misses) == (2 * len(calls), len(calls))


def test_ignored_arguments_and_methods_share_the_object_and_are_not_kept(cache):
    @dataclasses.dataclass
    class Shop:
        tenant: str

        @cache.cached(copy=False, ignore="session")
        async def item(self, session, number) -> Row:
            return Row(f"{self.tenant} {number}")

    @cache.cached(copy=False, ignore="session")
    def item(session, number) -> Row:
        return Row(str(number))

    session = Row("session")
    assert item(session, 1) is item(object(), 1) is item(number=1, session=session) is not item(session, 2)
    first, again, other = (asyncio.run(Shop(tenant).item(object(), 1)) for tenant in "aab")
    assert first is again and other == Row("b 1")
    reference = weakref.ref(session)
    del session
    assert eventually(lambda: cache.stats() and reference() is None)


def test_random_histories_give_the_same_results_as_decoded_hits():
    seed = int(os.environ.get("GEOLRU_TEST_SEED", 1))
    print("GEOLRU_TEST_SEED", seed)

    def history(copy):
        def load(number):
            loads.append(number)
            return [number, len(loads)] if len(loads) % 7 else None

        rng, clock, loads, results = random.Random(seed), geolru.ManualClock(), [], []
        cache = geolru.Cache(clock=clock, ttl=30, refresh_after=10, empty_ttl=3)
        function = cache.cached(key="k{number}", copy=copy, refresh="caller",
                                tags=lambda number: list("abcdefgh") if number % 2 else ["even"])(load)
        changes = [
            function.invalidate, function.refresh, lambda n: function.set(["set"], n),
            lambda n: cache.clear(),
            lambda n: cache.erase(f"k{n}"), lambda n: cache.set(f"k{n}", ["written"]), clock.advance,
            lambda n: cache.erase_tag(["even", "a"][n % 2]), lambda n: clock.advance(10 * n),
            lambda n: cache.cached(key="k{number}")(load).invalidate_all()]
        for _ in range(3000):
            if rng.random() < 0.15:
                rng.choice(changes)(rng.randrange(4))
            results.append(function(rng.randrange(4)))
        return results, cache.stats().hits, cache.stats().misses

    assert history(copy=False) == history(copy=True)


def test_a_write_of_another_region_replaces_the_object(cluster):
    eu, us = cluster["eu"], cluster["us"]
    here, there = (each.cached(copy=False)(row) for each in (eu, us))
    assert here(1) is here(1)
    assert eu.wait_applied(there.set(Row("new"), 1), PATIENCE) and here(1) is here(1) == Row("new")


def test_the_old_object_is_shared_during_a_refresh(clock):
    page = geolru.Cache(clock=clock, refresh_after=10).cached(key="page",
                                                              copy=False)(lambda load: load("page"))
    old, gate = page(lambda key: ["old"]), Gate(["new"])
    clock.advance(11)
    refresher = in_thread(page, gate)
    assert gate.entered.wait(PATIENCE) and page(never) is old
    gate.opened.set()
    assert refresher.result(PATIENCE) is page(never) == ["new"]


def test_objects_go_with_their_entries_and_are_bounded(clock, monkeypatch):
    monkeypatch.setattr(geolru._decorator._shelf, "ROWS_MAX", 20)
    cache = geolru.Cache(clock=clock, ttl=10)
    function = cache.cached(copy=False)(row)
    kept = [weakref.ref(function(number)) for number in range(100)]
    assert sum(each() is not None for each in kept) == 10
    function.invalidate(99)
    assert kept[99]() is None
    cache.erase(function.cache_key(98))
    assert eventually(lambda: kept[98]() is None) and kept[97]() is function(97)
    clock.advance(10)
    eventually(lambda: not any(each() for each in kept))


def test_a_forked_child_does_not_reuse_the_objects_of_its_parent():
    assert output_of(python("""
        import os, warnings, geolru
        warnings.simplefilter("ignore", DeprecationWarning)
        @geolru.Cache().cached(copy=False)
        def pid(): return [os.getpid()]
        assert pid() is pid()
        if os.fork() == 0:
            print(pid() is pid() == [os.getpid()])
        else:
            assert os.wait()[1] == 0
    """)) == "True"
