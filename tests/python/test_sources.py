"""Loaders whose source lags, and the verification of hits."""
import asyncio
import datetime
import decimal
import time

import pytest

import geolru
from rig import eventually

UTC = datetime.timezone.utc


def load_blocking(cache, result, **options):
    return cache.get_or_load("key", lambda key: result, **options)


def load_in_caller(cache, result, **options):
    return cache.get_or_load("key", lambda key: result, refresh="caller", **options)


def load_asynchronously(cache, result, **options):
    async def load(key):
        return result
    return asyncio.run(cache.aget_or_load("key", load, refresh="caller", **options))


def load_batch(cache, result, **options):
    return cache.get_or_load_many(["key"], lambda keys: {"key": result}, **options).get("key")


def load_decorated(cache, result, **options):
    return cache.cached(key="key", **options)(lambda: result)()


every_load = pytest.mark.parametrize(
    "load", [load_blocking, load_in_caller, load_asynchronously, load_batch, load_decorated])


@every_load
@pytest.mark.parametrize("value", ["row", None])
def test_a_result_from_before_an_erase_is_returned_and_not_stored(load, value, clock):
    with geolru.Cache(clock=clock, empty_ttl=60) as cache:
        before = time.time() - 1
        cache.erase("key")
        clock.advance(100)
        for as_of in (before, decimal.Decimal(before), datetime.datetime.fromtimestamp(before, UTC),
                      datetime.datetime.min.replace(tzinfo=UTC)):
            assert load(cache, geolru.Loaded(value, as_of=as_of)) == value
        assert load(cache, value, source_lag="2 min") == value
        assert cache.stats()["loads_behind"] == 5 and "key" not in cache
        load(cache, geolru.Loaded(value, as_of=before + 90))
        assert load(cache, "another") == value


@every_load
@pytest.mark.parametrize("options, complaint", [
    ({"ttl": 0}, None), ({"ttl": datetime.timedelta(microseconds=-1)}, None),
    ({"ttl": float("nan")}, "not a number"), ({"ttl": [1]}, "timedelta"), ({"stale_if_error": -1}, "stale"),
    ({"tags": list("123456789")}, "tags"), ({"tags": [7]}, "tag 7"), ({"tags": "\ud800"}, "surrogates"),
    ({"as_of": datetime.datetime(2020, 1, 1)}, "time zone"), ({"as_of": "now"}, "aware"),
    ({"as_of": time.time() * 1000}, "smaller unit"), ({"as_of": float("nan")}, "seconds")])
def test_a_result_with_unusable_options_is_returned_and_not_stored(load, options, complaint, caplog):
    with geolru.Cache() as cache:
        assert [load(cache, geolru.Loaded(row, **options)) for row in "ab"] == ["a", "b"]
        assert "key" not in cache and cache.stats().loads_not_stored == 2
    assert [complaint in line for line in caplog.messages] == [True] * bool(complaint)


@pytest.mark.parametrize("ttl", [0, float("nan")])
def test_bad_options_of_a_call_or_a_write_still_raise(cache, ttl):
    with pytest.raises(ValueError, match="ttl"):
        load_blocking(cache, "row", ttl=ttl)
    with pytest.raises(ValueError, match="ttl"):
        cache.cached(key="key")(lambda: "row").set(geolru.Loaded("row", ttl=ttl))


@pytest.mark.parametrize("load", [load_in_caller, load_asynchronously, load_batch])
def test_the_caller_that_refreshes_gets_a_result_that_has_no_time_left(load, clock):
    with geolru.Cache(clock=clock, refresh_after=1) as cache:
        load(cache, "held")
        clock.advance(2)
        assert load(cache, geolru.Loaded("new", ttl=0)) == "new" != cache.get("key")


@pytest.mark.parametrize("load", [load_in_caller, load_asynchronously, load_batch])
def test_a_refresh_that_is_behind_returns_the_held_value(load, clock):
    with geolru.Cache(clock=clock, refresh_after=1) as cache:
        load(cache, "held")
        clock.advance(2)
        assert load(cache, geolru.Loaded("older", as_of=0)) == "held"
        assert cache.stats()["loads_behind"] == 1


@every_load
@pytest.mark.parametrize("held", ["old", None])
def test_a_wrong_entry_is_served_until_its_second_check_erases_it(load, held, clock):
    with geolru.Cache(clock=clock, empty_ttl=60) as cache:
        load(cache, held)
        for checks in (1, 2):
            assert load(cache, "new", verify_share="100 %") == held
            eventually(lambda: cache.stats()["verifications"] == checks)
            clock.advance(5)
        assert cache.stats()["verify_mismatches"] == 1
        assert load(cache, "new") == "new"


def test_shared_results_are_verified_and_a_failing_check_is_not_the_callers(clock):
    rows = [["old"], OSError("down"), "declined", ["new"], ["new"], ["new"]]

    with geolru.Cache(clock=clock, verify_share=1) as cache:
        @cache.cached(key="key", copy=False, refresh="caller", condition=lambda result: result != "declined")
        def read():
            if isinstance(row := rows.pop(0), Exception):
                raise row
            return row

        for _ in range(5):
            assert read() == ["old"]
            clock.advance(5)
        assert read() == ["new"] and cache.stats()["verify_mismatches"] == 1
