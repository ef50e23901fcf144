import asyncio
import contextvars
import gc
import threading
import time
import traceback
import weakref

import pytest

import geolru
from rig import PATIENCE, eventually
from support import in_thread, never


class Gate:
    """A loader that waits until the test opens it, and then returns or raises `result`."""

    def __init__(self, result):
        self.result, self.calls = result, 0
        self.entered, self.opened = threading.Event(), threading.Event()

    def __call__(self, key):
        self.calls += 1
        self.entered.set()
        assert self.opened.wait(PATIENCE)
        if isinstance(self.result, BaseException):
            raise self.result
        return self.result


def share(cache, gate, follow=never):
    """Returns the futures of one caller that runs `gate`, and of three that wait for it."""
    callers = [in_thread(cache.get_or_load, "key", gate)]
    assert gate.entered.wait(PATIENCE)
    callers += [in_thread(cache.get_or_load, "key", follow) for _ in range(3)]
    eventually(lambda: cache.stats().loads_shared == 3)
    gate.opened.set()
    return callers


def test_the_loader_runs_on_the_calling_thread_and_none_is_a_value(node):
    node()
    cache, threads = node(), []
    assert cache.get_or_load("key", lambda key: threads.append(threading.get_ident()), ttl=300) is None
    assert cache.get_or_load("key", never) is None and cache.get("key", "miss") is None
    assert threads == [threading.get_ident()] and cache.ttl("key") <= 300


def test_callers_share_one_load(cache):
    assert [caller.result(PATIENCE) for caller in share(cache, Gate((1, 2)))] == [[1, 2]] * 4


def test_an_exception_reaches_every_waiter_unchanged(cache):
    error = LookupError("no row")
    assert all(caller.exception(PATIENCE) is error for caller in share(cache, Gate(error)))
    assert traceback.extract_tb(error.__traceback__)[-1].line == "raise self.result"
    assert cache.get_or_load("key", str) == "key"


def test_a_waiter_loads_when_the_loader_is_interrupted(cache):
    leader, *followers = share(cache, Gate(KeyboardInterrupt()), follow=lambda key: "second")
    assert isinstance(leader.exception(PATIENCE), KeyboardInterrupt)
    assert [caller.result(PATIENCE) for caller in followers] == ["second"] * 3


def test_failed_loads_leak_nothing(cache):
    class Failure(Exception):
        pass

    def load(key):
        error = Failure()
        errors.append(weakref.ref(error))
        raise error

    errors = []
    with pytest.raises(Failure):
        cache.get_or_load("key", load)
    with pytest.raises(Failure):
        asyncio.run(cache.aget_or_load("key", load))
    eventually(lambda: (cache.stats(), gc.collect()) and not any(error() for error in errors))


def test_an_erase_during_the_load_wins(cache):
    assert cache.get_or_load("key", lambda key: cache.erase(key) and "old") == "old"
    assert "key" not in cache


def test_wait_at_most_raises_a_timeout(cache):
    gate = Gate(1)
    leader = in_thread(cache.get_or_load, "key", gate)
    assert gate.entered.wait(PATIENCE)
    with pytest.raises(TimeoutError):
        cache.get_or_load("key", never, wait_at_most=0.02)
    with pytest.raises(TimeoutError):
        asyncio.run(cache.aget_or_load("key", never, wait_at_most=0))
    gate.opened.set()
    assert leader.result(PATIENCE) == 1


def test_a_caller_that_is_held_up_still_gets_its_timeout(cache, monkeypatch):
    gate, waiting = Gate(1), geolru._loads._load.Load.waiting
    in_thread(cache.get_or_load, "key", gate)
    assert gate.entered.wait(PATIENCE)
    monkeypatch.setattr(geolru._loads._load.Load, "waiting", lambda load: time.sleep(0.05) or waiting(load))
    with pytest.raises(TimeoutError):
        cache.get_or_load("key", never, wait_at_most=0.02)
    gate.opened.set()


def test_a_refused_call_does_not_block_its_key(cache):
    def load(key):
        cache.erase(key)  # The inner call cannot share this load now, and begins one of its own.
        return cache.get_or_load(key, never)

    with pytest.raises(RuntimeError, match="its own key") as refusal:
        cache.get_or_load("key", load)
    assert cache.get_or_load("key", str, wait_at_most=0) == "key" and refusal.value


def test_a_loader_that_waits_for_itself_is_refused(cache):
    with pytest.raises(RuntimeError, match="its own key"):
        cache.get_or_load("key", lambda key: cache.get_or_load(b"key", never))
    with pytest.raises(RuntimeError, match="its own key"):
        asyncio.run(cache.aget_or_load("key", lambda key: cache.aget_or_load(key, never)))

    def crosswise(key):
        both.wait(PATIENCE)
        return cache.get_or_load("b" if key == "a" else "a", str)

    both = threading.Barrier(2)
    callers = [in_thread(cache.get_or_load, key, crosswise) for key in "ab"]
    assert all("its own key" in str(caller.exception(PATIENCE)) for caller in callers)
    assert cache.get_or_load("outer", lambda key: cache.get_or_load("inner", str)) == "inner"


def test_a_cache_with_a_loader_loads_in_get():
    cache = geolru.Cache(loader=str.upper)
    assert cache.fetch("a") is None
    assert (cache.get("a"), cache["b"], cache.get_many(["c"])) == ("A", "B", {"c": "C"})


@pytest.mark.parametrize("options", [{"codec": "raw"}, {"empty_ttl": 600}])
def test_a_key_for_which_the_loader_has_no_value_is_a_miss(options):
    cache = geolru.Cache(loader={"held": b"value"}.get, **options)
    assert cache.get("absent", "default") == cache.get("absent", default="default") == "default"
    assert cache.get_many(["absent", "held"]) == {"held": b"value"}
    with pytest.raises(KeyError, match="absent"):
        cache["absent"]


def test_without_empty_ttl_the_none_of_the_loader_is_a_value():
    cache = geolru.Cache(loader={}.get)
    assert (cache.get("a", "default"), cache["b"], cache.get_many(["c"])) == (None, None, {"c": None})


def test_one_node_of_a_region_loads(node):
    first, second = node(load_wait=60, fetch_timeout=60), node(load_wait=60, fetch_timeout=60)
    eventually(lambda: all(len(each.members()) == 2 and each.health().caught_up for each in (first, second)))
    gate = Gate("value")
    leader = in_thread(first.get_or_load, "key", gate)
    assert gate.entered.wait(PATIENCE)
    follower = in_thread(asyncio.run, second.aget_or_load("key", never))
    eventually(lambda: second.stats().misses)
    gate.opened.set()
    assert leader.result(PATIENCE) == follower.result(PATIENCE) == "value"


def test_fetch_asks_the_node_that_holds_the_value(node):
    holder, small = node(), node(capacity_entries=1, region="far", fetch_timeout=60)
    values = {f"key{i}": i for i in range(20)}
    assert small.wait_applied(holder.set_many(values), 60)
    lacking = [key for key in values if key not in small]
    assert small.fetch(lacking[0]) == values[lacking[0]]
    assert asyncio.run(small.afetch(lacking[1])) == values[lacking[1]]
    assert asyncio.run(small.afetch("absent", "default")) == "default"


def test_thousands_of_coroutines_take_no_thread_each(cache):
    async def load(key):
        loads.append(key)
        await everyone.wait()
        return key

    async def main():
        callers = asyncio.gather(*(cache.aget_or_load(str(i % 500), load) for i in range(2000)))
        while len(loads) < 500:
            await asyncio.sleep(0.01)
        assert threading.active_count() <= threads
        everyone.set()
        return await callers

    loads, everyone, threads = [], asyncio.Event(), threading.active_count()
    assert asyncio.run(main()) == [str(i % 500) for i in range(2000)] and len(loads) == 500


def test_cancelling_the_first_caller_leaves_the_load_to_the_others(cache):
    async def load(key):
        entered.set()
        await opened.wait()
        return request.get()

    async def main():
        request.set("context of the first caller")
        first = asyncio.create_task(cache.aget_or_load("key", load))
        await entered.wait()
        second = asyncio.create_task(cache.aget_or_load("key", never))
        first.cancel()
        await asyncio.wait([first])
        opened.set()
        return await second

    entered, opened, request = asyncio.Event(), asyncio.Event(), contextvars.ContextVar("request")
    assert asyncio.run(main()) == "context of the first caller"


@pytest.mark.parametrize("delay", [0, 0.05])
def test_a_load_does_not_outlive_its_event_loop(cache, delay):
    async def main():
        asyncio.create_task(cache.aget_or_load("key", lambda key: asyncio.Event().wait()))
        await asyncio.sleep(delay)

    asyncio.run(main())
    assert cache.get_or_load("key", str, wait_at_most=PATIENCE) == "key"


def test_a_loop_that_closes_while_it_is_asked_to_load_does_not_keep_the_key(cache):
    class Loop(asyncio.SelectorEventLoop):
        def _check_closed(self):  # Holds up call_soon_threadsafe after its check that the loop is open.
            super()._check_closed()
            if threading.current_thread() is not threading.main_thread():
                asked.set()
                eventually(lambda: closed)

    asked, closed, loop = threading.Event(), False, Loop()
    caller = loop.create_task(cache.aget_or_load("key", never))
    loop.run_until_complete(asyncio.sleep(0))
    caller.cancel()
    loop.run_until_complete(asyncio.wait([caller]))
    assert asked.wait(PATIENCE)
    loop.close()
    closed = True
    assert cache.get_or_load("key", str, wait_at_most=PATIENCE) == "key"


def test_a_blocking_call_does_not_wait_for_a_task_of_its_own_loop(cache):
    async def main():
        task = asyncio.create_task(cache.aget_or_load("key", lambda key: asyncio.sleep(0, "task")))
        await asyncio.sleep(0)
        return cache.get_or_load("key", lambda key: ("blocking",)), await task

    assert asyncio.run(main()) == (["blocking"], "task")


def test_a_coroutine_is_refused_as_a_blocking_loader(cache):
    with pytest.raises(TypeError, match="aget_or_load"):
        cache.get_or_load("key", asyncio.sleep)


def test_the_load_of_a_closed_event_loop_is_taken_over(cache):
    async def leave_a_load():
        started = asyncio.Event()

        async def load(key):
            started.set()
            await asyncio.sleep(3600)

        caller = asyncio.create_task(cache.aget_or_load("key", load))
        await started.wait()
        caller.cancel()
        await asyncio.wait([caller])

    loop = asyncio.new_event_loop()
    loop.set_exception_handler(lambda loop, context: None)  # It would report the task that never ended.
    loop.run_until_complete(leave_a_load())
    loop.close()
    assert cache.get_or_load("key", str.upper, wait_at_most=PATIENCE) == cache.get("key") == "KEY"
