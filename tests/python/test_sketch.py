"""The modules of the package lru_cache."""
import datetime
import decimal
import subprocess
import sys
import time

import pytest

import geolru
from lru_cache.lru_cache import LRUCache
from lru_cache.lru_cache_distributed import LRUCacheDistributed
from rig import PATIENCE, Process, eventually, reserved_port
from support import HERE, never


def test_the_loader_runs_once_for_each_key_and_its_none_is_cached():
    def load(key):
        loads.append(key)
        return None if key == "nothing" else {decimal.Decimal(1), key}

    loads = []
    cache = LRUCache(load_callback=load, maximum_capacity=5555, expiration_time=5555)
    keys = ["1", 1, 1.5, (1, "a"), "(1,'a')", "\x001", "nothing"]
    for key in keys + keys + [1.0]:
        assert cache.get(key) == (None if key == "nothing" else {1, key})
    assert loads == keys
    assert cache.set("1", "test_value") == cache.get("1") == "test_value"
    assert cache.set("1", 0) == cache.get("1") == 0
    assert cache.set("1") == cache.get("1") == {1, "1"}
    with pytest.raises(TypeError, match="a string, a number or a tuple"):
        cache.get(object())


def test_the_capacity_counts_entries_and_evicts_the_least_recently_used():
    cache = LRUCache(maximum_capacity=3)
    for key in "abc":
        cache.set(key, key)
    cache.get("a")
    cache.set("d", "d")
    assert [cache.get(key) for key in "abcd"] == ["a", None, "c", "d"]

    large = LRUCache(maximum_capacity=100)
    for key in range(100):
        large.set(key, bytes(1 << 20))
    assert all(key in large for key in range(100))


def test_the_plain_cache_suggests_its_own_name_for_a_capacity():
    with pytest.raises(TypeError, match="did you mean capacity_entries"):
        geolru.Cache(capacity=3)


def test_expiration():
    cache = LRUCache()
    assert (cache.maximum_capacity, cache.expiration_time) == (50_000, 49 * 86_400)
    cache.set("default", 1)
    cache.set("seconds", 1, expiration_time=1000)
    cache.set("timestamp", 1, expire_at=time.time() + 1000)
    cache.set("datetime", 1, expire_at=datetime.datetime.now() + datetime.timedelta(seconds=1000))
    assert cache.cache.ttl("default") > 48 * 86_400
    assert all(900 < cache.cache.ttl(key) <= 1000 for key in ("seconds", "timestamp", "datetime"))
    assert cache.set("default", 2, expire_at=1) == 2 and cache.get("default") is None
    cache.set("brief", 1, expiration_time=0.01)
    eventually(lambda: cache.get("brief") is None)


def test_times_may_be_text_timedeltas_or_none():
    cache = LRUCache(maximum_capacity=None, expiration_time=None)
    assert (cache.maximum_capacity, cache.expiration_time) == (50_000, 49 * 86_400)
    assert [LRUCache(expiration_time=text).expiration_time for text in ("5555", "10m")] == [5555, 600]
    assert LRUCacheDistributed(connection_timeout=datetime.timedelta(seconds=1)).set("key", 1) == 1
    with pytest.raises(ValueError, match="expiration_time"):
        cache.set("key", 1, expiration_time="soon")
    with pytest.raises(ValueError, match="GEOLRU_SECRET"):
        LRUCacheDistributed(local_address=5555)


def test_a_first_get_finds_the_value_of_the_cluster(monkeypatch):
    monkeypatch.setenv("GEOLRU_SECRET", "a secret of the tests")
    with reserved_port() as port, LRUCacheDistributed(local_address=("127.0.0.1", str(port))) as server:
        server.set((1, "a"), "from the server")
        with LRUCacheDistributed(never, expiration_time=5, connection_timeout=60_000,
                                 remote_address=("127.0.0.1", port)) as client:
            assert (1, "a") in client and client.get((1, "a")) == "from the server"
            assert client.cache.stats().tls_handshakes > 0
            client.set("back", [1])
            assert eventually(lambda: server.get("back")) == [1]
    assert LRUCacheDistributed(str).get(1) == "1"


@pytest.mark.parametrize("variable, argument, region", [
    (" eu\n", None, "eu"), ("eu", "us", "us"), (" ", None, "default")])
def test_the_region_comes_from_the_argument_or_else_the_variable(monkeypatch, variable, argument, region):
    monkeypatch.setenv("GEOLRU_REGION", variable)
    with LRUCacheDistributed(local_address=("127.0.0.1", 0), region=argument).cache as cache:
        assert cache.members()[0].region == region


def test_beyond_loopback_the_secret_is_required():
    with pytest.raises(ValueError, match="set the environment variable GEOLRU_SECRET"):
        LRUCacheDistributed(local_address=("", "0"))


def test_the_sketch_runs_with_its_own_addresses():
    with Process([sys.executable, HERE / "sketch_hosts.py"], forks=True, stdout=subprocess.PIPE) as hosts:
        output = hosts.communicate(timeout=2 * PATIENCE)[0]
    if hosts.returncode == 77:
        pytest.skip(f"test_the_sketch_runs_with_its_own_addresses: {output.strip()}")
    assert (hosts.returncode, output.splitlines()) == (0, [
        "client: from the server", "client: test_value", "worker: test_value",
        "server: test_value, from the worker", "server is linked with 192.168.1.2, 192.168.1.2"])
