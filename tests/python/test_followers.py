"""Followers: their calls, the frameworks on them, and the member that gunicorn runs."""
import asyncio
import gc
import itertools
import os
import pathlib
import signal
import sys
import threading
import time
from collections.abc import Callable

import pytest

import geolru
import geolru.flask
from lru_cache.lru_cache_distributed import LRUCacheDistributed
from rig import PATIENCE, Process, eventually, reserved_port, run
from support import HERE, in_thread, never
from test_frameworks import address_of, caches, django_caches
from test_loads import Gate
from test_reloads import GUNICORN, have_ended
from test_servers import Server, stack  # noqa: F401


@pytest.fixture
def member(node):
    return node(serve_followers=True, name="lasting", codec="pickle")


@pytest.fixture(params=[False, True], ids=["plain", "confirming"])
def follower(member, request):
    with geolru.Cache(follow=True, seeds=address_of(member), follower_bytes="2MiB", codec="pickle",
                      confirm_writes=request.param) as cache:
        assert cache.wait_ready(PATIENCE)
        yield cache


def forbid_blocking(cache):
    """Fails the calls that wait for the member, if they are made in an event loop."""
    class Guard:
        def __getattr__(self, name):
            waits = name.startswith(("get", "set", "erase", "contains", "ttl", "touch", "clear", "update"))
            assert not (waits and asyncio._get_running_loop()), f"{name} blocks the event loop"
            return getattr(real, name)

    real = cache._node()
    cache._own().node, cache._node = Guard(), Guard


def test_the_member_executes_the_calls(member, follower):
    assert follower.health().member == "lasting"
    assert member.health().followers == member.stats().followers == 1
    assert follower.stats().capacity_bytes == 2 << 20
    follower.set_many(dict.fromkeys("abcde", 1), ttl=500)
    assert follower["a"] == follower["a"] == member["a"] == 1
    assert (follower.stats().hits, follower.stats().misses) == (1, 1)
    assert "b" in follower and follower.ttl("c") <= 500 and follower.get_many(["d", "z"]) == {"d": 1}
    assert follower.touch("e", 900) and member.ttl("e") > 500
    follower.update("a", lambda old: old + 1)
    assert follower.increment("a") == member["a"] == 3
    assert follower.get_or_load_many(["a", "z"], lambda keys: dict.fromkeys(keys, 0)) == {"a": 3, "z": 0}
    member.erase("a")
    eventually(lambda: follower.get("a") is None)
    with pytest.raises(ZeroDivisionError):
        follower.update("b", lambda old: old / 0)
    for call in (lambda: list(follower), lambda: follower.watch(print)):
        with pytest.raises(RuntimeError, match="call this on a member"):
            call()


@pytest.mark.parametrize("call, arguments", {"add": [1], "increment": [], "take": [], "expire": [9],
                                             "modify": [bool], "count": [1, 60]}.items())
def test_an_atomic_call_without_a_member_says_that_nothing_changed(call, arguments):
    with reserved_port() as port, geolru.Cache(follow=True, seeds=f"127.0.0.1:{port}") as cache:
        with pytest.raises(geolru.Unreachable, match="nothing changed"):
            getattr(cache, call)("k", *arguments)


def test_a_follower_that_was_closed_unused_is_local(member):
    cache = geolru.Cache(follow=True, seeds=address_of(member))
    cache.close()
    cache["key"] = 1
    assert list(cache) == ["key"]


@pytest.mark.parametrize("call, arguments", {
    "get": ["k"], "get_many": [["k"]], "__contains__": ["k"], "ttl": ["k"], "touch": ["k", 9], "erase": ["k"],
    "set": ["k", 1], "set_many": [{"k": 1}], "erase_many": [["k"]], "update": ["k", bool]}.items())
@pytest.mark.parametrize("follower", [False], indirect=True)
def test_a_wait_for_the_member_releases_the_gil(follower, call, arguments):
    go, interval, deadline = threading.Event(), sys.getswitchinterval(), time.monotonic() + PATIENCE
    other = threading.Thread(target=go.wait)
    gc.collect()  # Freeing an earlier cache would release the GIL, too.
    sys.setswitchinterval(1000)  # The other thread can end only if this one releases the GIL.
    try:
        other.start()
        go.set()
        while other.is_alive():
            assert time.monotonic() < deadline
            getattr(follower, call)(*arguments)
    finally:
        sys.setswitchinterval(interval)


@pytest.mark.parametrize("copy", [True, False])
def test_a_cached_function(follower, copy):
    @follower.cached(ignore="versions", copy=copy)
    def page(versions=itertools.count()):
        return [next(versions)]

    assert page() == page() == [0]
    eventually(lambda: (page() is page()) != copy)
    for version, change in enumerate((page.invalidate, page.invalidate_all, page.refresh), 1):
        change()
        assert page() == page() == [version]
    page.set([9])
    assert page() == [9]


def test_a_caller_after_invalidate_all_gets_no_older_empty_result(follower):
    page, gate = follower.cached(key="page", empty_ttl=600)(lambda source: source("page")), Gate(None)
    leader = in_thread(page, gate)
    assert gate.entered.wait(PATIENCE)
    page.invalidate_all()
    late = in_thread(page, lambda key: "new")
    eventually(lambda: follower.stats().misses >= 2)
    gate.opened.set()
    assert (leader.result(PATIENCE), late.result(PATIENCE)) == (None, "new")


def test_a_refresh_in_the_caller_returns_the_new_value(follower):
    def load(key):
        loads.append(key)
        return len(loads)

    loads = []
    while len(loads) < 20:
        assert follower.get_or_load("key", load, refresh_after=0.002, refresh="caller") == len(loads)


@pytest.mark.parametrize("refresh", ["background", "caller"])
@pytest.mark.parametrize("is_async", [False, True])
def test_the_first_read_of_a_due_value_refreshes_it(member, follower, refresh, is_async):
    async def load(key):
        return "new"

    async def read():
        value = await follower.aget_or_load("key", load, refresh=refresh)
        await asyncio.to_thread(eventually, lambda: member["key"] == "new")
        return value

    member.get_or_load("key", lambda key: "old", refresh_after=0.01)
    time.sleep(0.05)
    if is_async:
        value = asyncio.run(read())
    else:
        value = follower.get_or_load("key", lambda key: "new", refresh=refresh)
    assert value == ("new" if refresh == "caller" else "old")
    eventually(lambda: member["key"] == "new")


def test_closing_a_follower_lets_its_refresh_finish(member, follower):
    member.get_or_load("key", lambda key: "old", refresh_after=0.01)
    time.sleep(0.05)
    assert follower.get_or_load("key", lambda key: time.sleep(0.1) or "new") == "old"
    follower.close()
    assert member["key"] == "new"


def test_no_asynchronous_call_blocks_the_event_loop(member, follower):
    @follower.cached(key="page", tags=list("12345678"))  # There is no room for the namespace's tag.
    async def page():
        return next(versions)

    async def main():
        token = await follower.aset("key", 1)
        assert await follower.aconfirm(token) and await follower.atouch("key", 900)
        assert await follower.aincrement("key") == await follower.afetch("key") == member["key"] == 2
        assert await follower.aerase("key") != token and "key" not in member
        assert await page() == await page() == 0
        await page.ainvalidate()
        assert await page() == 1
        assert await page.refresh() == await page() == 2
        await asyncio.to_thread(page.invalidate_all)
        assert await page() == 3
        await page.ainvalidate_all()
        assert await page() == 4
        await follower.aset("tagged", 1, tags="t")
        assert await follower.aerase_tag("t") and "tagged" not in member

    versions = itertools.count()
    forbid_blocking(follower)
    asyncio.run(main())


@pytest.mark.parametrize("renews", [False, True])
def test_a_touch_that_max_ttl_keeps_from_adding_time_stays_on_the_follower(
        node: Callable[..., geolru.Cache], renews: bool) -> None:
    member = node(serve_followers=True, max_ttl="1h")
    with geolru.Cache(follow=True, seeds=address_of(member), max_ttl="1h") as follower:
        assert follower.wait_ready(PATIENCE)
        member.set("session", 1)
        time.sleep(0.1)

        def is_free() -> bool:
            assert follower.fetch("session") == 1
            before = member.stats().decisions
            assert follower.touch("session", "1h", slack=1e-5, renews=renews)  # The slack is 36 ms.
            return member.stats().decisions == before
        eventually(is_free, "a touch without the member", within=20, every=0.1)


def test_a_followers_touch_renews_an_entry_beyond_max_ttl(node: Callable[..., geolru.Cache]) -> None:
    member = node(serve_followers=True, max_ttl="3s")
    with geolru.Cache(follow=True, seeds=address_of(member), max_ttl="3s") as follower:
        assert follower.wait_ready(PATIENCE)
        member.set("session", 1)
        assert follower.fetch("session") == 1
        time.sleep(1.8)
        ends_at = time.time() + 1.5
        assert follower.touch("session", "3s", renews=True)
        assert member.ttl("session") + time.time() > ends_at - 3 / 16


def test_django(member):
    async def main():
        await back.aset_many({"a": 1, "b": 2})
        assert [await back.adelete("b"), await back.adelete("b"), await back.aincr("a")] == [True, False, 2]
        assert await back.aget_or_set("a", never) == 2 and not await back.aadd("a", 0)
        assert await back.atouch("a") and await back.areplace("a", 3) and member[":1:a"] == 3
        await back.aclear()
        assert await back.aget("a") is None

    with django_caches("followers", FOLLOW=True, SEEDS=address_of(member)), (back := caches["default"]).cache:
        assert back.cache.wait_ready(PATIENCE)
        forbid_blocking(back.cache)
        asyncio.run(main())


def test_flask(member):
    back = geolru.flask.GeolruCache(follow=True, seeds=address_of(member))
    with back.cache:
        assert back.cache.wait_ready(PATIENCE) and back.set("a", 1) and back.delete("a")
        assert back.add("a", 1) and back.inc("a") == back.get("a") == member["a"] == 2
        assert back.clear() and not back.has("a")


def test_lru_cache_with_and_without_a_member(node):
    member = node(serve_followers=True, max_ttl=49 * 86400)
    with LRUCacheDistributed(str.upper, None, None, 60_000, address_of(member), follow=True) as cache:
        assert cache.get("a") == eventually(lambda: member.get("a")) == "A"
    with reserved_port() as port, LRUCacheDistributed(str.upper, None, None, 10, ("127.0.0.1", port),
                                                      follow=True) as cache:
        assert cache.get("a") == "A" and "a" not in cache


@pytest.fixture
def variables():
    with reserved_port() as port:
        yield {"GEOLRU_LISTEN": f"127.0.0.1:{port}", "GEOLRU_FOLLOW": "true"}


def test_a_lasting_member_outlives_an_asgi_application(variables):
    source = """if True:
        import asyncio, geolru.asgi
        cache = geolru.Cache.from_env()
        async def main():
            async with geolru.asgi.lifespan():
                print(await cache.aincrement("starts"))
        asyncio.run(main())"""
    assert "set GEOLRU_LISTEN" in run([sys.executable, "-m", "geolru"])[2]
    with Process([sys.executable, "-m", "geolru"], variables) as lasting:
        assert [run([sys.executable, "-c", source], variables)[1] for _ in range(2)] == ["1\n", "2\n"]
        lasting.stop()


@pytest.fixture
def gunicorn(stack, variables, tmp_path):  # noqa: F811
    def start(*flags, app="django_app:application"):
        port = stack.enter_context(reserved_port())
        return Server(port, 2), stack.enter_context(Process(
            [*GUNICORN, f"--bind=127.0.0.1:{port}", *flags, app], variables, tmp_path / "log",
            forks=True, cwd=HERE))
    return start


def member_of(master):
    for path in pathlib.Path("/proc").glob("[0-9]*"):
        try:
            if (path / "cmdline").read_bytes().endswith(b"\0--parent=%d\0" % master.pid):
                return int(path.name)
        except OSError:
            continue


def test_no_session_is_lost_by_recycling_reloading_or_killing_all_workers(gunicorn):
    server, master = gunicorn("--max-requests=50")
    server.ask("/login")
    for end in (lambda: eventually(lambda: server.ask_all("/") and have_ended(old)),
                lambda: master.send_signal(signal.SIGHUP),
                lambda: [os.kill(pid, signal.SIGKILL) for pid in old if not have_ended([pid])]):
        old = server.ask_all("/")
        end()
        eventually(lambda: have_ended(old))
        assert {answer["sessions"] for answer in server.ask_all("/").values()} == {100}
    master.stop()
    assert not member_of(master) and "max_requests" not in master.log()


def test_the_member_is_restarted_and_ends_with_a_killed_master(gunicorn):
    server, master = gunicorn("--preload")
    server.ask("/login")
    os.kill(member_of(master), signal.SIGKILL)
    eventually(lambda: server.ask("/")["sessions"] == 0)
    eventually(lambda: server.ask("/login")["sessions"] == 100)
    master.kill()
    eventually(lambda: not member_of(master))


@pytest.mark.parametrize("option, name", [("max_drift=2", "MAX_DRIFT"), ("secrets='s' * 32", "SECRET")])
def test_a_worker_that_disagrees_with_the_member_names_the_variable(gunicorn, tmp_path, option, name):
    (tmp_path / "other.py").write_text(f"import geolru\ncache, app = geolru.Cache.from_env({option}), print")
    _, master = gunicorn(f"--chdir={tmp_path}", "--workers=1", app="other:app")
    assert master.wait(PATIENCE) == 3 and f"set GEOLRU_{name} " in master.log()


def test_max_requests_without_followers_is_warned_of(gunicorn, variables):
    variables["GEOLRU_FOLLOW"] = "false"
    _, master = gunicorn("--max-requests=50")
    eventually(lambda: "max_requests may replace" in master.log())
    assert not member_of(master)
