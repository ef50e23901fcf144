"""Counters and hashes merge their concurrent changes, by whichever way a client sends them."""
import time

import pytest

from aged import AgedServers
from rig import eventually

SCRIPT = "redis.call('SET', KEYS[1], 0, 'EX', 1000, 'NX'); return redis.call('INCRBY', KEYS[1], ARGV[1])"


@pytest.fixture(scope="module")
def distant(shared_world):
    folder = shared_world.folder / "merging"
    folder.mkdir()
    with AgedServers(shared_world.build, folder, ((4096,), (4096, 4096)), is_aged=False) as cluster:
        yield cluster


def fields(client, key):
    words = [word.decode() for word in client("HGETALL", key)]
    return dict(zip(words[::2], words[1::2]))


def test_concurrent_changes_of_both_regions_hold(distant):
    here, there = (servers[0].connect() for servers in distant.regions)
    ways = {"alone": lambda key, amount: [["INCRBY", key, amount]],
            "transaction": lambda key, amount: [["MULTI"], ["INCRBY", key, amount + 1], ["DECR", key],
                                                ["EXPIRE", key, 1000], ["GET", key], ["EXEC"]],
            "script": lambda key, amount: [["EVAL", SCRIPT, 1, key, amount]]}
    here.pipeline([*(["SET", f"old:{way}", 100] for way in ways),
                   ["HSET", "user", "a", 1, "b", 1, "c", 1, "n", 5],
                   ["HSET", "room", "ada", 1], ["HSET", "refilled", "ada", 1], ["WAIT", 1, 0]])
    eventually(lambda: there("EXISTS", "refilled"))
    with distant.cut_off(0):
        for client, amount in (here, 1), (there, 10):
            for way, commands in ways.items():
                client.pipeline(commands(f"old:{way}", amount) + commands(f"new:{way}", amount))
            client.pipeline([["HINCRBY", "user", "n", amount], ["HINCRBY", "stats", "all", amount]])
        here.pipeline([["HSET", "user", "a", "earlier", "c", 1], ["EXPIRE", "user", 1000],
                       ["HDEL", "room", "ada"],
                       ["HDEL", "refilled", "ada"], ["HSET", "refilled", "eve", 1]])
        assert here.pipeline([["EXISTS", "room"], ["TYPE", "room"], ["KEYS", "room"]]) == [0, "none", []]
        time.sleep(0.01)
        there.pipeline([["HSET", "user", "a", "later"], ["HDEL", "user", "b", "c"],
                        ["HSET", "room", "bob", 1],
                        ["HSET", "refilled", "bob", 1]])
    assert here("WAIT", 1, 0) == there("WAIT", 1, 0) == 1
    for client in here, there:
        eventually(lambda: fields(client, "refilled") == {"eve": "1", "bob": "1"})
        assert [client("MGET", f"old:{way}", f"new:{way}") for way in ways] == [[b"111", b"11"]] * len(ways)
        assert fields(client, "user") == {"a": "later", "c": "1", "n": "16"} and client("TTL", "user") > 0
        assert fields(client, "stats") == {"all": "11"}
        assert fields(client, "room") == {"bob": "1"} and client("TTL", "room") == -1


def test_a_del_before_an_increment_ends_a_concurrent_creation(distant):
    here, there = (servers[0].connect() for servers in distant.regions)
    with distant.cut_off(0):
        assert there("INCRBY", "reset", 100) == 100
        time.sleep(0.01)
        assert here.pipeline([["MULTI"], ["DEL", "reset"], ["INCR", "reset"], ["EXEC"]])[-1] == [0, 1]
    eventually(lambda: there("GET", "reset") != b"100", "the transaction arrives")
    assert there("GET", "reset") == b"1"


def test_a_join_invalidates_the_copy_of_a_tracking_client(distant):
    here, there = (servers[0].connect() for servers in distant.regions)
    reader = distant.regions[0][0].connect()
    reader("HELLO", 3)
    reader("CLIENT", "TRACKING", "ON")
    with distant.cut_off(0):
        assert there("INCR", "tracked") == here("INCR", "tracked") == 1 and reader("GET", "tracked") == b"1"
    assert reader.invalidated() == [b"tracked"]
    assert reader("GET", "tracked") == b"2"
