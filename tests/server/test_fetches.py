"""What commands ask of other nodes: how often they wait, and how much they move.

These tests freeze the node that has the values, or count requests. None of them measures a time.
"""
import itertools
import socket

import pytest

from harness import encode
from rig import eventually, reserved_port

SMALL = ["--capacity", "1MiB", "--fetch-timeout", "1m", "--http", "any"]


class Cluster:
    """A small server, and a large one in the same region or another."""

    def __init__(self, world, region, *flags):
        self.large = world.start("--region", region, "--listen", "127.0.0.1:0", "--capacity", "256MiB",
                                 "--fetch-timeout", "1m")
        self.small = world.start("--region", "eu", "--listen", "127.0.0.1:0", *SMALL, *flags,
                                 "--seed", self.large.node_address())
        self.small.wait_for_links(1)
        self.client, self.writer = self.small.connect(), self.large.connect()
        self.serial = 0

    def evicted(self, count, value, *options, database=0):
        """Returns new keys of which the small server has only stubs."""
        self.serial += 1
        keys = [b"%d:%d" % (self.serial, i) for i in range(count)]
        for client in (self.client, self.writer):
            client("SELECT", database)
        self.writer.pipeline([["SET", key, value, *options] for key in keys])

        def states():
            return self.client.pipeline([["GEOLRU.WHY", key] for key in keys])
        eventually(lambda: all(b"written" in why for why in states()), "the writes")

        def evict():
            self.serial += 1
            self.client.pipeline([["SET", f"filler:{self.serial}:{i}", b"x" * 5000] for i in range(300)])
            return not any(b"served" in why for why in states())
        eventually(evict, "the evictions")
        self.client("SELECT", 0)
        return keys

    def replies_after_one_round(self, commands, fetches):
        """Checks that all requests are sent before any is answered, and that no more follow."""
        expected = self.small.metric("fetches_total") + fetches
        with self.large.frozen():
            self.client.send(b"".join(encode(*words) for words in commands))
            eventually(lambda: self.small.metric("fetches_total") >= expected, "the requests")
        replies = [self.client.read() for _ in commands]
        assert self.small.metric("fetches_total") == expected
        return replies


@pytest.fixture(scope="module")
def regions(shared_world):
    return Cluster(shared_world, "us")


@pytest.mark.parametrize("command", ["DEL", "UNLINK"])
def test_an_erase_counts_evicted_keys_without_asking_the_other_region(regions, command):
    keys = regions.evicted(50, "v")
    before = regions.client.info("geolru_remote_fetches")
    with regions.large.frozen():
        assert regions.client.pipeline([[command, key] for key in keys[2:]]) == [1] * 48
        assert regions.client(command, keys[0], keys[1], keys[1], keys[2], "never written") == 2
    assert regions.client.info("geolru_remote_fetches") == before
    eventually(lambda: regions.writer("EXISTS", *keys) == 0)


MIXED = [(["GET"], b"5"), (["INCR"], 6), (["SETNX", 1], 0), (["SET", 1, "NX"], None), (["EXPIRE", 100], 1),
         (["EXISTS"], 1), (["TTL"], -1), (["GETDEL"], b"5"), (["MGET"], [b"5"]), (["STRLEN"], 1),
         (["GETSET", 1], b"5"), (["TYPE"], "string")]


@pytest.mark.parametrize("first", [0, 1], ids=["GET first", "INCR first"])
@pytest.mark.parametrize("wrapping", ["plain", "MULTI", "SELECT"])
def test_all_commands_of_a_pipeline_share_one_round(regions, wrapping, first):
    plan = (MIXED * 4)[first:]
    keys = regions.evicted(len(plan), 5, database=3 if wrapping == "SELECT" else 0)
    commands = [[words[0], key, *words[1:]] for key, (words, _) in zip(keys, plan)]
    expected = [reply for _, reply in plan]
    if wrapping == "MULTI":
        commands = [["MULTI"], *commands[:9], ["EXEC"], ["MULTI"], *commands[9:], ["EXEC"]]
        expected = ["OK", *["QUEUED"] * 9, expected[:9], "OK", *["QUEUED"] * (len(plan) - 9), expected[9:]]
    if wrapping == "SELECT":
        commands = [["GET", *regions.evicted(1, 7)], ["SELECT", 3], *commands, ["SELECT", 0]]
        expected = [b"7", "OK", *expected, "OK"]
    assert regions.replies_after_one_round(commands, len(plan) + (wrapping == "SELECT")) == expected


def test_a_script_sees_evicted_keys_whether_it_declares_them_or_not(regions):
    a, b, c = regions.evicted(3, 5)
    script = "local sum = 0 for _, key in ipairs(ARGV) do sum = sum + redis.call('INCR', key) end return sum"
    assert regions.client.pipeline([["EVAL", script, 1, a, a, b, c], ["MGET", a, b, c]]) == [18, [b"6"] * 3]


def test_a_pipeline_sees_its_own_writes_and_does_not_fetch_what_it_overwrites(regions):
    a, b, c, d = regions.evicted(4, 5)
    commands = [["GET", a], ["INCR", b], ["INCR", b], ["DEL", b], ["GET", b], ["SET", c, 1], ["GET", c],
                ["MULTI"], ["GET", d], ["DISCARD"]]
    assert regions.replies_after_one_round(commands, 2) == [
        b"5", 6, 7, 1, None, "OK", b"1", "OK", "QUEUED", "OK"]


def test_counters_keep_their_value_and_expiry_although_their_own_round_evicts_them(regions):
    counters, large = regions.evicted(20, 5000, "EX", 1000), regions.evicted(100, b"x" * 30_000)
    commands = [["TTL", counters[0]], *(["STRLEN", key] for key in large),
                *(["INCR", key] for key in counters)]
    replies = regions.replies_after_one_round(commands, 120)
    assert replies[1:] == [30_000] * 100 + [5001] * 20
    assert all(900 < left <= 1000 for left in regions.client.pipeline([["TTL", key] for key in counters]))


@pytest.mark.parametrize("between", [[], [["PING"]]], ids=["only GETs", "other commands"])
def test_a_pipeline_moves_each_value_once_and_counts_each_get_once(world, between):
    cluster = Cluster(world, "us", "--capacity", "4MiB")
    value = b"v" * (256 << 10)
    keys = cluster.evicted(64, value)

    def counts():
        names = ("bytes_in", "hits", "misses", "server_hits")
        return [cluster.small.metric(f"{name}_total") for name in names]
    before = counts()
    replies = cluster.client.pipeline([words for key in keys for words in (["GET", key], *between)])
    assert replies.count(value) == 64
    moved, hits, misses, served = (new - old for new, old in zip(counts(), before))
    assert moved < 1.1 * 64 * len(value) and hits + misses == served == 64


@pytest.mark.parametrize("between", [[], [["PING"]]], ids=["only GETs", "other commands"])
def test_a_round_returns_old_values_that_evict_each_other_and_leave_no_stub(world, between):
    cluster = Cluster(world, "us")
    value = b"v" * 50_000
    keys, numbers = cluster.evicted(64, value), itertools.count()

    def are_forgotten():
        cluster.client.pipeline([["DEL", *itertools.islice(numbers, 5000)], ["WAIT", 1, 0]])
        return cluster.client("GEOLRU.WHY", keys[-1]) == b"never seen"
    eventually(are_forgotten, "the end of the stubs")
    replies = cluster.client.pipeline([words for key in keys for words in (["GET", key], *between)])
    assert replies.count(value) == 64


def test_a_pipeline_may_read_more_than_its_client_may_hold(world):
    cluster = Cluster(world, "eu", "--max-buffer-bytes", "1MiB")
    value = b"v" * 100_000
    keys = cluster.evicted(100, value)
    assert cluster.client.pipeline([["GETEX", key] for key in keys]) == [value] * 100


def test_with_the_reach_region_a_miss_does_not_ask_the_other_region(world):
    cluster = Cluster(world, "us", "--reach", "region")
    key, = cluster.evicted(1, 5)
    with cluster.large.frozen():
        assert cluster.client.pipeline([["GET", key], ["EXISTS", key]]) == [None, 0]
    assert [cluster.client.info(f"geolru_{name}") for name in ("reach", "remote_fetches")] == ["region", "0"]


def test_a_starting_server_holds_commands_on_keys_until_it_has_joined(world):
    seed = world.start("--region", "eu", "--listen", "127.0.0.1:0")
    seed.connect()("MSET", "session", "Ada", "quota", 5000, "job", "first")
    commands = [["GET", "session"], ["INCR", "quota"], ["SET", "job", "second", "NX"], ["KEYS", "s*"]]
    address = seed.node_address()
    with seed.frozen():
        server = world.start("--region", "us", "--seed", address, "--connect-timeout", "1m", "--http", "any")
        other, clients = server.connect(), [server.connect() for _ in commands]
        for client, words in zip(clients, commands):
            client.send(encode(*words))
        eventually(lambda: other("CLIENT", "LIST").count(b"flags=b") == len(clients))
        assert other("PING") == "PONG" and other.info("loading") == "1"
        assert server.metric("server_loading") == 1
        assert not any(client.has_reply() for client in clients)
    assert [client.read() for client in clients] == [b"Ada", 5001, None, [b"session"]]
    assert other.info("loading") == "0"


def test_a_starting_server_waits_for_a_silent_seed_no_longer_than_connect_timeout(world):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        server = world.start("--seed", "127.0.0.1:%d" % silent.getsockname()[1], "--connect-timeout", "300ms")
        assert server.connect()("INCR", "n") == 1


def test_a_starting_server_whose_seeds_refuse_serves_at_once(world):
    with reserved_port() as refusing:
        server = world.start("--seed", f"127.0.0.1:{refusing}", "--connect-timeout", "10m")
        assert server.connect()("INCR", "n") == 1
