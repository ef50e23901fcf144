"""A program against the Python package of version 0.7. It prints the keys that the package makes, as JSON."""
import asyncio
import json
import os
import unittest.mock
import warnings
import weakref

import django.conf
import django.core.cache
from lru_cache.lru_cache_distributed import LRUCacheDistributed

import geolru
import geolru.asgi

member = geolru.Cache(cluster="shop", region="us", listen="127.0.0.1:0", serve_followers=True)
ADDRESS = member.members()[0].address
URL = f"geolru://{ADDRESS}/shop?region=us&fetch_timeout=30s"


class Shop:
    def __init__(self, country):
        self.country = country

    @member.cached
    def price(self, item):
        return f"{item} in {self.country}"


def use_fallback_regions():
    for guest in (geolru.Cache.from_url(URL, region="edge", fallback_regions=["edge", "us"]),
                  geolru.Cache.from_url(f"{URL}&fallback_regions=ap,us", region="edge")):
        with guest:
            assert guest.wait_ready(30) and guest.health().member == member.members()[0].name
            guest.increment("visits")
    assert member.increment("visits") == 3


def read_without_copies():
    member.set_many({f"uncopied:{number}": number for number in range(4)}, ttl="10m")
    with geolru.Cache.from_url(URL) as follower:
        assert follower.wait_ready(30)
        assert follower.get("uncopied:0") == 0 and follower.get_many(["uncopied:1"]) == {"uncopied:1": 1}
        assert "uncopied:2" in follower and round(follower.ttl("uncopied:3") / 60) == 10


def reopen():
    follower = geolru.Cache.from_url(URL)
    for number in range(2):
        with follower:
            with follower:
                assert follower.wait_ready(30)
            assert follower.confirm(follower.set("reopened", number)) and member.get("reopened") == number
        assert not follower.confirm(follower.set("closed", number))


def use_methods():
    shop = Shop("fr")
    assert shop.price == shop.price and weakref.WeakMethod(shop.price)()("tea") == "tea in fr"
    shop.country = "de"
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        shop.price("tea")
    assert [each.category for each in caught] == [geolru.AmbiguousKeyWarning]


def use_unstored_loads():
    assert member.get_or_load("unstored", lambda key: geolru.Loaded("row", ttl=0)) == "row"
    assert "unstored" not in member


def use_region_variable():
    with unittest.mock.patch.dict(os.environ, GEOLRU_REGION="ap"):
        with LRUCacheDistributed(local_address="127.0.0.1:0") as legacy:
            assert legacy.cache.members()[0].region == "ap"


def use_django():
    """A quoted or capitalised URL is a URL, and not the name of a local cache."""
    django.conf.settings.configure(CACHES={
        name: {"BACKEND": "geolru.django.GeolruCache", "LOCATION": url, "KEY_PREFIX": name}
        for name, url in (("default", f'"{URL}#pages"'), ("other", URL.replace("geolru", "GEOLRU", 1)))})
    for backend in django.core.cache.caches.all():
        assert backend.cache.wait_ready(30) and backend.cache.health().member
        backend.set("django", 1)


async def use_lifespans():
    """A lifespan closes every cache of the process, except those that a `with` block holds open."""
    follower = geolru.Cache.from_url(URL)
    for number in range(2):
        async with geolru.asgi.lifespan():
            assert follower.wait_ready(30)
            assert follower.confirm(follower.set("lifespan", number)) and member.get("lifespan") == number
        assert not follower.confirm(follower.set("closed", number))


def main():
    with member:
        use_fallback_regions()
        read_without_copies()
        reopen()
        use_methods()
        use_unstored_loads()
        use_region_variable()
        use_django()
        asyncio.run(use_lifespans())
        print(json.dumps(sorted(map(ascii, member))))
