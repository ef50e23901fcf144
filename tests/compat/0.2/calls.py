"""A program against the Python package of version 0.2. It prints the keys that `cached` makes, as JSON."""
import asyncio
import collections
import dataclasses
import datetime
import decimal
import enum
import fractions
import json
import pathlib
import queue
import uuid

import geolru
from lru_cache.lru_cache import LRUCache

clock = geolru.ManualClock()
cache = geolru.Cache(capacity_bytes="8MiB", ttl=datetime.timedelta(minutes=10), clock=clock)


class Colour(enum.Enum):
    RED = 1


@dataclasses.dataclass(frozen=True)
class Point:
    x: int
    y: int


class Tenant:
    def __cache_key__(self):
        return "tenant", 7


class Shop:
    def __init__(self, name):
        self.name = name

    @cache.cached
    def price(self, item, currency="EUR"):
        return f"{item} at {self.name} in {currency}"

    @cache.cached(ttl=60)
    @classmethod
    def find(cls, name):
        return name


@cache.cached
def echo(argument):
    return 1


@cache.cached(ttl=60, tags=["user:{first}"])
def signature(first, /, second=2, *others, flag=False, **named):
    return [first, second]


@cache.cached(key="user:{user_id}:{point.x}", tags=lambda user_id, point: [f"user:{user_id}"])
async def templated(user_id, point):
    return user_id


@cache.cached(key=lambda number: b"number:%d" % number, refresh_after=5, stale_if_error="1h", empty_ttl=1,
              wait_at_most=1)
def computed(number):
    return geolru.Loaded(number, ttl=30, tags=["numbers"])


ARGUMENTS = [
    None, True, 1, -2**70, 1.5, 2j, "text", "ü\n'", b"\xff", range(3), "long" * 500, (1, "a"), [1, [2]],
    {"b": 1, "a": 2}, {3, 1, 2}, frozenset("ab"), Colour.RED, Point(1, 2), Point, Tenant(),
    collections.namedtuple("Pair", "a b")(1, 2), datetime.date(2026, 1, 2), datetime.time(3, 4),
    datetime.datetime(2026, 1, 2, 3, 4, tzinfo=datetime.timezone.utc), datetime.timedelta(days=1),
    decimal.Decimal("1.5"), fractions.Fraction(1, 3), pathlib.PurePosixPath("/a/b"), uuid.UUID(int=5),
]


def keys():
    return [*map(echo.cache_key, ARGUMENTS), signature.cache_key(1), signature.cache_key(1, second=3),
            signature.cache_key(1, 2, 3, flag=True, z=1, a=2), Shop("berlin").price.cache_key("tea"),
            Shop.find.cache_key("berlin"), templated.cache_key(7, Point(1, 2)), computed.cache_key(3)]


def use_the_decorator():
    for argument in ARGUMENTS:
        assert echo(argument) == 1 and echo.cache_key(argument) in cache
        assert isinstance(echo.invalidate(argument), str) and echo.cache_key(argument) not in cache
    assert signature(1) == [1, 2] == signature.__wrapped__(1) and computed(3) == 3 == computed(3)
    assert Shop("a").price("tea") != Shop("b").price("tea") and Shop.find("a") == "a"
    assert asyncio.run(templated(1, Point(1, 2))) == 1
    cache.erase_tag("user:1")
    assert signature.cache_key(1) not in cache and "user:1:1" not in cache


async def use_asyncio():
    async def load(key):
        return key.upper()
    assert await cache.aget_or_load("async", load, 5) == "ASYNC" == await cache.afetch("async")
    assert await cache.afetch_many(["async", "absent"]) == {"async": "ASYNC"}


def use_the_cache():
    events = queue.SimpleQueue()
    with cache.watch(events.put, "a"):
        token = cache.set("a", {"list": (1, 2)}, 30, tags=["red"])
        event = events.get(timeout=30)
    assert (event.kind, event.key, event.local) == ("set", "a", True)
    assert cache["a"] == cache.get("a") == cache.fetch(b"a") == {"list": [1, 2]} and 29 < cache.ttl("a") <= 30
    assert cache.get("absent", 1) == cache.fetch("absent", 1) == 1
    assert cache.wait_applied(token, 1) and cache.wait_ready(1) and not cache.wait(token, 1, 0)
    cache.set_many({"b": 1, "c": 2})
    cache.update("b", lambda held: held + 1, default=0, keep_ttl=True)
    assert cache.get_many(["b", "c", "d"]) == cache.fetch_many(["b", "c", "d"]) == {"b": 2, "c": 2}
    assert cache.get_or_load("d", lambda key: None) is None and "d" in cache
    assert cache.get_or_load_many(["c", "e"], lambda missed: dict.fromkeys(missed, 5)) == {"c": 2, "e": 5}
    assert [found.key for found in cache.scan("b")] == ["b"] and "b" in list(cache)
    del cache["b"]
    cache.erase_many(["c"])
    clock.advance(31)
    assert not cache.get_many(["a", "b", "c"]) and cache.why("b").state == "erased"
    assert cache.stats().hits == cache.stats()["hits"] > 0 and cache.health().warm and not cache.staleness()
    assert cache.members()[0].self and "geolru_hits_total" in cache.prometheus_text() and cache.drain(1)
    cache.clear()
    assert LRUCache(load_callback=str.upper, maximum_capacity=5, expiration_time=5).get("a") == "A"


def main():
    use_the_decorator()
    asyncio.run(use_asyncio())
    use_the_cache()
    print(json.dumps([ascii(key) for key in keys()]))
