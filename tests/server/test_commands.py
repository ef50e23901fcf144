"""The commands whose replies cannot be compared with those of Redis, on one server."""
import random
import re
import socket
import time

import pytest

from harness import Error, encode
from rig import eventually


def test_a_key_without_a_ttl_looks_persistent_and_a_long_ttl_is_cut(world):
    client = world.start("--max-ttl", "1000h").connect()
    assert client.pipeline([["SET", "a", 1], ["TTL", "a"], ["INCR", "a"], ["TTL", "a"]]) == ["OK", -1, 2, -1]
    assert client("EXPIRE", "a", 10**9, "NX") == 1
    assert 3_599_000 < client("TTL", "a") <= 3_600_000
    assert client.pipeline([["PERSIST", "a"], ["TTL", "a"], ["PERSIST", "a"]]) == [1, -1, 0]


def test_by_default_a_ttl_is_true_and_so_is_no_expiry(world):
    client = world.start().connect()
    for days in (1, 14, 49, 50, 3650):
        assert client.pipeline([["SET", "a", 1, "EX", days * 86_400], ["INCR", "a"]]) == ["OK", 2]
        assert -30 < client("TTL", "a") - days * 86_400 <= 0
    assert client.pipeline([["PERSIST", "a"], ["TTL", "a"], ["INCR", "b"], ["TTL", "b"]]) == [1, -1, 1, -1]


def test_no_key_outlives_max_ttl(world):
    client = world.start("--max-ttl", "300ms").connect()
    assert client.pipeline([["SET", "a", 1], ["SET", "b", 1, "EX", 1000]]) == ["OK", "OK"]
    eventually(lambda: client("MGET", "a", "b") == [None, None])


def test_a_ttl_that_is_cut_counts_and_is_logged_once(world):
    server = world.start("--max-ttl", "1h", "--http", "any")
    client = server.connect()
    client.pipeline([["SET", "a", 1], ["SET", "a", 1, "EX", 3600], ["PERSIST", "a"]])
    assert server.metric("ttls_cut_total") == 0
    for command in (["SET", "a", 1, "EX", 3601], ["EXPIRE", "a", 7200], ["EXPIREAT", "a", 2**33]):
        client(*command)
        assert 3000 < client("TTL", "a") <= 3600
    assert server.metric("ttls_cut_total") == 3
    eventually(lambda: "is cut to max_ttl" in server.log())
    assert server.log().count("is cut to max_ttl") == 1


def test_the_default_ttl_applies_to_keys_without_one(world):
    client = world.start("--ttl", "1h").connect()
    client("SET", "a", 1)
    assert 3500 < client("TTL", "a") <= 3600


def test_incr_and_keepttl_keep_the_exact_expiry(client):
    client("SET", "n", 0, "EX", 1000)
    expires = client("PEXPIRETIME", "n")
    assert abs(expires / 1000 - time.time() - 1000) < 60
    assert client.pipeline([["INCR", "n"]] * 2000)[-1] == 2000
    client("SET", "n", 0, "KEEPTTL")
    assert client("PEXPIRETIME", "n") == expires


def test_incr_is_atomic_among_the_clients_of_one_server(server):
    clients = [server.connect() for _ in range(4)]
    for client in clients:
        client.send(encode("INCR", "n") * 300)
    assert sorted(client.read() for client in clients for _ in range(300)) == list(range(1, 1201))


def test_flushdb_empties_one_database_and_flushall_all(client):
    def sizes():
        return client.pipeline([each for n in range(3) for each in (["SELECT", n], ["DBSIZE"])])[1::2]
    client.pipeline([each for n in range(3) for each in (["SELECT", n], ["MSET", "a", n, "b", n])])
    client.pipeline([["SELECT", 1], ["EXPIRE", "a", 100], ["INCR", "b"], ["INCR", "new"], ["FLUSHDB"]])
    assert sizes() == [2, 0, 2]
    count = ["GEOLRU.COUNT", "visits", 1, 600_000]
    assert client.pipeline([["SELECT", 0], count, ["FLUSHDB"], count, ["FLUSHDB"]])[3] == 1
    assert sizes() == [0, 0, 2]
    client("FLUSHALL")
    assert sizes() == [0, 0, 0]


def test_database_zero_cannot_reach_the_keys_of_others(client):
    assert "reserved" in client("SET", b"\xffgeolru:db1:a", 1)
    assert "reserved" in client("GET", b"\xffgeolru:db1:a")


def test_scan_returns_every_key_in_bounded_steps(client):
    keys = {b"key:%d" % i for i in range(3000)}
    client.pipeline([["SET", key, 1] for key in keys] + [["SET", "other", 1]])
    found, cursor = set(), 0
    while cursor != b"0":
        cursor, some = client("SCAN", cursor, "MATCH", "k?y:*", "COUNT", 100)
        assert len(some) <= 100 and int(cursor) < 2**53
        found.update(some)
    assert found == keys


def test_one_scan_examines_a_bounded_part_of_the_keys(world):
    client = world.start().connect()
    for first in range(0, 100_000, 10_000):
        client("MSET", *(word for i in range(first, first + 10_000) for word in (i, 1)))
    for count in (10, 10**9):
        cursor, found = client("SCAN", 0, "MATCH", "nothing:*", "COUNT", count)
        assert cursor != b"0" and found == []


def test_randomkey_finds_the_keys_of_its_database(client):
    client.pipeline([["SET", "other", 1], ["SELECT", 1]])
    assert client("RANDOMKEY") is None
    client.pipeline([["SET", i, 1] for i in range(200)])
    found = set(client.pipeline([["RANDOMKEY"]] * 50))
    assert len(found) > 20 and all(key.isdigit() for key in found)


def test_memory_usage_grows_with_the_value(client):
    client("MSET", "a", "x", "b", "x" * 1001)
    small, large, missing = client.pipeline([["MEMORY", "USAGE", key, "SAMPLES", 0] for key in "abc"])
    assert large - small == 1000 and missing is None


def test_a_copy_belongs_to_its_own_database_and_never_drops_tags(client):
    client.pipeline([["SET", "a", 1], ["GEOLRU.SET", "tagged", 1, "TAGS", "red"]])
    assert "has tags" in client("RENAME", "tagged", "b") and "has tags" in client("COPY", "tagged", "b")
    assert client.pipeline([["COPY", "a", "b", "DB", 1], ["SELECT", 1], ["RENAME", "b", "c"], ["TTL", "c"],
                            ["FLUSHDB"], ["EXISTS", "c"]]) == [1, "OK", "OK", -1, "OK", 0]


def test_an_edit_beyond_the_size_limit_changes_nothing(client):
    client("SET", "a", "x")
    assert "at most 8388608" in client("SETRANGE", "a", 2**62, "y")
    assert "at most 8388608" in client("APPEND", "a", "y" * (8 << 20))
    assert client("GET", "a") == b"x"


def test_a_pattern_of_many_stars_takes_no_exponential_time(client):
    client("SET", "a" * 200, 1)
    assert client("KEYS", "a*" * 100 + "b") == []


@pytest.mark.parametrize("database", [0, 1])
def test_tags_survive_expire_and_incr(client, database):
    client("SELECT", database)
    assert client("GEOLRU.SET", "persistent", 1, "TAGS", "blue") == "OK" and client("INCR", "persistent") == 2
    assert client("GEOLRU.SET", "a", 1, "EX", 100, "TAGS", "red", "blue") == "OK"
    assert client("GEOLRU.SET", "b", 1, "NX", "TAGS", "green") == "OK"
    assert client.pipeline([["EXPIRE", "a", 500], ["INCR", "a"], ["GEOLRU.ERASETAG", "blue"]]) == [1, 2, "OK"]
    assert client("MGET", "a", "persistent", "b") == [None, None, b"1"]
    assert "8 tags" in client("GEOLRU.SET", "a", 1, "TAGS", *range(9))
    assert "at least one" in client("GEOLRU.SET", "a", 1, "TAGS")


@pytest.mark.parametrize("words, reason", [
    (["FCALL", "f", 0], "use EVAL"), (["WATCH", "a"], "cannot guard"),
    (["HEXPIRE", "a", 1], "no TTLs"), (["lpush", "a", 1], "no lists"), (["SADD", "a", 1], "no sets"),
    (["CLUSTER", "SLOTS"], "serves every key"),
], ids=str)
def test_a_command_that_is_missing_by_design_says_why(client, words, reason):
    reply = client(*words)
    assert isinstance(reply, Error) and reason in reply


def test_flushes_are_logged_with_their_client_but_do_not_flood_the_log(world):
    server = world.start()
    client = server.connect()
    client.pipeline([["CLIENT", "SETNAME", 'night"ly'], ["SELECT", 3], ["FLUSHDB"], *[["FLUSHALL"]] * 50])
    who = rf'by client {client("CLIENT", "ID")} \(127\.0\.0\.1:\d+, "night\\"ly"\) empties'
    assert re.search(f"FLUSHDB {who} database 3 ", server.log())
    assert len(re.findall(f"FLUSHALL {who} all databases", server.log())) == 9
    eventually(lambda: "the cache was cleared" in server.log())


def test_switches_refuse_flushes_and_conditional_writes(world):
    client = world.start("--allow-flush=false", "--allow-conditional", "no").connect()
    assert client("SET", "a", 1, "EX", 100) == "OK"
    for words in (["FLUSHDB"], ["FLUSHALL"]):
        assert "allow_flush" in client(*words)
    assert "use FLUSHDB" in client("GEOLRU.ERASETAG", "geolru:db1")
    for words in (["SET", "b", 1, "NX"], ["SET", "a", 2, "XX"], ["SET", "a", 2, "GET"], ["SETNX", "b", 1],
                  ["GETSET", "a", 2], ["GETDEL", "a"], ["INCR", "a"], ["DECRBY", "a", 1]):
        assert "allow_conditional" in client(*words)
    assert client("MGET", "a", "b") == [b"1", None]


def test_the_server_describes_itself_and_its_clients(server):
    client, other = server.connect(3), server.connect()
    client.pipeline([["CLIENT", "SETNAME", "web"], ["CLIENT", "SETINFO", "lib-name", "mine"], ["SELECT", 3],
                     ["SET", "a", 1], ["GET", "a"], ["GET", "b"]])
    fields = dict(each.split("=") for each in client("CLIENT", "INFO").decode().split())
    assert fields["addr"] == "%s:%d" % client.socket.getsockname()
    assert [fields[name] for name in ("id", "name", "lib-name", "db", "resp")] == [
        str(client("CLIENT", "ID")), "web", "mine", "3", "3"]
    assert len(other("CLIENT", "LIST").splitlines()) == 2
    assert {b"connected_clients:2", b"keyspace_hits:1", b"keyspace_misses:1"} <= set(other("INFO").split())
    assert other("INFO", "cluster") == b"# Cluster\r\ncluster_enabled:0\r\n"
    assert abs(int(other("TIME")[0]) - time.time()) < 60
    assert len(other("COMMAND")) == other("COMMAND", "COUNT")
    assert other("COMMAND", "INFO", "mset")[0][:6] == [b"mset", -3, ["write"], 1, -1, 2]


def test_reset_and_quit(server):
    client = server.connect(3)
    client.pipeline([["SET", "a", 1], ["SELECT", 1], ["CLIENT", "SETNAME", "x"], ["MULTI"]])
    assert client.pipeline([["RESET"], ["GET", "a"]]) == ["RESET", b"1"]
    client.send(encode("CLIENT", "GETNAME") + encode("QUIT") + encode("DEL", "a"))
    assert [client.read_typed(), client.read()] == [("$", None), "OK"] and client.is_closed()
    assert server.connect()("GET", "a") == b"1"


def test_requests_may_be_split_anywhere(client, pytestconfig):
    chance = random.Random(pytestconfig.getoption("seed"))
    client.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    data = b"".join(encode("SET", "k", i) + b"GET k\r\n" + encode("GET", "k") for i in range(30))
    while data:
        size = chance.randint(1, 20)
        client.send(data[:size])
        data = data[size:]
        time.sleep(0.001)
    for i in range(30):
        assert [client.read() for _ in range(3)] == ["OK", b"%d" % i, b"%d" % i]


def test_a_client_that_has_shut_down_its_side_gets_all_replies(client):
    client.send(encode("SET", "a", "x" * 100_000) + encode("DBSIZE") + encode("GET", "a") * 100)
    client.socket.shutdown(socket.SHUT_WR)
    assert [client.read() for _ in range(102)] == ["OK", 1] + [b"x" * 100_000] * 100
    assert client.is_closed()


def test_a_busy_session_is_logged_without_its_id(world):
    server = world.start("--session-keys", "s:")
    server.connect().pipeline([["HSET", "s:secret", number, "." * 10_000] for number in range(100)])
    assert 'the hash with the prefix "s:" in database 0' in server.log() and "s:secret" not in server.log()


def test_only_a_hash_whose_rewrites_send_much_is_logged(server, client):
    client.pipeline([["HSET", f"small:{number // 2}", number, "." * 10_000] for number in range(400)])
    assert "rewrites" not in server.log()
    client.pipeline([["SELECT", 2], *(["HSET", "index\n", number, "." * 10_000] for number in range(100))])
    assert server.log().count('the rewrites of the hash "index\\n" in database 2') == 1
