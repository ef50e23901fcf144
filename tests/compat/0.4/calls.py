"""A program against the Python package of version 0.4. It prints the keys that `cached` makes, as JSON."""
import asyncio
import datetime
import json
import time

import django.conf

import geolru

member = geolru.Cache(name="lasting", listen="127.0.0.1:0", serve_followers=True, source_lag=0,
                      verify_share=0)
ADDRESS = member.members()[0].address
cache = geolru.Cache(follow=True, seeds=ADDRESS, follower_bytes="2MiB")
loads = []


@cache.cached(source_lag=datetime.timedelta(minutes=1), verify_share=0)
def bounded(number: int) -> int:
    return number


@cache.cached
async def page(name):
    loads.append(name)
    return len(loads)


def eventually(condition):
    deadline = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.005)


def use_the_follower():
    assert cache.wait_ready(30) and cache.health().member == "lasting" and member.health().member == ""
    eventually(lambda: member.health().followers == member.stats().followers == 1)
    assert cache.stats().capacity_bytes == 2 << 20
    assert cache.confirm(cache.set("key", [1])) and member["key"] == cache["key"] == [1]
    member.set("key", [2])
    eventually(lambda: cache.fetch("key") == [2])
    assert cache.increment("sum") == 1 and member.increment("sum") == 2
    cache.erase("key")
    assert "key" not in member
    try:
        list(cache)
    except RuntimeError:
        return
    raise AssertionError("a follower has listed keys")


def use_lagging_sources():
    """A result is returned but not stored if its source may lack the commit of the key's last erase."""
    seconds = time.time() - 60
    moment = datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc)
    keys = ["seconds", "moment", "batch", "bounded", bounded.cache_key(1)]
    cache.erase_many(keys)
    assert cache.get_or_load("seconds", lambda key: geolru.Loaded(1, as_of=seconds)) == 1
    assert cache.get_or_load("moment", lambda key: geolru.Loaded(1, None, (), None, None, moment)) == 1
    assert cache.get_or_load_many(["batch"], lambda _: {"batch": geolru.Loaded(1, as_of=moment)})["batch"]
    assert cache.get_or_load("bounded", lambda key: 1, source_lag=60) == 1 == bounded(1)
    eventually(lambda: cache.stats().loads_behind == len(keys))
    assert not member.get_many(keys)
    assert cache.get_or_load("never erased", lambda key: geolru.Loaded(1, as_of=moment)) == 1
    eventually(lambda: "never erased" in member)


def use_verification():
    with geolru.Cache() as local:
        eventually(lambda: local.get_or_load("key", str, verify_share="100%") and local.stats().verifications)
        assert local.stats().verify_mismatches == 0


async def use_asyncio():
    assert await page("home") == await page("home") == 1
    assert await cache.aconfirm(await page.ainvalidate("home"))
    assert await page("home") == 2


async def use_django(back):
    await back.aset("a", 1)
    assert await back.aset_many({"b": 2, "c": 3}) == [] and await back.aget_many("bz") == {"b": 2}
    assert await back.aincr("a") == 2 == await back.aget_or_set("a", 0) and not await back.aadd("a", 0)
    assert await back.areplace("a", 3) and await back.atouch("a", 60) and await back.adelete("a")
    await back.adelete_many(["b"])
    assert [await back.ahas_key(key) for key in "abc"] == [False, False, True]
    await back.aclear()
    assert not await back.ahas_key("c")


def django_follower():
    back_end = {"BACKEND": "geolru.django.GeolruCache", "OPTIONS": {"FOLLOW": True, "SEEDS": ADDRESS}}
    django.conf.settings.configure(CACHES={"default": back_end})
    from django.core.cache import caches
    back = caches["default"]
    assert back.cache.wait_ready(30) and back.cache.health().member == "lasting"
    return back


def main():
    use_the_follower()
    use_lagging_sources()
    use_verification()
    asyncio.run(use_asyncio())
    back = django_follower()
    asyncio.run(use_django(back))
    print(json.dumps([ascii(key) for key in (bounded.cache_key(1), page.cache_key("home"))]))
    for each in (back.cache, cache, member):
        each.close()
