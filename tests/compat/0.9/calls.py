"""A program against the Python package of version 0.9. It prints the keys that the package makes, as JSON.

Those are the keys of `cached`, for each kind of argument and function, and the keys of the back ends.
"""
import asyncio
import collections
import dataclasses
import datetime
import decimal
import enum
import fractions
import ipaddress
import json
import pathlib
import uuid

import django.conf
import django.core.cache
import dogpile.cache
import flask
import flask_caching

import geolru
import geolru.dogpile
from results import ORDER, Order

cache = geolru.Cache(cluster="shop", region="eu", listen="127.0.0.1:0", serve_followers=True)
URL = f"geolru://{cache.members()[0].address}/shop?region=eu&fetch_timeout=30s"


class Colour(enum.Enum):
    RED = 1


@dataclasses.dataclass(frozen=True)
class Point:
    x: int
    y: int


class Tenant:
    def __cache_key__(self):
        return "tenant", 7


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

    @cache.cached
    def price(self, item, currency="EUR"):
        return f"{item} at {self.name} in {currency}"

    @cache.cached(ttl=60)
    @classmethod
    def find(cls, name):
        return name

    @cache.cached(ignore=["self"], version="b")
    def currency(self, country):
        return "EUR"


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


@cache.cached(ttl=60, ignore=["session"], version=2, condition=lambda order: order is not None,
              refresh="caller", reach="everywhere")
def order(session, number: int) -> Order | None:
    return ORDER if number else None


@cache.cached(key="shared:{number}", version=3, copy=False, type=list[Order])
def shared(number):
    return [ORDER]


@cache.cached(refresh="background")
async def awaited(number: int) -> Order:
    return ORDER


ARGUMENTS = [
    None, True, 1, -2**70, 1.5, 2j, "text", "ü\n'", b"\xff", range(3), "long" * 500, (1, "a"), [1, [2]],
    {"b": 1, "a": 2}, {3, 1, 2}, frozenset("ab"), Colour.RED, Point(1, 2), Point, Tenant(),
    collections.namedtuple("Pair", "a b")(1, 2), datetime.date(2026, 1, 2), datetime.time(3, 4),
    datetime.datetime(2026, 1, 2, 3, 4, tzinfo=datetime.timezone.utc), datetime.timedelta(days=1),
    decimal.Decimal("1.5"), fractions.Fraction(1, 3), pathlib.PurePosixPath("/a/b"), uuid.UUID(int=5),
    decimal.Decimal("1.50"), Word.YES, Labelled(7), Query("tea", 1), collections.OrderedDict(b=1, a=2),
    ipaddress.ip_address("127.0.0.1"), ORDER,
]


def use_the_decorator():
    assert all(echo(argument) == 1 for argument in ARGUMENTS)
    assert signature(1) == [1, 2] == signature(1, 2, 3, flag=True, z=1, a=2)
    assert signature(1, second=3) == [1, 3] and computed(3) == 3
    assert Shop("berlin").price("tea") == "tea at berlin in EUR" and Shop.find("berlin") == "berlin"
    assert Shop("rome").currency("it") == "EUR" and asyncio.run(templated(7, Point(1, 2))) == 7
    assert order(object(), 7) == ORDER == asyncio.run(awaited(7)) and shared(7) == [ORDER]
    assert order(None, 0) is None and order.cache_key(number=0) not in cache


def use_django():
    django.conf.settings.configure(SECRET_KEY="a key for tests", CACHES={
        name: {"BACKEND": "geolru.django.GeolruCache", "LOCATION": url, "KEY_PREFIX": name}
        for name, url in (("default", URL), ("pages", f"{URL}#pages"))})
    from geolru.django_sessions import SessionStore
    for backend in django.core.cache.caches.all():
        assert backend.cache.wait_ready(30)
        backend.set("django", 1)
        backend.set("django", 2, version=2)
    session = SessionStore("a-session-of-a-fixed-name")
    session.save(must_create=True)
    assert session.exists("a-session-of-a-fixed-name")


def use_flask():
    config = {"CACHE_TYPE": "geolru.flask.GeolruCache", "CACHE_GEOLRU_URL": URL, "CACHE_KEY_PREFIX": "app:"}
    backend = flask_caching.Cache(flask.Flask(__name__), config=config).cache
    assert backend.cache.wait_ready(30) and backend.set("flask", 1) and backend.inc("visits") == 1


def use_dogpile():
    """The mutex stays locked, so that its key is listed."""
    region = dogpile.cache.make_region().configure("geolru", arguments={"url": URL, "lock_timeout": 600})
    assert region.backend.cache.wait_ready(30)
    region.set("dogpile", 1)
    assert region.get("dogpile") == 1 and region.backend.get_mutex("dogpile").acquire()


def use_an_outage():
    with geolru.TestCluster(["eu"]) as cluster:
        worker = cluster.worker("eu")
        cluster.cut_worker("eu")
        worker.set("queued", 1)
        assert "queued" not in cluster["eu"]
        cluster.heal()
        assert cluster["eu"].get("queued") == 1


def main():
    with cache:
        for use in (use_the_decorator, use_django, use_flask, use_dogpile, use_an_outage):
            use()
        # A sorted list would not show that two arguments have swapped their keys.
        print(json.dumps([*(ascii(echo.cache_key(each)) for each in ARGUMENTS), *sorted(map(ascii, cache))]))
