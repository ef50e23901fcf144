"""The back end for dogpile.cache. Its own suites run where the package has them, from 1.3 on."""
import time

import pytest

import geolru
from rig import PATIENCE, reserved_port

make_region = pytest.importorskip("dogpile.cache").make_region
backend = pytest.importorskip("geolru.dogpile")
try:
    from dogpile.testing import fixtures
except ImportError:
    fixtures = None


def close_caches():
    while backend._caches:
        backend._caches.popitem()[1].close()


@pytest.fixture(scope="module")
def seed():
    with geolru.Cache(listen="127.0.0.1:0", serve_followers=True) as member:
        yield member.members()[0].address
        close_caches()


def region_of(**arguments):
    region = make_region().configure("geolru", arguments=arguments)
    assert region.backend.cache.wait_ready(PATIENCE)
    return region


if fixtures:
    class TestItsOwnSuites(fixtures._GenericSerializerTestSuite, fixtures._GenericBackendTestSuite,
                           fixtures._GenericMutexTestSuite):
        backend = "geolru"

        @pytest.fixture(autouse=True, params=[False, True], ids=["member", "follower"])
        def role(self, request, seed):
            self.config_args = {"arguments": {"seeds": seed, "follow": request.param, "fetch_timeout": 30}}
            region_of(**self.config_args["arguments"])


def test_the_regions_of_a_process_share_a_node_and_keep_their_ttls(seed):
    short = region_of(seeds=seed, ttl=100)
    long = make_region().configure_from_config(
        {"c.backend": "geolru", "c.arguments.seeds": seed, "c.arguments.ttl": "1h"}, "c.")
    cache = short.backend.cache
    assert cache is long.backend.cache
    short.set("a", 1)
    long.set_multi({"b": None})
    assert cache.ttl("a") <= 100 < cache.ttl("b")
    assert long.get_multi(["a", "b"]) == [1, None]


def test_the_mutex_holds_between_nodes_and_a_lapsed_one_frees_no_other(seed):
    first = region_of(seeds=seed, follow=True, lock_timeout=0.05).backend.get_mutex("key")
    second, third = (region_of(seeds=seed, follow=True, name=name, fetch_timeout=30).backend.get_mutex("key")
                     for name in "bc")
    assert first.acquire()
    time.sleep(0.05)
    assert second.acquire()
    first.release()
    assert not third.acquire(False)
    second.release()
    assert third.acquire(False)
    third.release()


@pytest.mark.parametrize("name", ["database_keys", "session_keys"])
def test_a_list_of_all_keys_leaves_the_mutex_alone(name):
    backend = region_of(**{name: "*"}).backend
    mutex = backend.get_mutex("key")
    assert mutex.acquire(False)
    mutex.release()
    assert mutex.acquire(False) and not backend.get_mutex("key").acquire(False)
    assert backend.cache.ttl("geolru.dogpile.lock:default:key") > 10


def test_a_value_that_is_too_large_replaces_the_old_one_by_a_miss(seed):
    region = region_of(seeds=seed)
    region.set("large", "old")
    region.set_multi({"large": bytes(9 << 20), "small": 1})
    assert not region.get("large") and region.get("small") == 1


def test_a_follower_without_a_member_still_creates_values(seed):
    with reserved_port() as port:
        region = make_region().configure("geolru", arguments={"follow": True, "seeds": f"127.0.0.1:{port}"})
        assert region.get_or_create("key", lambda: 7) == 7
        close_caches()
