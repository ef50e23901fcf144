"""The first reads of a node, and caches that are closed and reopened."""
import asyncio
import contextlib
import socket
import threading
import weakref

import pytest

import geolru
import geolru.asgi
import geolru.flask
import lru_cache
from rig import PATIENCE, eventually, reserved_port
from support import in_thread, never

READS = {
    "get": lambda cache: cache.get("key"),
    "typed": lambda cache: cache.get("key", type=str),
    "get_many": lambda cache: cache.get_many(["key"]),
    "in": lambda cache: "key" in cache,
    "ttl": lambda cache: cache.ttl("key"),
    "scan": list,
    "fetch": lambda cache: cache.fetch("key"),
    "load": lambda cache: cache.get_or_load("key", lambda key: None),
    "batch": lambda cache: cache.get_or_load_many(["key"], lambda keys: {}),
    "decorated": lambda cache: cache.cached(key="key")(lambda: None)(),
}
every_read = pytest.mark.parametrize("read", READS.values(), ids=READS)


def address_of(cache):
    return next(member.address for member in cache.members() if member.self)


@pytest.fixture
def unopened(monkeypatch):
    """Makes caches whose wait for the join would outlast the test. Lifespans see only the latest one."""
    def make(seed, **options):
        monkeypatch.setattr(geolru._base, "caches", weakref.WeakValueDictionary())
        cache = geolru.Cache(seeds=seed and [seed], connect_timeout=3600, **options)
        return made.enter_context(contextlib.closing(cache))

    monkeypatch.setattr(geolru._replica, "_JOINING_MAX", 3600)
    monkeypatch.setattr(geolru._workers, "_make_caches_of_django", lambda: None)
    with contextlib.ExitStack() as made:
        yield make


@pytest.fixture
def silent():
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield server.getsockname()


@pytest.fixture
def server(node):
    member = node(serve_followers=True)
    member["key"] = "held"
    return member


@pytest.fixture(params=[False, True], ids=["member", "follower"])
def worker(request, server, unopened):
    return unopened(address_of(server), follow=request.param, confirm_writes=True, fetch_timeout=10)


@every_read
def test_the_first_read_finds_what_another_region_holds(read, server, unopened):
    assert read(unopened(address_of(server), region="far"))


def test_all_concurrent_first_readers_wait(server, unopened):
    def run(read):
        start.wait()
        return read(cache)

    cache, start = unopened(address_of(server), region="far"), threading.Barrier(len(READS))
    assert all(each.result(PATIENCE) for each in [in_thread(run, read) for read in READS.values()])


@every_read
def test_no_read_waits_for_seeds_that_refuse(read, unopened):
    with reserved_port() as port:
        assert not in_thread(read, unopened(("127.0.0.1", port))).result(PATIENCE)


@every_read
def test_a_blocking_read_in_an_event_loop_skips_the_join(read, silent, unopened):
    async def main():
        return read(cache)

    cache = unopened(silent)
    assert not asyncio.run(main()) and cache.health().joining


def test_a_running_member_and_a_call_with_a_timeout_do_not_wait_out_the_join(silent, unopened):
    cache = unopened(silent)
    cache["other"] = 1
    assert cache.get("key") is None and "key" not in cache
    assert cache.get_or_load("a", str, wait_at_most=0.01) == "a"
    assert asyncio.run(cache.aget_or_load("b", str, wait_at_most=0.01)) == "b"
    assert cache.health().joining


def test_a_waiting_read_holds_up_no_other_call_and_ends_with_the_cache(silent, unopened):
    cache = unopened(silent)
    reader = in_thread(cache.get, "key")
    eventually(lambda: cache._replica)
    cache["other"] = unopened(None)["other"] = 1
    assert cache["other"] == 1 and not reader.done()
    cache.close()
    assert reader.result(PATIENCE) is None


@contextlib.asynccontextmanager
async def block(cache):
    with cache:
        yield


SCOPES = [block, geolru.asgi.lifespan]


def is_linked(cache, server):
    token = cache.set("probe", 1)
    return cache.wait(token, neighbours=1, timeout=PATIENCE) and server.wait_applied(token, PATIENCE)


@pytest.mark.parametrize("scope", SCOPES)
def test_each_scope_rejoins_and_serves_nothing_of_the_previous_node(scope, worker, server):
    async def main():
        for turn in range(3):
            server["key"] = [turn]
            async with scope(worker):
                assert await asyncio.to_thread(worker.get, "key") == shared("key") == shared("key") == [turn]
                assert not worker.add("key", 0)
                assert server.wait_applied(worker.erase("key"), PATIENCE) and "key" not in server
                nodes.add(worker._replica)

    shared, nodes = worker.cached(key="{key}", copy=False)(never), weakref.WeakSet()
    asyncio.run(main())
    eventually(lambda: len(nodes) == 1)


@pytest.mark.parametrize("first", SCOPES)
@pytest.mark.parametrize("second", SCOPES)
@pytest.mark.parametrize("ends_first", [0, 1])
def test_the_last_of_overlapping_scopes_closes(first, second, ends_first, server, unopened):
    async def main():
        scopes = [first(cache), second(cache)]
        for scope in scopes:
            await scope.__aenter__()
        await scopes.pop(ends_first).__aexit__(None, None, None)
        assert is_linked(cache, server)
        await scopes.pop().__aexit__(None, None, None)
        assert not is_linked(cache, server)

    cache = unopened(address_of(server))
    asyncio.run(main())
    asyncio.run(main())


def test_only_a_block_reopens_what_the_program_has_closed(server, unopened):
    async def is_linked_in(scope):
        async with scope(cache):
            return is_linked(cache, server)

    cache = unopened(address_of(server))
    assert asyncio.run(is_linked_in(geolru.asgi.lifespan))
    assert geolru.open_all() and not is_linked(cache, server)
    cache.close()
    assert not asyncio.run(is_linked_in(geolru.asgi.lifespan))
    assert asyncio.run(is_linked_in(block))


@pytest.mark.parametrize("scope", SCOPES)
@pytest.mark.parametrize("is_local", [False, True])
def test_entries_and_outer_watches_outlast_a_scope(scope, is_local, server, unopened):
    async def main():
        for key in "ab":
            async with scope(cache):
                cache.watch(lambda event: inner.append(event.key))
                cache.wait_ready(PATIENCE)
                cache.confirm(cache.set(key, 1))
                eventually(lambda: key in outer and key in inner and cache.fetch("a"))
                assert len(cache._subscriptions) == 2

    cache, outer, inner = unopened(None if is_local else address_of(server)), [], []
    cache.watch(lambda event: outer.append(event.key))
    asyncio.run(main())


def test_the_wrappers_of_a_cache_reopen_with_it(node):
    server = node(max_ttl="49d")
    simple = lru_cache.LRUCacheDistributed(remote_address=address_of(server))
    backend = geolru.flask.GeolruCache(seeds=address_of(server), max_ttl="49d", codec="msgpack")
    for turn in range(2):
        with simple, backend.cache:
            simple.set("simple", turn)
            backend.set("backend", turn)
            eventually(lambda: server.get("simple") == server.get("backend") == turn)


@pytest.mark.parametrize("was_open", [False, True])
def test_a_closed_cache_warns_of_its_first_write_and_confirms_none(was_open, worker, server, caplog):
    def warnings():
        worker.close()  # This delivers the log.
        return sum("closed" in line for line in caplog.messages)

    if was_open:
        worker.wait_ready(PATIENCE)
    worker.close()
    assert worker.get("late") is None and warnings() == 0
    assert not any(worker.confirm(worker.set("late", turn)) for turn in range(2))
    assert eventually(warnings) == 1 and worker["late"] == 1 and "late" not in server
