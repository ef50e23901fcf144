"""Stores all that the package of version 0.9 can store in snapshots below a folder, or checks it.

That covers each codec, typed results, counters, lists of keys, and the entries of Django, Flask and
dogpile.cache.
"""
import datetime
import sys

import django.conf
import dogpile.cache

import geolru
import geolru.django
import geolru.dogpile
import geolru.flask
from results import MARKED_RESULTS, ORDER, RESULTS

PLAIN = {
    "msgpack": [None, 1, 2.5, "ü", b"\xff", {"a": [True]},
                datetime.datetime(2026, 1, 2, tzinfo=datetime.timezone.utc)],
    "json": {"a": [1, None, "ü"]},
    "raw": b"\x00\xff",
    "pickle": {(1, 2), datetime.date(2026, 1, 2)},
}


def use_results(cache, is_writing):
    for number, (kind, value) in enumerate(RESULTS):
        @cache.cached(ttl=600, type=kind, version=2, ignore=["session"])
        def result(session, number):
            assert is_writing, f"a result of {kind} is loaded again"
            return value

        if is_writing:
            cache.set(f"typed:{number}", value, 600, type=kind)
        for found in (result(object(), number), cache.get(f"typed:{number}", "missed", type=kind)):
            assert found == value and type(found) is type(value), (kind, found)
    if not is_writing:
        result.invalidate_all()
        assert result.cache_key(number=0) not in cache


def use_marked_results(cache, is_writing):
    for number, (kind, value) in enumerate(MARKED_RESULTS):
        @cache.cached(ttl=600, type=kind)
        def result(number):
            assert is_writing, f"{value!r} is loaded again"
            return value

        result(number)
        found = cache.get(result.cache_key(number), "missed", type=kind)
        assert repr(found) == repr(value), (kind, found)


def use_codec(codec, folder, is_writing):
    with geolru.Cache(codec=codec, snapshot_dir=f"{folder}/{codec}") as cache:
        @cache.cached(ttl=600, tags=["row:{number}"])
        def row(number):
            assert is_writing, f"a result in {codec} is loaded again"
            return PLAIN[codec]

        assert cache.add("added", PLAIN[codec], 600) == is_writing, codec
        assert cache["added"] == row(1) == PLAIN[codec], codec
        assert cache.increment("sum", 21, 600) == (21 if is_writing else 42), codec
        if not is_writing:
            cache.erase_tag("row:1")
            assert row.cache_key(1) not in cache, codec
        if codec in ("msgpack", "json"):
            use_marked_results(cache, is_writing)
            use_results(cache, is_writing)


def use_django(folder, is_writing):
    back_end = {"BACKEND": "geolru.django.GeolruCache", "LOCATION": "shop",
                "OPTIONS": {"snapshot_dir": f"{folder}/django"}}
    django.conf.settings.configure(CACHES={"default": back_end}, SECRET_KEY="a key for tests")
    from django.core.cache import cache
    from geolru.django_sessions import SessionStore
    if is_writing:
        session = SessionStore()
        session["user"] = 7
        session.create()
        cache.set_many({"session": session.session_key, "order": ORDER, "counter": 41}, 600)
    else:
        assert SessionStore(cache.get("session"))["user"] == 7
        assert cache.get("order") == ORDER and cache.incr("counter") == 42 and not cache.add("order", 1)
        cache.clear()
        assert cache.get("order") is None


def use_django_url(folder, is_writing):
    """The member's port changes between the runs, so only the URL's fragment may name the entries."""
    with geolru.Cache(snapshot_dir=f"{folder}/url", cluster="shop", listen="127.0.0.1:0",
                      serve_followers=True) as member:
        url = f"geolru://{member.members()[0].address}/shop?fetch_timeout=30s#sessions"
        backend = geolru.django.GeolruCache(url, {})
        assert backend.cache.wait_ready(30)
        if is_writing:
            backend.set("user", {"name": "Ada"}, 3600)
        assert backend.get("user") == {"name": "Ada"}
        if not is_writing:
            backend.clear()
            assert backend.get("user") is None
        backend.cache.close()


def use_flask(folder, is_writing):
    options = {"snapshot_dir": f"{folder}/flask"}
    cache = geolru.flask.GeolruCache.factory(None, {"CACHE_KEY_PREFIX": "shop:"}, [], options)
    assert cache.add("order", ORDER) == is_writing and cache.get("order") == ORDER
    assert cache.inc("counter", 21) == (21 if is_writing else 42)
    if not is_writing:
        assert cache.clear() and cache.get("order") is None


def use_dogpile(folder, is_writing):
    region = dogpile.cache.make_region().configure("geolru", arguments={"snapshot_dir": f"{folder}/dogpile"})

    @region.cache_on_arguments()
    def order(number):
        assert is_writing, "the order is created again"
        return ORDER

    assert order(7) == ORDER
    region.backend.cache.close()


def use_lists_of_keys(folder, is_writing):
    with geolru.Cache(snapshot_dir=f"{folder}/lists", zone="a", source_lag="10m", database_keys="row:",
                      session_keys="session:") as cache:
        kept = {"row:kept": 1, "session:kept": 2}
        if is_writing:
            cache.set_many(kept | {"session:ended": 3}, 3600)
            cache.erase_many(["session:ended", "row:brief"])
            cache.set("row:brief", 4, 3600)
        assert cache.get_many([*kept, "session:ended"]) == kept
        assert cache.ttl("row:brief") < 604 and all(cache.ttl(key) > 3000 for key in kept)


def use_kept_keys(folder, is_writing):
    with geolru.Cache(snapshot_dir=f"{folder}/kept", capacity_entries=100, kept_keys="lock:") as cache:
        locks = {f"lock:{number}": number for number in range(10)}
        if is_writing:
            cache.set_many(locks)
        for number in range(1000):
            cache.set(f"page:{number}", number)
        assert cache.get_many(locks) == locks


def use_flush(folder, is_writing):
    """Only the snapshot of a cluster's member has a record of the flush."""
    with geolru.Cache(snapshot_dir=f"{folder}/flush", listen="127.0.0.1:0") as cache:
        if is_writing:
            cache.set("flushed", 1)
            cache.set("other database", 2, tags=["geolru:db2"])
            cache.erase_tag("geolru:db0")
            cache.set("later", 3)
        assert cache.wait_ready(30)
        assert cache.get_many(["flushed", "other database", "later"]) == {"other database": 2, "later": 3}


def use_long_stop(folder, is_writing):
    clock = geolru.ManualClock()
    if not is_writing:
        clock.advance("1h")
    with geolru.Cache(snapshot_dir=f"{folder}/stop", clock=clock, ttl="10h", kept_keys="session:") as cache:
        if is_writing:
            cache.set_many({"session:1": "Ada", "page": "text"})
        assert cache.get("session:1") == "Ada" and ("page" in cache) == is_writing


def main():
    folder, is_writing = sys.argv[1], sys.argv[2] == "write"
    for codec in PLAIN:
        use_codec(codec, folder, is_writing)
    for use in (use_django, use_django_url, use_flask, use_dogpile, use_lists_of_keys, use_kept_keys,
                use_flush, use_long_stop):
        use(folder, is_writing)
