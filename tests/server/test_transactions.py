"""A transaction's steps take effect in order, and consecutive commands on one key are one atomic step."""
import itertools
import random

import pytest

from harness import Error, encode
from rig import eventually
from test_differential import redis  # noqa: F401
from test_hot_keys import decisions, queued, region, servers  # noqa: F401
from test_key_rules import transaction
from test_region import full_region  # noqa: F401

READS = [["GET"], ["HGET", "f"], ["HLEN"], ["EXISTS"]]
PLAIN_WRITES = [["SET", 5], ["DEL"], ["EXPIRE", 500]]
CHANGES = [["INCR"], ["APPEND", 7], ["HINCRBY", "f", 3], ["HSET", "g", 1], ["HDEL", "f"], ["SETNX", 2],
           ["GETDEL"], ["PERSIST"], ["EXPIRE", 500, "NX"]]
LARGE = "v" * 300_000


def on(key, commands):
    return [[name, key, *rest] for name, *rest in commands]


def draw_step(chance):
    """Plain writes alone bypass the decider, like a single SET, so each step has another command too."""
    step = [chance.choice(READS + CHANGES[:-1]), chance.choice(chance.choice([PLAIN_WRITES, CHANGES])),
            *chance.choices(READS + PLAIN_WRITES + CHANGES, k=chance.randrange(3))]
    chance.shuffle(step)
    return step


def test_concurrent_transactions_on_one_key_have_a_serial_order(servers, redis, pytestconfig):  # noqa: F811
    chance = random.Random(pytestconfig.getoption("seed"))
    clients = [server.connect() for server in [*servers, servers[0]]]
    for number in range(150):
        key = f"serial:{number}"
        start = on(key, [["DEL"], chance.choice([["SET", 1], ["HSET", "f", 1], ["GET"]])])
        steps, end = [on(key, draw_step(chance)) for _ in clients], on(key, [*READS, ["PERSIST"]])
        clients[0].pipeline(start)
        for client, step in zip(clients, steps):
            client.pipeline([["MULTI"], *step])
        for client in clients:
            client.send(encode("EXEC"))
        replies, state = [client.read() for client in clients], chance.choice(clients).pipeline(end)

        def explains(order):
            found = redis.pipeline([*start, *(words for index in order for words in steps[index]), *end])
            return found[len(start):] == [reply for index in order for reply in replies[index]] + state

        assert any(map(explains, itertools.permutations(range(len(clients))))), (start, steps, replies, state)


def test_no_step_takes_effect_before_the_earlier_ones(region):  # noqa: F811
    client, other = region[0].connect(), region[0].connect()
    keys = [f"ordered:{number}" for number in range(60)]
    client.pipeline([["MULTI"], *(["HSET", key, "f", 1] for key in keys)])

    def is_written(key):
        return other("GEOLRU.WHY", key).startswith(b"served")

    with region[1].frozen():
        client.send(encode("EXEC"))
        other("PING")
        other("PING")  # By now, the server has begun the transaction.
        written = [is_written(key) for key in reversed(keys)]
        assert written == sorted(written) and not written[0]
    assert client.read() == [1] * len(keys)


@pytest.mark.parametrize("step, expected", [
    ([["GET"], ["TTL"]], 0), ([["DEL"], ["SET", 1], ["EXPIRE", 500]], 0), ([["MSET", 1], ["DEL"]], 0),
    ([["SET", LARGE], ["EXPIRE", 500]], 0), ([["GET"], ["DEL"]], 1), ([["INCR"], ["EXPIRE", 500]], 1),
    ([["SET", 0, "EX", 500, "NX"], ["INCR"], ["PTTL"]], 1), ([["DEL"], ["HSET", "f", 1], ["EXPIRE", 9]], 1)])
def test_a_step_asks_its_decider_at_most_once(region, step, expected):  # noqa: F811
    client = region[0].connect()
    client("SET", "asked", 1)
    before = decisions(region)
    assert not any(isinstance(reply, Error) for reply in transaction(client, *on("asked", step)))
    assert decisions(region) - before == expected


def test_limiters_and_renewals_never_conflict(region):  # noqa: F811
    region[0].connect()("SET", "busy", 0)
    steps = {"INCR": [["INCR"], ["EXPIRE", 500], ["GET"]], "GET": [["GET"], ["EXPIRE", 500]]}
    for first, step in steps.items():
        before = decisions(region)
        replies = queued(region, [["EXEC"]] * 10, before=[["MULTI"], *on("busy", step)])
        assert sorted(replies) == [[n, 1, b"%d" % n] if first == "INCR" else [b"10", 1] for n in range(1, 11)]
        assert decisions(region) - before == 10


def test_a_failing_command_undoes_no_other(world):
    client = world.start("--script-timeout", "20ms").connect()
    client("SET", "k", 1)
    assert transaction(client, ["SET", "k", 2, "EX", 0], ["EXPIRE", "k", 500])[1] == 1
    endless = ["EVAL", "redis.call('DEL', KEYS[1]) while true do end", 1, "k"]
    copy = ["EVAL", "return redis.call('COPY', KEYS[1], 'other')", 1, "k"]
    replies = transaction(client, ["INCR", "k"], ["HLEN", "k"], endless, ["INCR", "k"], copy, ["INCR", "k"])
    assert [None if isinstance(each, Error) else each for each in replies] == [2, None, None, 3, 1, 4]
    assert client("MGET", "k", "other") == [b"4", b"3"] and client("TTL", "k") > 400


def test_a_step_has_no_limit_of_a_script_or_of_one_reply(world):
    client = world.start("--max-script-bytes", "1MiB", "--max-buffer-bytes", "8MiB").connect()
    replies = transaction(client, ["SETRANGE", "k", 1_500_000, "v"], *[["GET", "k"]] * 20, ["DEL", "k"])
    assert [len(each) for each in replies[1:-1]] == [replies[0]] * 20 and replies[-1] == 1
    assert client.info("keyspace_hits") == "20"


@pytest.mark.parametrize("write", [["SET", "old"], ["HSET", "f", "old"]])
def test_a_row_that_a_step_erases_and_writes_is_short_lived(world, write):
    client = world.start("--database-keys", "row:").connect()
    transaction(client, *on("row:1", [["DEL"], write]))
    assert 0 < client("PTTL", "row:1") < 10_000


def test_a_step_that_releases_a_lock_awaits_the_earlier_writes(region):  # noqa: F811
    client, other = region[0].connect(), region[0].connect()
    client.pipeline([["SET", "lock", 1], ["SET", "data", 0]])
    client.pipeline([["MULTI"], ["SET", "data", 1], ["SET", "lock", 2], ["DEL", "lock"]])
    with region[1].frozen():
        client.send(encode("EXEC"))
        eventually(lambda: other("GET", "data") == b"1")
        assert other("GET", "lock") == b"1"
    assert client.read() == ["OK", "OK", 1]
