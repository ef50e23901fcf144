"""A program against the Python package of version 0.5. It prints the keys that the package makes, as JSON."""
import asyncio
import datetime
import json
import time

import dogpile.cache
from dogpile.cache.api import NO_VALUE

import geolru
import geolru.dogpile

member = geolru.Cache(listen="127.0.0.1:0", serve_followers=True, zone="a", reserve_bytes="2MiB",
                      other_max_ttl="2d", source_lag=60, database_keys=["row:*"], session_keys="session:")
cache = geolru.Cache(follow=True, seeds=member.members()[0].address, zone="a")
loads = []


@member.cached
async def page(name):
    loads.append(name)
    return len(loads)


def eventually(condition):
    deadline = time.monotonic() + 30
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.005)


def is_unreachable(call):
    try:
        call()
    except geolru.Unreachable:
        return True
    return False


def use_reports():
    eventually(lambda: member.set("user:42", "Ada") and member.usage().hot_keys)
    usage = member.usage()
    [kind], [key] = usage.kinds, usage.hot_keys
    assert isinstance(usage, geolru.Usage) and (kind.name, key.key) == ("user", "user:42")
    assert kind.writes_per_second > 0 and key.writes_per_second > 0
    assert kind.reads_per_second == key.reads_per_second == kind.hit_ratio == 0
    member.set("cut", 1, "30d")
    stats = member.stats()
    assert stats.ttls_cut == 1 and stats.follower_writes_lost == 0 and stats.cut_tolerance > 0
    assert member.members()[0].zone == "a"


def use_lists_of_keys():
    """The member's lists apply to the sets of its follower."""
    for key in ("row:1", "session:1", "other"):
        cache.erase(key)
        assert cache.confirm(cache.set(key, "old", 600))
    assert member.ttl("row:1") < 64 < member.ttl("other")
    assert "session:1" not in member and member.stats().session_sets_dropped == 1


async def use_asyncio():
    assert await page("home") == await page("home") == 1
    assert await member.aconfirm(await page.ainvalidate_all())
    assert await page("home") == 2
    member.set("tagged", 1, tags=["group"])
    assert await cache.afetch("tagged", timeout=30) == 1
    assert await cache.aconfirm(await cache.aerase_tag("group"))
    assert await cache.afetch("tagged", "absent", timeout="30s") == "absent"


def use_checked_fetches():
    assert cache.fetch("user:42", timeout=30) == "Ada"
    assert cache.fetch("user:43", 0, reach="region", timeout=datetime.timedelta(seconds=30)) == 0
    member.close()
    assert is_unreachable(lambda: cache.fetch("unknown", timeout=0.01))
    assert is_unreachable(lambda: asyncio.run(cache.afetch("unknown", timeout=0.01)))


def use_dogpile():
    """Returns the keys of a value and of its mutex."""
    arguments = {"from_env": False, "region": "eu", "ttl": "1h", "lock_timeout": 60}
    region = dogpile.cache.make_region().configure("geolru", expiration_time=600, arguments=arguments)
    assert isinstance(region.backend, geolru.dogpile.GeolruBackend)
    assert region.get_or_create("created", lambda: 1) == region.get_or_create("created", lambda: 2) == 1
    assert 600 < region.backend.cache.ttl("created") <= 3601
    region.set_multi({"a": 1, "b": 2})
    region.delete("a")
    assert region.get_multi(["a", "b"]) == [NO_VALUE, 2]
    region.delete_multi(["b"])
    first, second = (region.backend.get_mutex("created") for _ in range(2))
    assert first.acquire() and second.locked() and not second.acquire(wait=False)
    keys = sorted(region.backend.cache)
    first.release()
    assert len(keys) == 2 and not second.locked()
    return keys


def main():
    assert cache.wait_ready(30)
    use_reports()
    use_lists_of_keys()
    asyncio.run(use_asyncio())
    print(json.dumps([ascii(key) for key in (page.cache_key("home"), *use_dogpile())]))
    use_checked_fetches()
    cache.close()
