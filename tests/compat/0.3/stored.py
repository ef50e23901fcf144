"""Stores typed results, counters and sessions in snapshots below a folder, or checks that they are there."""
import datetime
import sys

import django.conf

import geolru
import geolru.flask
from results import ORDER, RESULTS

PLAIN = {"msgpack": [None, 2.5, "ü", b"\xff", {"a": [True]}], "json": {"a": [1, None, "ü"]},
         "raw": b"\x00\xff", "pickle": {(1, 2), datetime.date(2026, 1, 2)}}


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


def use_codec(codec, folder, is_writing):
    with geolru.Cache(codec=codec, snapshot_dir=f"{folder}/{codec}") as cache:
        assert cache.add("added", PLAIN[codec], 600) == is_writing and cache["added"] == PLAIN[codec], codec
        assert cache.increment("sum", 21, 600) == (21 if is_writing else 42), codec
        if codec in ("msgpack", "json"):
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


def use_flask(folder, is_writing):
    options = {"snapshot_dir": f"{folder}/flask"}
    cache = geolru.flask.GeolruCache.factory(None, {"CACHE_KEY_PREFIX": "shop:"}, [], options)
    assert cache.add("order", ORDER) == is_writing and cache.get("order") == ORDER
    assert cache.inc("counter", 21) == (21 if is_writing else 42)


def main():
    folder, is_writing = sys.argv[1], sys.argv[2] == "write"
    for codec in PLAIN:
        use_codec(codec, folder, is_writing)
    use_django(folder, is_writing)
    use_flask(folder, is_writing)
