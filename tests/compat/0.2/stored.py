"""Stores values with every codec and back end in snapshots below a folder, or checks that they are there."""
import datetime
import sys

import django.conf

import geolru

VALUES = {
    "msgpack": [None, 1, 2.5, "ü", b"\xff", {"a": [True]},
                datetime.datetime(2026, 1, 2, tzinfo=datetime.timezone.utc)],
    "json": {"a": [1, None, "ü"]},
    "raw": b"\x00\xff",
    "pickle": {(1, 2), datetime.date(2026, 1, 2)},
}


def use_codec(codec, folder, is_writing):
    with geolru.Cache(codec=codec, snapshot_dir=f"{folder}/{codec}") as cache:
        @cache.cached(ttl=600, tags=["row:{number}"])
        def row(number):
            assert is_writing, f"a result in {codec} is loaded again"
            return VALUES[codec]

        if is_writing:
            cache.set("key", VALUES[codec])
        assert cache.get("key") == row(1) == VALUES[codec], codec


def use_django(folder, is_writing):
    back_end = {"BACKEND": "geolru.django.GeolruCache", "OPTIONS": {"snapshot_dir": f"{folder}/django"}}
    django.conf.settings.configure(CACHES={"default": back_end})
    from django.core.cache import cache
    if is_writing:
        cache.set_many({"session": {"user": 7}, "counter": 41}, 600)
    else:
        assert cache.get("session") == {"user": 7} and cache.incr("counter") == 42
        cache.clear()
        assert cache.get("session") is None


def main():
    folder, is_writing = sys.argv[1], sys.argv[2] == "write"
    for codec in VALUES:
        use_codec(codec, folder, is_writing)
    use_django(folder, is_writing)
