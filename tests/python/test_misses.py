"""The bookkeeping of a miss: interruptions, cycles, shared keys, and what messages show."""
import asyncio
import dataclasses
import datetime
import gc
import itertools
import sys
import warnings
import weakref
from unittest import mock

import msgpack
import pytest

import geolru
from rig import PATIENCE, eventually
from support import in_thread, never


class Deadline(Exception):
    pass


@dataclasses.dataclass
class Seat:
    row: int | str


@pytest.fixture
def said():
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        yield caught


def interrupted(call, step, kind):
    """Raises at the `step`th place where a signal handler can run. Returns the error, if any."""
    def profile(frame, event, _):
        is_generator = frame.f_code.co_flags & 0x20  # Python ignores an error while it closes one.
        if event in ("call", "c_return") and not is_generator and next(steps) == step:
            raise kind

    steps = itertools.count()
    gc.disable()  # Python also ignores errors in the weak references' callbacks of other tests' garbage.
    try:
        sys.setprofile(profile)
        call()
    except kind as error:
        return error
    finally:
        sys.setprofile(None)
        gc.enable()
    assert next(steps) <= step, "the interruption was swallowed"


@pytest.mark.parametrize("kind", [KeyboardInterrupt, Deadline])
@pytest.mark.parametrize("copy", [True, False])
def test_an_interruption_at_any_step_reaches_the_caller_and_spares_the_key(cache, kind, copy):
    @cache.cached(key="{row}", copy=copy, wait_at_most=0)
    def seat(row) -> Seat:
        loads.append(row)
        return Seat(str(row))

    loads, step = [], 0
    seat(-1)
    while error := interrupted(lambda: seat(step), step, kind):  # The traceback keeps the frames alive.
        assert seat(step) == Seat(str(step)) and str(step) in cache, error
        interrupted(lambda: seat(-1), step, kind)
        step += 1
    assert step > 20 and loads.count(-1) == 1


@pytest.mark.parametrize("kind", [KeyboardInterrupt, Deadline, ValueError])
@pytest.mark.parametrize("result", ["text", ["text"]])
def test_an_interrupted_miss_without_options_leaves_its_key_cachable(cache, kind, result):
    cached = cache.cached(key="{row}", type=type(result))(lambda row: result)
    step = 0
    cached(-1)
    while error := interrupted(lambda: cached(step), step, kind):
        assert cache.get_or_load(str(step), lambda key: result, wait_at_most=0) == result, error
        assert str(step) in cache
        step += 1
    assert step > 20


def test_a_result_that_does_not_decode_is_loaded_once_for_each_call(said):
    def load(key):
        loads.append(key)
        return {"c": 1}

    loads, lines = [], []
    codec = mock.Mock(encode=lambda value: b"?", decode=int)
    cache = geolru.Cache(codec=codec, log=lambda level, text: lines.append(text))
    cached = cache.cached(key="{key}")(load)
    for _ in range(2):
        assert cached("a") == asyncio.run(cache.aget_or_load("b", load)) == {"c": 1}
        assert cache.get_or_load_many(["c"], load) == {"c": 1}
    assert loads == ["a", "b", ["c"]] * 2 and not list(cache)
    assert len(said) == sum("cannot decode" in line for line in lines) == 1


def test_a_task_that_its_loader_never_awaits_may_wait_for_that_loader(cache):
    async def load(key):
        tasks.append(asyncio.create_task(cache.aget_or_load(key, never)))
        await asyncio.sleep(0)
        return 1

    async def main():
        return await cache.aget_or_load("key", load), await tasks[0]

    tasks = []
    assert asyncio.run(main()) == (1, 1)


def test_a_cycle_through_another_task_or_thread_is_refused_in_the_end(cache, monkeypatch):
    monkeypatch.setattr(geolru._loads._running, "PATIENCE_MS", 50)
    for load in (lambda key: asyncio.create_task(cache.aget_or_load(key, never)),
                 lambda key: asyncio.to_thread(cache.get_or_load, key, never)):
        with pytest.raises(RuntimeError, match="its own key.*empty context"):
            asyncio.run(cache.aget_or_load("key", load))


def test_the_work_of_a_nested_load_does_not_grow_with_its_depth(cache):
    @cache.cached(key="{name}{depth}")
    def nested(name, depth):
        return depth and nested(name, depth - 1)

    def steps(name, depth):
        events = itertools.count()
        sys.setprofile(lambda *_: next(events))
        nested(name, depth)
        sys.setprofile(None)
        return next(events)

    _, shallow, deep = (in_thread(steps, *each).result(PATIENCE) for each in zip("abc", (1, 10, 100)))
    assert deep < 11 * shallow


def test_messages_and_usage_hide_the_arguments_of_a_derived_key(cache, caplog, said):
    @cache.cached(verify_share=1, refresh="caller", ignore="numbers")
    def varying(password):
        return 1 / next(numbers)

    @cache.cached
    def circular(password):
        return circular(password)

    numbers = itertools.count(-1)
    eventually(lambda: varying("sesame") and "differs" in caplog.text and "failed" in caplog.text)
    with pytest.raises(RuntimeError) as refusal:
        circular("sesame")
    for text in (caplog.text, str(refusal.value), str(cache.usage())):
        assert "(#" in text and "sesame" not in text


def test_a_cached_method_passes_for_an_ordinary_one(cache):
    class Hall:
        @cache.cached
        def seat(self, row):
            return row

        @cache.cached
        async def aseat(self, row):
            return row

        @cache.cached
        @classmethod
        def plan(cls, row):
            return row

    hall, double = Hall(), mock.create_autospec(Hall, instance=True)
    double.seat(1), asyncio.run(double.aseat(1)), double.plan(1), double.seat.invalidate(1)
    double.seat.assert_called_once_with(row=1)
    with mock.patch.object(Hall, "seat", autospec=True) as patched:
        hall.seat(2)
    patched.assert_called_once_with(hall, 2)
    assert hall.seat in {hall.seat} and hall.seat not in (Hall().seat, hall.aseat)
    assert weakref.WeakMethod(hall.seat)()(3) == 3


@pytest.mark.parametrize("zone", [None, datetime.UTC])
def test_the_times_of_freezegun_are_cached(cache, said, zone):
    def now():
        return [datetime.datetime.now(zone), datetime.date.today()]

    real = list[datetime.datetime | datetime.date]
    with pytest.importorskip("freezegun").freeze_time("2020-02-03 04:05"):
        for key, kind in zip("abc", (real, list[datetime.datetime | datetime.date], list)):
            assert cache.cached(key=key, type=kind)(now)() == now() and key in cache
        cache["plain"] = datetime.datetime.now(datetime.UTC)
    assert cache["plain"].year == 2020 and geolru.ResultTypeWarning not in [each.category for each in said]


def test_strings_are_stored_as_msgpack_writes_them(cache):
    for unit, size in itertools.product(("a", "é", b"a"), (0, 15, 16, 31, 32, 255, 256, 65_535, 65_536)):
        cache.set("key", unit * size)
        assert cache._node().get_many(("key",)) == [msgpack.packb(unit * size)]
    with pytest.raises(TypeError, match="cannot encode"):
        cache.set("key", "\ud800")
