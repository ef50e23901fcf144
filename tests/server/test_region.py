"""The servers of one region behave like one cache, and other regions cannot undo an erase."""
import concurrent.futures
import socket
import struct
import threading
import time

import pytest

from aged import AgedServers
from harness import Error, encode
from rig import eventually


@pytest.fixture(scope="module")
def region(shared_world):
    return shared_world.start_region(3, "--fetch-timeout", "1m")


@pytest.fixture(scope="module")
def full_region(shared_world):
    """A full server must ask its neighbours about a new key, and other clients run meanwhile."""
    servers = shared_world.start_region(3, "--fetch-timeout", "1m", "--capacity-bytes", "1MiB")
    servers[0].connect().pipeline([["SET", f"filler:{i}", "v" * 2000] for i in range(2000)])
    return servers


def race(region, work, clients_each=2):
    """Calls `work(client)` for several clients of each server at once, and returns all their results."""
    clients = [server.connect() for server in region for _ in range(clients_each)]
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        return [each for results in pool.map(work, clients) for each in results]


@pytest.mark.parametrize("pipelined", [False, True])
def test_the_next_request_sees_a_write_on_any_server(region, pipelined):
    clients = [server.connect() for server in region]
    steps = [(["SET", "seen", 1], b"1"), (["INCR", "seen"], b"2"), (["APPEND", "seen", 0], b"20"),
             (["GETDEL", "seen"], None), (["SETNX", "seen", 3], b"3"), (["DEL", "seen"], None),
             (["MSET", "seen", 4], b"4"), (["GEOLRU.SET", "seen", 5, "TAGS", "t"], b"5"),
             (["GEOLRU.ERASETAG", "t"], None), (["SET", "seen", 6], b"6")]
    for turn in range(200):
        words, expected = steps[turn % len(steps)]
        clients[turn % 3].pipeline([words, ["PING"]] if pipelined else [words])
        assert [clients[(turn + other) % 3]("GET", "seen") for other in (1, 2)] == [expected] * 2, words


@pytest.mark.parametrize("confirms", [True, False])
def test_a_miss_asks_the_neighbours_only_for_unconfirmed_writes(world, confirms):
    server = world.start_region(3, "--copies", "2", "--http", "any",
                                f"--confirm-writes={str(confirms).lower()}")[0]
    client = server.connect()

    def asks():
        before = server.metric("fetches_total")
        replies = [client("GET", "absent"), client("MGET", "a", "b"), client("EXISTS", "c")]
        assert replies == [None, [None] * 2, 0]
        return server.metric("fetches_total") != before

    if confirms:
        eventually(lambda: not asks(), "a miss without a fetch")
    else:
        time.sleep(1)
        assert asks()


def test_a_reply_waits_for_a_neighbour_but_other_clients_do_not(region):
    writer, other = region[0].connect(), region[0].connect()
    with region[1].frozen():
        writer.send(encode("SET", "held", 1) + encode("QUIT"))
        eventually(lambda: other("GET", "held") == b"1")
        assert not writer.has_reply()
    assert [writer.read(), writer.read()] == ["OK", "OK"] and writer.is_closed()


def test_a_server_that_resumes_finds_the_keys_that_were_set_meanwhile(world):
    region = world.start_region(3, "--copies", 2)
    writer, readers = region[0].connect(), [region[2].connect() for _ in range(10)]
    with region[2].frozen():
        for i, reader in enumerate(readers):
            reader.send(encode("GET", f"session:{i}:1999"))
        for i in range(10):
            writer.pipeline([["SET", f"session:{i}:{n}", "v" * 200] for n in range(2000)])
        time.sleep(4)
    assert [reader.read() for reader in readers] == [b"v" * 200] * 10


def test_a_rename_is_completed_although_its_client_has_gone(region):
    other = region[0].connect()
    other.pipeline([["MSET", f"old:{i}", i, f"new:{i}", "replaced"] for i in range(20)])
    clients_before = other.info("connected_clients")
    with region[1].frozen():
        leavers = [region[0].connect() for _ in range(20)]
        for i, leaver in enumerate(leavers):
            leaver.send(encode("RENAME", f"old:{i}", f"new:{i}"))
        eventually(lambda: other("CLIENT", "LIST").count(b"cmd=rename") >= 20)
        for leaver in leavers:
            leaver.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # A reset.
            leaver.close()
        eventually(lambda: other.info("connected_clients") == clients_before)
    eventually(lambda: other("MGET", *(f"new:{i}" for i in range(20))) == [b"%d" % i for i in range(20)])


def test_a_rename_to_a_key_that_is_too_long_keeps_the_source(region):
    client = region[0].connect()
    client("SET", "source", 1)
    assert isinstance(client("RENAME", "source", "k" * 40_000), Error)
    assert client("GET", "source") == b"1"


COUNT = "local n = tonumber(redis.call('GET', KEYS[1]) or 0) + 1 redis.call('SET', KEYS[1], n) return n"


@pytest.mark.parametrize("words", [["INCR", "a"], ["APPEND", "b", "x"], ["HINCRBY", "c", "n", 1],
                                   ["INCRBYFLOAT", "d", 1], ["EVAL", COUNT, 1, "e"]],
                         ids=lambda words: words[0])
def test_no_change_of_a_hot_key_is_lost(region, words):
    sums = race(region, lambda client: client.pipeline([words] * 100))
    assert sorted(map(int, sums)) == list(range(1, 601))


BOTH = """if redis.call('EXISTS', unpack(KEYS)) > 0 then return 0 end
redis.call('MSET', KEYS[1], 1, KEYS[2], 1) return 1"""


@pytest.mark.parametrize("words, servers", [
    (["MSETNX", "KEY", 1, "OTHER", 1], 1), (["EVAL", BOTH, 2, "KEY", "OTHER"], 1),
    (["COPY", "OWN", "KEY"], 3), (["RENAMENX", "OWN", "KEY"], 3)], ids=["MSETNX", "EVAL", "COPY", "RENAMENX"])
def test_one_client_wins_a_new_key_by_a_command_with_several_keys(full_region, words, servers):
    def work(client):
        for i in range(40):
            names = {name: f"{name}:{words[0]}:{i}" for name in ("KEY", "OTHER")}
            names["OWN"] = f"{id(client)}:{i}"
            client("SET", names["OWN"], 1)
            together.wait(60)
            yield i, client(*(names.get(word, word) for word in words))
    together = threading.Barrier(3)
    replies = race(full_region[:servers], lambda client: list(work(client)), 3 // servers)
    assert sorted(i for i, reply in replies if reply == 1) == list(range(40))


def test_a_script_with_several_keys_loses_no_increment_of_its_server(region):
    for key in (f"mixed:{i}" for i in range(6)):  # Some of these have another decider.
        commands = [["INCR", key]] * 3 + [["EVAL", f"redis.call('SET', KEYS[2], 1) {COUNT}", 2, key, "other"]]
        sums = race(region[:1], lambda client: [client(*words) for words in [commands.pop()] * 50], 4)
        assert sorted(sums) == list(range(1, 201))


def test_changes_of_different_fields_all_stay(region):
    race(region, lambda one: one.pipeline([["HSET", "fields", f"{id(one)}:{i}", 1] for i in range(50)]))
    assert [server.connect()("HLEN", "fields") for server in region] == [300] * 3


@pytest.mark.parametrize("words, wins", [
    (["SET", "KEY", 1, "NX"], lambda reply: reply == "OK"), (["SETNX", "KEY", 1], lambda reply: reply == 1),
    (["HSETNX", "KEY", "f", 1], lambda reply: reply == 1),
    (["GETSET", "KEY", 1], lambda reply: reply is None),
    (["GETDEL", "TOKEN"], lambda reply: reply == b"t"),
    (["RENAME", "TOKEN", "KEY"], lambda reply: reply == "OK"),
], ids=["SET NX", "SETNX", "HSETNX", "GETSET", "GETDEL", "RENAME"])
def test_exactly_one_client_wins_a_key(region, words, wins):
    def named(i):
        return [f"{word}:{words[0]}:{i}" if word in ("KEY", "TOKEN") else word for word in words]
    region[0].connect().pipeline([["SET", f"TOKEN:{words[0]}:{i}", "t"] for i in range(100)])
    won = race(region, lambda client: [i for i in range(100) if wins(client(*named(i)))])
    assert sorted(won) == list(range(100))


def test_every_counter_gets_its_ttl(region):
    keys = [f"limit:{i}" for i in range(100)]
    race(region, lambda client: [client("INCR", key) == 1 and client("EXPIRE", key, 1000) for key in keys])
    client = region[0].connect()
    assert all(900 < left <= 1000 for left in client.pipeline([["TTL", key] for key in keys]))
    assert client("MGET", *keys) == [b"6"] * 100


def test_a_key_without_a_ttl_stays_so_and_a_long_ttl_stays_one(region):
    client = region[0].connect()
    for i in range(10):
        key = f"kept:{i}"
        changes = [["INCR", key], ["APPEND", key, 1], ["SET", key, 1, "KEEPTTL"],
                   ["SET", key, 1, "XX", "KEEPTTL"]]
        each_with_ttl = [each for words in changes for each in (words, ["TTL", key])]
        client("SET", key, 1)
        assert client.pipeline(each_with_ttl)[1::2] == [-1] * 4
        client("EXPIRE", key, 10**6)
        assert min(client.pipeline(each_with_ttl)[1::2]) > 80_000
        assert client.pipeline([["PERSIST", key], ["TTL", key]]) == [1, -1]


def test_a_hash_may_be_larger_than_a_decider_takes_and_may_become_a_string(region):
    first, second = region[0].connect(), region[1].connect()
    assert first.pipeline([["HSET", "large", i, "x" * 100_000] for i in range(4)]) == [1] * 4
    eventually(lambda: second("HLEN", "large") == 4)
    assert second("GET", "large").startswith("WRONGTYPE") and second("MGET", "large") == [None]
    assert second.pipeline([["SET", "large", "s", "KEEPTTL"], ["GET", "large"]]) == ["OK", b"s"]


@pytest.mark.parametrize("decide_alone", [True, False])
def test_without_its_decider_a_command_acts_alone_or_says_so(world, decide_alone):
    here, there = world.start_region(2, f"--decide-alone={decide_alone}")
    clients = [here.connect() for _ in range(20)]
    with there.frozen():
        for i, client in enumerate(clients):
            client.send(encode("INCR", i))
        replies = [client.read() for client in clients]
    refusals = [reply for reply in replies if reply != 1]
    assert all(isinstance(reply, Error) and reply.startswith("TRYAGAIN") for reply in refusals)
    assert bool(refusals) != decide_alone


@pytest.fixture(scope="module")
def distant(shared_world):
    folder = shared_world.folder / "distant"
    folder.mkdir()
    with AgedServers(shared_world.build, folder, ((4096,), (4096, 4096)), is_aged=False) as cluster:
        yield cluster


def test_a_counter_keeps_its_first_ttl_although_another_region_counts_meanwhile(distant):
    here, there = (servers[0].connect() for servers in distant.regions)
    assert here.pipeline([["INCR", "hits"], ["WAIT", 1, 0]]) == [1, 1]
    with distant.cut_off(0):
        assert here("EXPIRE", "hits", 1000) == 1 and there("INCR", "hits") == 2
    assert here("WAIT", 1, 0) == there("WAIT", 1, 0) == 1
    assert here("TTL", "hits") > 0 and there("TTL", "hits") > 0


@pytest.mark.parametrize("words", [["EXPIRE", 2000], ["PERSIST"], ["GETEX", "EX", 2000], ["SET", 2, "XX"],
                                   ["INCR"]], ids=lambda words: words[0])
def test_a_later_change_in_another_region_does_not_undo_a_logout(distant, words):
    here, there = (servers[0].connect() for servers in distant.regions)
    keys = [f"session:{i}" for i in range(20)]
    assert here.pipeline([*(["SET", key, 1, "EX", 1000] for key in keys), ["WAIT", 1, 0]])[-1] == 1
    time.sleep(0.01)
    with distant.cut_off(0):
        assert here("DEL", *keys) == 20
        replies = there.pipeline([[words[0], key, *words[1:]] for key in keys])
    assert not any(reply in (None, 0) for reply in replies)
    assert here("WAIT", 1, 0) == there("WAIT", 1, 0) == 1
    assert here("EXISTS", *keys) == there("EXISTS", *keys) == 0


def test_wait_covers_the_writes_that_deciders_made(world):
    region = world.start_region(2)
    far = world.start("--region", "us", "--seed", region[0].node_address())
    far.wait_for_links(2)
    client, reader = region[0].connect(), far.connect()
    for i in range(10):
        with far.frozen():
            assert client.pipeline([["INCR", i], ["WAIT", 1, 20]]) == [1, 0]
        assert client("WAIT", 1, 0) == 1 and reader("GET", i) == b"1"


def test_a_count_adds_up_over_regions_and_is_no_key(world):
    eu, us = (server.connect() for server in world.start_pair("--max-ttl", "40d"))
    window = 40 * 86_400_000
    add_one = ["GEOLRU.COUNT", "n", 1, window]
    assert eu.pipeline([["MULTI"], ["GEOLRU.COUNT", "n", 2, window], add_one, ["EXEC"]])[-1] == [2, 3]
    us("GEOLRU.COUNT", "n", 4, window)
    eventually(lambda: [each("GEOLRU.COUNT", "n", 0, window) for each in (eu, us)] == [7, 7])
    assert eu.pipeline([["KEYS", "*"], ["GET", "n"], ["GEOLRU.ERASETAG", "n"], add_one]) == [
        [], None, "OK", 1]
    assert "max_ttl" in eu("GEOLRU.COUNT", "n", 1, 0) and "integer" in eu("GEOLRU.COUNT", "n", "x", 1)


def test_hrandfield_picks_fields_of_the_hash(client):
    client("HSET", "h", "a", 1, "b", 2, "c", 3)
    assert set(client.pipeline([["HRANDFIELD", "h"]] * 100)) == {b"a", b"b", b"c"}
    assert sorted(client("HRANDFIELD", "h", 9)) == [b"a", b"b", b"c"]
    assert len(client("HRANDFIELD", "h", -9)) == 9
    assert client("HRANDFIELD", "h", 1, "WITHVALUES") in ([b"a", b"1"], [b"b", b"2"], [b"c", b"3"])


def test_a_hash_survives_a_restart(world):
    server = world.start("--snapshot-dir", world.folder / "snapshots")
    server.connect()("HSET", "h", "a", 1)
    server.stop()
    server.start()
    assert server.connect().pipeline([["TYPE", "h"], ["HGETALL", "h"]]) == ["hash", [b"a", b"1"]]
