"""A program against the Python package of version 0.3. It prints the keys that `cached` makes, as JSON."""
import asyncio
import collections
import dataclasses
import decimal
import enum
import ipaddress
import json
import warnings

import geolru
from results import ORDER, RESULTS, Order

cache = geolru.Cache(ttl=600, reach="region", confirm_writes=True, compress=False, clock=geolru.ManualClock())
loads = []


class Word(str, enum.Enum):
    YES = "yes"


class Labelled(int):
    def __init__(self, _):
        self.label = "seven"


@dataclasses.dataclass
class Query:
    text: str
    trace: int = dataclasses.field(compare=False)


class Shop:
    def __init__(self, name):
        self.name = name

    @cache.cached(version="b")
    def price(self, item):
        return item

    @cache.cached(ignore=["self"])
    def currency(self, country):
        return "EUR"


@cache.cached
def echo(argument):
    return 1


@cache.cached(ttl=60, ignore=["session"], version=2, condition=lambda order: order is not None,
              refresh="caller", reach="everywhere")
def order(session, number: int) -> Order | None:
    loads.append(number)
    return ORDER if number else None


@cache.cached(key="shared:{number}", version=3, copy=False, type=list[Order])
def shared(number):
    return [ORDER]


@cache.cached(refresh="background")
async def awaited(number: int) -> Order:
    return ORDER


# The kinds of argument that version 0.2 refused, or for which it made other keys.
ARGUMENTS = [decimal.Decimal("1.50"), Word.YES, Labelled(7), Query("tea", 1),
             collections.OrderedDict(b=1, a=2), ipaddress.ip_address("127.0.0.1"), ORDER]


def keys():
    return [*map(echo.cache_key, ARGUMENTS), order.cache_key(number=7), shared.cache_key(7),
            awaited.cache_key(7), Shop("berlin").price.cache_key("tea"), Shop("a").currency.cache_key("it")]


def use_the_decorator():
    assert order(object(), 7) == ORDER == order(object(), 7) and loads == [7]
    assert order(None, 0) is None and order.cache_key(number=0) not in cache
    assert order.refresh(None, 7) == ORDER and loads == [7, 0, 7]
    order.set(ORDER, number=8)
    assert order(None, 8) == ORDER and 8 not in loads
    order.invalidate(number=8)
    assert order.cache_key(number=8) not in cache
    order.invalidate_all()
    assert order.cache_key(number=7) not in cache
    assert shared(1) == [ORDER] and shared(1) is shared(1)
    assert asyncio.run(awaited(1)) == ORDER == asyncio.run(awaited(1))


def use_types():
    for number, (kind, value) in enumerate(RESULTS):
        cache.set("typed", value, type=kind)
        assert cache.get("typed", type=kind) == cache.fetch("typed", type=kind, reach="region") == value, kind
        assert cache.get_or_load(f"loaded:{number}", lambda key: value, type=kind) == value, kind
    cache.set_many({"a": ORDER}, type=Order)
    assert cache.get_many(["a"], type=Order) == cache.fetch_many(["a"], type=Order) == {"a": ORDER}
    cache.set("a", {"id": 1})
    assert cache.get("a", type=Order) is None


def use_atomic_calls():
    assert cache.add("job", {"by": 1}, 60, tags=["jobs"], timeout=30) is True and cache.add("job", 2) is False
    assert cache.touch("job", 120, slack=0, renews=True) and not cache.touch("absent", 1)
    assert cache.expire("job", 30, alone_if_unreachable=True) and 29 < cache.ttl("job") <= 31
    assert cache.take("job") == {"by": 1} and cache.take("job", "gone") == "gone"
    assert cache.increment("sum") == 1 and cache.increment("sum", -3, 60) == -2 == cache["sum"]
    assert cache.modify("list", lambda held: [*held, 1], 60, default=[], keep_ttl=True) == [1]
    assert cache.count("rate", 2, 60) == 2 == cache.count("rate", 0, 60) and cache.confirm(cache.set("a", 1))
    assert issubclass(geolru.Unreachable, TimeoutError) and not cache.health().joining
    assert cache.stats().atomic_calls_unanswered == 0 and geolru.open_all(timeout=30)


async def use_asyncio():
    assert await cache.aconfirm(await cache.aset("b", 1)) and await cache.aerase("b")
    assert await cache.aadd("b", 1) and await cache.aincrement("b", 2) == 3
    assert await cache.amodify("b", lambda held: 2 * held) == 6
    assert await cache.atouch("b", 60) and await cache.aexpire("b", 60) and await cache.atake("b") == 6
    assert await cache.acount("other", 3, 60) == 3


def main():
    for category in (geolru.AmbiguousKeyWarning, geolru.ResultTypeWarning):
        warnings.simplefilter("error", category)
    use_the_decorator()
    use_types()
    use_atomic_calls()
    asyncio.run(use_asyncio())
    print(json.dumps([ascii(key) for key in keys()]))
