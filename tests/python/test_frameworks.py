"""The back ends, in the real Django and Flask-Caching."""
import asyncio
import contextlib
import importlib
import itertools
import threading
from collections.abc import Callable

import django
import django.conf
import flask
import flask_caching
import pytest
from django.contrib.sessions.backends.base import CreateError, UpdateError
from django.core.cache import caches
from django.core.exceptions import ImproperlyConfigured
from django.http import HttpResponse
from django.test import Client, override_settings
from django.urls import path
from django.views.decorators.cache import cache_page

import geolru
import geolru.flask
from rig import eventually
from support import in_thread, never

renders = itertools.count()
django.conf.settings.configure(ROOT_URLCONF=__name__, SECRET_KEY="test", ALLOWED_HOSTS=["testserver"])
django.setup()
urlpatterns = []


def django_caches(location, **options):
    return override_settings(CACHES={"default": {
        "BACKEND": "geolru.django.GeolruCache", "LOCATION": location, "OPTIONS": options}})


def address_of(cache):
    return next(member.address for member in cache.members() if member.self)


def test_django_cache_page_is_shared_and_invalidated_across_regions(node):
    peer = node(codec="pickle", region="us")
    with django_caches("pages", REGION="eu", SEEDS=[address_of(peer)]), caches["default"].cache:
        urlpatterns.append(path("", cache_page(60)(lambda request: HttpResponse(f"render {next(renders)}"))))
        first = Client().get("/").content
        assert Client().get("/").content == in_thread(Client().get, "/").result().content == first
        eventually(lambda: any(getattr(peer.get(key), "content", None) == first for key in peer))
        assert caches["default"].cache.wait_applied(peer.clear(), 60)
        assert Client().get("/").content != first


@pytest.mark.parametrize("engine", ["django.contrib.sessions.backends.cache", "geolru.django_sessions"])
@pytest.mark.parametrize("is_async", [False, True])
def test_a_save_loses_to_a_logout_that_follows_its_read(node, monkeypatch, engine, is_async):
    store = importlib.import_module(engine).SessionStore
    if is_async and not hasattr(store, "asave"):
        pytest.skip("this Django has no asynchronous sessions")
    peer = node(codec="pickle", region="us")
    with django_caches(f"{engine} {is_async}", REGION="eu", SEEDS=[address_of(peer)]), \
            caches["default"].cache as own:
        assert own.wait_ready(60)
        session = store()
        save = (lambda: asyncio.run(session.asave())) if is_async else session.save
        session.create()
        session["user"] = "Ada"
        session.set_expiry(100)
        save()
        key = f":1:{session.cache_key}"
        eventually(lambda: peer.get(key, {}).get("user") == "Ada" and 50 < peer.ttl(key) <= 100)

        def log_out_before_the_write(timeout):
            assert own.wait_applied(peer.erase(key), 60)
            return timeout
        monkeypatch.setattr(type(caches["default"]), "_ttl", staticmethod(log_out_before_the_write))
        with pytest.raises(UpdateError) if engine.startswith("geolru") else contextlib.nullcontext():
            save()
        assert key not in own


@pytest.mark.parametrize("key, is_stored", [
    ("django.contrib.sessions.cache" + "k" * 32, False), ("django.contrib.sessions.cache.count", True),
    ("django.contrib.sessions.cached_db" + "k" * 32, True),
    ("django.contrib.sessions.cached_db" + "k" * 28, True)])
def test_set_creates_every_key_but_a_session_of_the_cache_engine(key: str, is_stored: bool) -> None:
    with django_caches("absent sessions"):
        cache = caches["default"]
        cache.set(key, {})
        asyncio.run(cache.aset(key, {}, version=2))
        assert cache.has_key(key) == cache.has_key(key, version=2) == is_stored  # noqa: W601


@pytest.mark.parametrize("params", [{}, {"KEY_PREFIX": "shop", "VERSION": 7}])
@pytest.mark.parametrize("engine", ["django.contrib.sessions.backends.cache", "geolru.django_sessions"])
def test_pages_do_not_evict_sessions(engine: str, params: dict[str, object]) -> None:
    store = importlib.import_module(engine).SessionStore
    with override_settings(CACHES={"default": {
            "BACKEND": "geolru.django.GeolruCache", "LOCATION": f"crawled {engine} {params}",
            "OPTIONS": {"capacity_bytes": "4MiB"}, **params}}):
        logins = [store() for _ in range(20)]
        for login in logins:
            login["user"] = "Ada"
            login.save()
        caches["default"].set_many({f"page:{number}": bytes(10_000) for number in range(2000)})
        assert [store(login.session_key).get("user") for login in logins] == ["Ada"] * 20


@pytest.mark.parametrize("call", ["load", "exists", "save", "create"])
@pytest.mark.parametrize("is_async", [False, True])
def test_only_sessions_are_fetched_from_beyond_the_reach_of_the_cache(node, monkeypatch, call, is_async):
    store = importlib.import_module("geolru.django_sessions").SessionStore
    if is_async and not hasattr(store, "aexists"):
        pytest.skip("this Django has no asynchronous sessions")

    def run(name, *arguments):
        result = getattr(session, "a" * is_async + name)(*arguments)
        return asyncio.run(result) if is_async else result

    peer = node(codec="pickle", region="us")
    names = {f":1:{store.cache_key_prefix}session{number}": f"session{number}" for number in range(20)}
    with django_caches(f"far {call} {is_async}", seeds=address_of(peer), region="eu", reach="region",
                       MAX_ENTRIES=1, fetch_timeout=60, connect_timeout=60), caches["default"].cache as own:
        assert own.wait_applied(peer.set_many(dict.fromkeys(names, {"user": "Ada"})), 60)
        key, other, *_ = (each for each in names if each not in own)
        monkeypatch.setattr(caches["default"], "get", caches["default"].get)  # Tracing tools do this.
        session = store(names[key])
        if call == "load":
            assert run("load") == {"user": "Ada"}
        elif call == "exists":
            assert run("exists", names[key])
        elif call == "save":
            session.clear()  # The session is then saved without being loaded.
            run("save")
            eventually(lambda: peer.get(key) == {})
        else:
            with pytest.raises(CreateError):
                run("save", True)
        assert caches["default"].get(other.removeprefix(":1:")) is None


@pytest.mark.parametrize("engine", ["django.contrib.sessions.backends.cache", "geolru.django_sessions"])
@pytest.mark.parametrize("is_async", [False, True])
def test_a_session_that_is_too_large_is_stored_empty(caplog, engine, is_async):
    store = importlib.import_module(engine).SessionStore
    if is_async and not hasattr(store, "asave"):
        pytest.skip("this Django has no asynchronous sessions")
    with django_caches(f"large {engine} {is_async}"):
        session = store()
        save = (lambda: asyncio.run(session.asave())) if is_async else session.save
        session["user"] = "Ada"
        save()
        session["upload"] = bytes(9 << 20)
        save()
        assert store(session.session_key).load() == {}
        session.cycle_key()
        del session["upload"]
        save()
        assert store(session.session_key).load() == {"user": "Ada"}
        assert caches["default"].cache.stats().loads_not_stored == 2
    assert caplog.text.count("not cached") == 1 and session.session_key not in caplog.text


def test_djangos_asynchronous_methods_are_atomic_and_need_no_thread(node, monkeypatch):
    async def calls(cache):
        assert await cache.aadd("n", 0, 10) and not await cache.aadd("n", 5)
        assert sorted(await asyncio.gather(*(cache.aincr("n") for _ in range(20)))) == list(range(1, 21))
        assert peer.get(":1:n") == 20 and peer.ttl(":1:n") <= 10
        with pytest.raises(ValueError, match="not found"):
            await cache.aincr("absent")
        load = itertools.count().__next__
        assert await asyncio.gather(*(cache.aget_or_set("page", load) for _ in range(20))) == [0] * 20
        assert await cache.aget_or_set("unstored", load, 0) == 1 and not await cache.ahas_key("unstored")
        assert await cache.aset_many({"a": 1, "large": bytes(9 << 20)}) == ["large"]
        await cache.aset("b", 2)
        assert await cache.aget_many(["a", "b", "large"]) == {"a": 1, "b": 2}
        assert await cache.atouch("a", 1000) and peer.ttl(":1:a") > 900
        assert await cache.adelete("a") and not await cache.areplace("a", 1) and ":1:a" not in peer
        await cache.adelete_many(["b"])
        assert ":1:b" not in peer and threading.active_count() <= threads
        await cache.aclear()
        assert await cache.aget("n") is None

    peer = node(codec="pickle")
    with django_caches("asynchronous", SEEDS=[address_of(peer)]), caches["default"].cache as own:
        assert own.wait_ready(60)
        monkeypatch.setattr(own._own(), "fetch_many", never)
        threads = threading.active_count()
        asyncio.run(calls(caches["default"]))


def test_django_low_level_api(clock):
    with django_caches("api", clock=clock, MAX_ENTRIES=100):
        cache = caches["default"]
        assert cache.add("n", 1, 10) and not cache.add("n", 5)
        assert (cache.incr("n", 4), cache.decr("n"), cache.get("n", version=2)) == (5, 4, None)
        with pytest.raises(ValueError, match="not found"):
            cache.incr("absent")
        assert cache.set_many({"none": None, 2: (1, 2), "large": bytes(9 << 20)}, None) == ["large"]
        assert cache.get_many(["none", 2, "large"]) == {"none": None, 2: (1, 2)} and "none" in cache
        assert cache.get_or_set("lazy", lambda: "made", 10) == cache.get_or_set("lazy", never) == "made"
        assert len(cache.get_or_set("large", bytes(9 << 20))) == 9 << 20
        assert not cache.add("large", bytes(9 << 20))
        assert cache.touch("lazy", 20) and not cache.touch("absent")
        clock.advance(10)
        assert (cache.get("n", "expired"), cache.get("lazy")) == ("expired", "made")
        cache.set("lazy", "gone", 0)
        clock.advance(3600)
        assert (cache.get("lazy"), cache.incr_version(2), cache.get(2, version=2)) == (None, 2, (1, 2))
        assert cache.delete("none") and not cache.delete("none")
        cache.clear()
        assert not cache.has_key(2, version=2)  # noqa: W601
    with django_caches("bad", regoin="eu"), pytest.raises(ImproperlyConfigured, match="did you mean region"):
        caches["default"]


def flask_app(**options):
    app = flask.Flask(__name__)
    app.config.update(CACHE_TYPE="geolru.flask.GeolruCache", CACHE_OPTIONS=options)
    cache = flask_caching.Cache(app)
    app.add_url_rule("/", "page", cache.cached(timeout=60)(lambda: flask.jsonify(render=next(renders))))
    return app, cache


def test_flask_views_are_shared_and_invalidated_across_regions():
    eu_app, eu = flask_app(region="eu", listen="127.0.0.1:0")
    with eu_app.app_context(), eu.cache.cache as eu_node:
        first = eu_app.test_client().get("/").json
        us_app, us = flask_app(region="us", seeds=address_of(eu_node), connect_timeout=60)
        with us_app.app_context(), us.cache.cache as us_node:
            assert us_node.wait_ready(60) and us_app.test_client().get("/").json == first
            assert us.delete("view//")
            eventually(lambda: eu_app.test_client().get("/").json != first)


def test_flask_memoize_and_low_level_api():
    clock = geolru.ManualClock()
    app, cache = flask_app(clock=clock)

    @cache.memoize(timeout=60)
    def square(number):
        return number * number, next(renders)

    with app.app_context():
        first = square(3)
        assert square(3) == first != square(4)
        cache.delete_memoized(square, 3)
        assert square(3) != first
        assert cache.add("a", 1) and not cache.add("a", 2) and cache.set("for ever", 1, timeout=0)
        assert (cache.cache.inc("n"), cache.cache.inc("n", 5), cache.cache.dec("n")) == (1, 6, 5)
        assert cache.get_many("a", "absent", "n") == [1, None, 5]
        cache.delete_many("absent", "a")
        assert not cache.has("a")
        clock.advance(300)
        assert cache.get_dict("n", "for ever") == {"n": None, "for ever": 1}


@pytest.fixture
def locations(node):
    """Yields two back ends of one cluster, and a plain node, whose writes have no tag."""
    plain = node(codec="pickle")
    with override_settings(CACHES={name: {
            "BACKEND": "geolru.django.GeolruCache", "LOCATION": name,
            "OPTIONS": {"seeds": address_of(plain), "connect_timeout": 60}}
                                   for name in ("default", "sessions")}):
        with caches["default"].cache as first, caches["sessions"].cache as second:
            assert first.wait_ready(60) and second.wait_ready(60)
            yield caches["default"], caches["sessions"], plain


def settle(*nodes):
    for token in [each.set("settled", 1) for each in nodes]:
        assert all(each.wait_applied(token, 60) for each in nodes)


def test_clear_leaves_other_locations_and_other_programs(locations):
    pages, sessions, plain = locations
    plain.set("another program", 1)
    for cache, name in ((pages, "page"), (sessions, "session")):
        cache.set(f"{name} set", 1)
        cache.add(f"{name} added", 1)
        cache.get_or_set(f"{name} loaded", 1)
        assert cache.incr(f"{name} set") == 2 and cache.touch(f"{name} added", 100)
    settle(pages.cache, sessions.cache, plain)
    assert plain[":1:page set"] == 2
    pages.clear()
    settle(pages.cache, sessions.cache, plain)
    assert set(plain) == {":1:session set", ":1:session added", ":1:session loaded", "another program",
                          "settled"}


def test_clear_covers_untagged_entries_that_the_clearing_node_lacks(node):
    plain = node(codec="pickle", region="us")
    keys = [str(number) for number in range(20)]
    with django_caches("small", seeds=address_of(plain), region="eu", MAX_ENTRIES=1, fetch_timeout=60,
                       connect_timeout=60), caches["default"].cache as small:
        assert small.wait_applied(plain.set_many({f":1:{key}": 1 for key in keys}), 60)
        caches["default"].clear()
        assert [key for key in keys if caches["default"].get(key)] == []


def test_locations_of_one_cluster_keep_their_own_values_of_a_key(locations):
    pages, sessions, plain = locations
    pages.set("key", 1)
    settle(pages.cache, sessions.cache)
    assert sessions.get("key") is None and sessions.add("key", 10) and sessions.incr("key") == 11
    settle(pages.cache, sessions.cache)
    assert (pages.get("key"), sessions.get_or_set("key", never)) == (1, 11)
    assert sessions.delete("key")
    settle(pages.cache, sessions.cache)
    assert (pages.get("key"), sessions.get("key")) == (1, None)


def test_clear_leaves_other_prefixes_of_flask(node):
    plain = node(codec="pickle")
    short, long = (geolru.flask.GeolruCache(key_prefix=prefix, seeds=address_of(plain))
                   for prefix in ("a", "ab"))
    with short.cache, long.cache:
        plain.set("another program", 1)
        assert short.set("key", 1) and short.inc("number") and long.set("key", 2)
        settle(short.cache, long.cache, plain)
        short.clear()
        settle(short.cache, long.cache, plain)
        assert set(plain) == {"abkey", "another program", "settled"}


@pytest.mark.parametrize("location, warnings", [
    ("redis://:hunter2@127.0.0.1:6379/1", 1), ("127.0.0.1:11211", 1), (["a.test:6379", "b.test:6379"], 1),
    ("unix:/run/redis.sock", 1), ("[::1]:6379", 1), ("unique-snowflake", 0), ("site:sessions", 0), ("", 0)])
def test_a_location_that_looks_like_an_address_is_reported_once(location, warnings, caplog):
    for _ in range(2):
        with django_caches(location):
            assert caches["default"].get_or_set("key", 1) == 1
    assert caplog.text.count("looks like an address") == warnings and "hunter2" not in caplog.text


def test_a_timeout_that_is_cut_is_reported_once(caplog):
    with django_caches("cut", max_ttl=100):
        caches["default"].set("key", 1, 100)
        assert not caplog.records
        caches["default"].set("key", 1, 101)
        in_thread(lambda: caches["default"].add("other", 1, None)).result()
        eventually(lambda: caplog.records)  # Another thread delivers the cache's log.
    assert caplog.text.count("cut to max_ttl") == 1


def test_unknown_options_of_flask_are_tolerated(caplog):
    app, cache = flask_app(ignore_delete_many_errors=True, regoin="eu")
    with app.app_context():
        assert cache.set("key", 1) and cache.get("key") == 1
    assert len(caplog.records) == 1 and "did you mean region" in caplog.text


def test_django_get_or_set_knows_the_lag_of_a_function_and_none_of_a_constant():
    with django_caches("lagging", SOURCE_LAG=60), caches["default"].cache:
        cache = caches["default"]
        cache.delete_many(["row", "timed", "counter"])
        assert cache.get_or_set("row", lambda: "old") == "old"
        assert cache.get_or_set("timed", lambda: geolru.Loaded("old", as_of=0), 0) == "old"
        assert cache.get_or_set("timed", lambda: geolru.Loaded("old", as_of=0)) == "old"
        assert cache.get_or_set("counter", 0) == 0
        assert cache.get_many(["row", "timed", "counter"]) == {"counter": 0}


@pytest.mark.parametrize("is_async", [False, True])
def test_a_constant_default_lasts_for_its_timeout_after_a_delete(node, is_async):
    with django_caches(f"constant {is_async}", seeds=address_of(node())), caches["default"].cache as own:
        cache = caches["default"]
        assert own.wait_ready(60) and cache.add("failures", 4) and cache.delete("failures")
        for start in (0, 7):
            call = cache.aget_or_set if is_async else cache.get_or_set
            assert (asyncio.run if is_async else int)(call("failures", start, 60)) == 0
        assert own.ttl(":1:failures") > 30


def test_the_back_ends_add_over_a_value_that_does_not_decode(node: Callable[..., geolru.Cache]) -> None:
    peer = node(codec="raw", fetch_timeout=30)
    with django_caches("undecodable", SEEDS=[address_of(peer)]), (back := caches["default"]).cache:
        assert back.cache.wait_applied(peer.set_many({":1:added": b"?", ":1:constant": b"?"}), 60)
        assert back.add("added", 1) and back.get_or_set("constant", 2) == 2
        assert back.get_many(["added", "constant"]) == {"added": 1, "constant": 2}
