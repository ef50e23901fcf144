"""No acknowledged write is lost: large hashes, scripts with several keys, and transactions."""
import concurrent.futures
import contextlib
import itertools
import socket
import struct
import threading
import time

import pytest

from aged import AgedServers
from harness import Error, encode
from rig import eventually
from test_region import race


@pytest.fixture(scope="module")
def region(shared_world):
    return shared_world.start_region(3, "--fetch-timeout", "1m")


def fill_hash(client, key, kib):
    assert client("HSET", key, *itertools.chain(*((f"old:{i}", "v" * 1024) for i in range(kib)))) == kib


@contextlib.contextmanager
def repeating(step, pause=0.0):
    stop = threading.Event()

    def repeat():
        while not stop.wait(pause):
            step()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        running = pool.submit(repeat)
        try:
            yield
        finally:
            stop.set()
            running.result()


@pytest.mark.parametrize("kib, changes", [(245, 30), (350, 20), (7000, 2)])
def test_concurrent_changes_of_a_large_hash_all_stay(region, kib, changes):
    client, numbers = region[0].connect(), itertools.count()
    fill_hash(client, "index", kib)
    added = race(region, lambda own: [own("HSET", "index", next(numbers), "n" * 99) for _ in range(changes)])
    assert added == [1] * 6 * changes
    assert [each.connect()("HLEN", "index") for each in region] == [kib + len(added)] * 3
    assert [each.connect()("EXPIRE", "index", 500) for each in region] == [1] * 3
    assert client("DEL", "index") == 1


def test_a_large_hash_that_one_region_keeps_changing_is_readable_and_safe_in_another(world):
    with AgedServers(world.build, world.folder, ((32768,), (32768,) * 2), ("--fetch-timeout", "2s"),
                     is_aged=False) as cluster:
        writer, *readers = (each.connect() for each in cluster.servers)
        fill_hash(writer, "index", 600)
        assert writer("WAIT", 1, 0) == 1
        with repeating(lambda: writer("HINCRBY", "index", "version", 1), 0.02):
            time.sleep(0.5)
            lengths = race(cluster.regions[1], lambda own: [own("HLEN", "index") for _ in range(8)], 1)
            assert lengths == [601] * 16
            script = "redis.call('INCR', KEYS[1]) return redis.call('HSET', KEYS[2], 'scripted', 1)"
            readers[0].send(encode("HSET", "index", "plain", 1))
            readers[1].send(encode("EVAL", script, 2, "runs", "index"))
            replies = [each.read() for each in readers]
        for reply in replies:
            assert reply == 1 or isinstance(reply, Error) and "not arrived" in reply
        for client in (writer, *readers):
            eventually(lambda: client("HLEN", "index") > 600, "the whole hash")


def test_a_script_is_atomic_on_the_keys_that_it_reads_and_writes(region):
    script = """local used = (redis.call('GET', KEYS[1]) or 0) + (redis.call('GET', KEYS[2]) or 0)
                if used >= 100 then return 0 end
                redis.call('INCR', KEYS[2]) redis.call('SET', KEYS[3], used) return 1"""
    region[0].connect()("SET", "a:previous", 10)
    admitted = race(region, lambda own: [own("EVAL", script, 3, "a:previous", "c:current", "b:last")
                                         for _ in range(30)])
    assert sum(admitted) == 90


def test_a_script_that_derives_a_key_from_the_next_id_is_not_starved(region):
    script = "local id = redis.call('INCR', KEYS[1]) redis.call('HINCRBY', 'item:' .. id, 'n', 1) return id"
    ids = race(region, lambda own: [own("EVAL", script, 1, "next") for _ in range(4)], clients_each=25)
    assert set(ids) == set(range(1, 301))
    assert region[1].connect().pipeline([["HGET", f"item:{each}", "n"] for each in ids]) == [b"1"] * 300


def test_a_further_key_of_a_script_does_not_lose_to_an_expire(region):
    writer, other = region[0].connect(), region[1].connect()
    keys = [f"further:{i}" for i in range(6)]
    writer.pipeline([["HSET", key, "n", 0] for key in keys])
    script = "for _, key in ipairs(KEYS) do redis.call('HINCRBY', key, 'n', 1) end return 1"
    renewals = [words for key in keys for words in (["EXPIRE", key, 500], ["PERSIST", key])]
    with repeating(lambda: other.pipeline(renewals)):
        assert [writer("EVAL", script, len(keys), *keys) for _ in range(100)] == [1] * 100
    assert other.pipeline([["HGET", key, "n"] for key in keys]) == [b"100"] * len(keys)


def test_creating_a_further_key_does_not_overwrite_the_first_key_of_another_script(region):
    script = "redis.call('HSET', KEYS[1], 'first', 1) return redis.call('HSET', KEYS[2], 'further', 1)"
    clients = [each.connect() for each in region[:2]]
    for turn in range(100):
        keys = [f"left:{turn}", f"right:{turn}"]
        for client, order in zip(clients, (1, -1)):
            client.send(encode("EVAL", script, 2, *keys[::order]))
        assert [each.read() for each in clients] == [1, 1]
        assert [clients[0]("HGET", key, "first") for key in keys] == [b"1", b"1"]


def test_a_server_shows_no_script_half_done(region):
    writer, reader = region[0].connect(), region[0].connect()
    keys = [f"whole:{i}" for i in range(6)]
    writer.pipeline([["SET", key, 0] for key in keys])
    script = "for _, key in ipairs(KEYS) do redis.call('INCR', key) end"
    with repeating(lambda: writer("EVAL", script, len(keys), *keys)):
        assert {len(set(reader("MGET", *keys))) for _ in range(300)} == {1}


def test_a_transaction_runs_to_its_end_although_its_client_has_gone(region):
    client, other = region[0].connect(), region[0].connect()
    keys = [f"step:{i}" for i in range(30)]
    client.pipeline([["MULTI"], ["SET", "begun", 1], *(["INCR", key] for key in keys)])
    with region[1].frozen():
        client.send(encode("EXEC"))
        eventually(lambda: b"begun" in other("KEYS", "begun"))
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        client.close()
        other("PING")
    eventually(lambda: other("MGET", *keys) == [b"1"] * len(keys), "the rest of the transaction")


@pytest.mark.parametrize("order", [1, -1])
def test_a_script_keeps_the_tags_through_keepttl_and_expire(client, order):
    client("GEOLRU.SET", "tagged", "old", "EX", 100, "TAGS", "t")
    calls = ["redis.call('SET', KEYS[1], 'new', 'KEEPTTL')", "redis.call('EXPIRE', KEYS[1], 900)"]
    client("EVAL", " ".join(calls[::order]), 1, "tagged")
    assert client("GET", "tagged") == b"new" and client("TTL", "tagged") > 100
    client("GEOLRU.ERASETAG", "t")
    assert client("GET", "tagged") is None


@pytest.mark.parametrize("command", ["PEXPIREAT #", "GETEX # PXAT", "SET # 2 PXAT", "SET # 2 XX PXAT"])
def test_an_absolute_expiry_is_exact(region, command):
    client, at = region[0].connect(), int(time.time() * 1000) + 900_000
    keys = [f"exact:{i}" for i in range(200)]
    client.pipeline([["SET", key, 1] for key in keys])
    client.pipeline([[*command.replace("#", key).split(), at] for key in keys])
    client.pipeline([["RENAME", key, f"{key}:renamed"] for key in keys])
    assert set(region[1].connect().pipeline([["PEXPIRETIME", f"{key}:renamed"] for key in keys])) == {at}


def test_a_count_that_overflows_asks_for_no_retry(client):
    replies = [client("GEOLRU.COUNT", "huge", 2**63 - 1, 86_400_000) for _ in range(3)]
    assert "ERR increment or decrement would overflow" in replies


def test_the_cursor_of_another_server_is_refused(region):
    client = region[0].connect()
    client.pipeline([["SET", f"page:{i}", 1] for i in range(100)])
    assert "another server" in region[1].connect()("SCAN", client("SCAN", 0)[0])
