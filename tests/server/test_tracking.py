"""Each way in which a key can change reaches each kind of tracking client, whichever node changes it."""
import itertools
import sys

import pytest

from harness import Error
from rig import run

KEYS = 15  # So many that each server decides some.
CHANGES = {
    "SET": lambda key: ["SET", key, 2],
    "MSET": lambda key: ["MSET", key, 2],
    "DEL": lambda key: ["DEL", key],
    "INCR": lambda key: ["INCR", key],
    "APPEND": lambda key: ["APPEND", key, 2],
    "SET XX": lambda key: ["SET", key, 2, "XX"],
    "SET KEEPTTL": lambda key: ["SET", key, 2, "KEEPTTL"],
    "SETNX": lambda key: ["SETNX", key, 2],
    "HSET": lambda key: ["HSET", key, "f", 2],
    "GETDEL": lambda key: ["GETDEL", key],
    "EXPIRE": lambda key: ["EXPIRE", key, 900],
    "EXPIRE 0": lambda key: ["EXPIRE", key, 0],
    "RENAME": lambda key: ["RENAME", key, f"moved:{key}"],
    "script": lambda key: ["EVAL", "return redis.call('INCR', KEYS[1])", 1, key],
}
CREATING = {"SETNX", "HSET"}
OF_FOLLOWER = ["set(key, b'2')", "erase(key)", "increment(key, 1)", "take(key)", "touch(key, 900)",
               "update(key, lambda old: b'2')", "erase_tag('tracked')", "clear()",
               "get_or_load(key, lambda key: b'2')"]
numbers = itertools.count()


@pytest.fixture(scope="module")
def region(shared_world):
    return shared_world.start_region(3, "--fetch-timeout", "1m", "--serve-followers")


@pytest.fixture(autouse=True)
def close_clients(region):
    yield
    for server in region:
        server.close_clients()


class Trackers:
    """New keys, and one client of the server for each way of tracking them."""

    def __init__(self, server, are_absent=False, tags=("TAGS", "tracked")):
        prefix = f"t{next(numbers)}:"
        self.keys = [f"{prefix}{i}" for i in range(KEYS)]
        if not are_absent:
            server.connect().pipeline([["GEOLRU.SET", key, 1, "EX", 500, *tags] for key in self.keys])
        listener = server.connect()
        modes = [[], ["NOLOOP"], ["OPTIN"], ["OPTOUT"], ["BCAST", "PREFIX", prefix],
                 ["REDIRECT", listener("CLIENT", "ID")]]
        listener("SUBSCRIBE", "__redis__:invalidate")
        self.listeners = {}
        for mode in modes:
            client = server.connect(2 if "REDIRECT" in mode else 3)
            assert client("CLIENT", "TRACKING", "ON", *mode) == "OK"
            if "OPTIN" in mode:
                client("CLIENT", "CACHING", "YES")
            client("MGET", *self.keys)
            self.listeners[str(mode)] = listener if "REDIRECT" in mode else client

    def await_invalidations(self):
        for mode, client in self.listeners.items():
            missing = {key.encode() for key in self.keys}
            while missing:
                try:
                    told = client.read()[2] if "REDIRECT" in mode else client.invalidated()
                except TimeoutError:
                    pytest.fail(f"the client with {mode} was not told of {sorted(missing)}")
                missing -= missing if told is None else set(told)


@pytest.mark.parametrize("writer", [0, 1], ids=["same server", "other server"])
@pytest.mark.parametrize("change", CHANGES)
def test_a_command_invalidates(region, change, writer):
    trackers = Trackers(region[0], change in CREATING, tags=())
    client = region[writer].connect()
    assert not any(isinstance(client(*CHANGES[change](key)), Error) for key in trackers.keys)
    trackers.await_invalidations()


@pytest.mark.parametrize("writer", [0, 1], ids=["same server", "other server"])
@pytest.mark.parametrize("words", [["GEOLRU.ERASETAG", "tracked"], ["FLUSHALL"]], ids=lambda words: words[0])
def test_an_erase_of_many_keys_invalidates(region, words, writer):
    trackers = Trackers(region[0])
    region[writer].connect()(*words)
    trackers.await_invalidations()


@pytest.mark.parametrize("member", [0, 1], ids=["same server", "other server"])
@pytest.mark.parametrize("call", OF_FOLLOWER)
def test_a_followers_write_invalidates(shared_world, region, call, member):
    package = shared_world.build / "bindings/python"
    if not any(package.glob("geolru/_core*.so")):
        pytest.skip("the Python package is not built")
    is_load = call.startswith("get_or_load")
    trackers = Trackers(region[0], is_load)
    program = f"""
import geolru
with geolru.Cache(follow=True, listen={region[member].node_address()!r}, region="eu", codec="raw",
                  cluster={shared_world.folder.name!r}) as cache:
    assert cache.wait_ready(60)
    for key in {trackers.keys}:
        cache.{call}
        # If its member is silent for a second, a follower loads without storing, which changes no key.
        while {is_load} and cache.fetch(key) is None:
            cache.{call}
"""
    assert run([sys.executable, "-c", program], {"PYTHONPATH": str(package)})[0] == 0
    trackers.await_invalidations()
