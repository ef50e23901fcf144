"""A program against the Python package of version 0.6. It prints the keys that the package makes, as JSON."""
import json
import os
import unittest.mock

import django.conf
import django.core.cache
import dogpile.cache
import flask
import flask_caching

import geolru
import geolru.dogpile
import geolru.flask

member = geolru.Cache(cluster="shop", region="eu", listen="127.0.0.1:0", serve_followers=True,
                      capacity_bytes="8MiB")
URL = f"geolru://{member.members()[0].address}/shop?region=eu&ttl=10m&fetch_timeout=30s"


def expect_follower(cache):
    assert cache.wait_ready(30) and cache.health().member == member.members()[0].name


def default_minutes(cache):
    """Returns the TTL with which a follower's set reaches the member, and closes the follower."""
    with cache:
        expect_follower(cache)
        cache.set("key", 1)
    return round(member.ttl("key") / 60)


def use_urls():
    assert default_minutes(geolru.Cache.from_url(URL)) == 10
    with unittest.mock.patch.dict(os.environ, GEOLRU_URL=URL):
        assert default_minutes(geolru.Cache.from_env(ttl="20m")) == 10
        os.environ["GEOLRU_TTL"] = "30m"
        assert default_minutes(geolru.Cache.from_env(ttl="20m")) == 30
        assert default_minutes(geolru.Cache.from_url(URL)) == 10
        assert default_minutes(geolru.Cache.from_url(url=URL, ttl="20m")) == 20


def use_kept_keys():
    with geolru.Cache(capacity_entries=100, kept_keys=["lock:*"]) as cache:
        for key in ("lock:1", *(f"page:{number}" for number in range(1000))):
            cache.set(key, 1)
        assert "lock:1" in cache and "page:0" not in cache and cache.stats().kept_percent == 2
        [item] = cache.usage().prefixes
        assert (item.list, item.prefix, item.matches) == ("kept_keys", "lock:", 1)


def use_reports():
    [own] = member.members()
    assert (own.stands_aside, own.capacity_bytes, own.seed) == (False, 8 << 20, "")
    assert member.stats().copy_percent == 100


def use_django():
    """The fragment of a URL names the entries that `clear` removes."""
    django.conf.settings.configure(CACHES={
        name: {"BACKEND": "geolru.django.GeolruCache", "LOCATION": url, "KEY_PREFIX": name}
        for name, url in (("default", URL), ("sessions", f"{URL}#sessions"))})
    pages, sessions = django.core.cache.caches.all()
    for backend in (pages, sessions):
        expect_follower(backend.cache)
        backend.set("django", 1)
    pages.clear()
    assert pages.get("django") is None and sessions.get("django") == 1


def use_flask():
    config = {"CACHE_TYPE": "geolru.flask.GeolruCache", "CACHE_GEOLRU_URL": URL, "CACHE_KEY_PREFIX": "app:"}
    configured = flask_caching.Cache(flask.Flask(__name__), config=config).cache
    direct = geolru.flask.GeolruCache(key_prefix="app:", geolru_url=URL)
    for backend in (configured, direct):
        expect_follower(backend.cache)
    assert configured.set("flask", 1) and direct.get("flask") == 1


def use_dogpile():
    region = dogpile.cache.make_region().configure("geolru", arguments={"url": URL})
    expect_follower(region.backend.cache)
    region.set("dogpile", 1)
    assert region.get("dogpile") == 1


def main():
    use_urls()
    use_kept_keys()
    use_reports()
    use_django()
    use_flask()
    use_dogpile()
    print(json.dumps(sorted(map(ascii, member))))
