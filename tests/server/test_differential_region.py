"""Compares a region of three servers with Redis: invalidations, clients that leave, and expiry in MULTI."""
import contextlib
import socket
import time

import pytest

from harness import Client, encode
from rig import eventually
from test_differential import KEYS, Generator, agree, redis  # noqa: F401

BUSY = ["EVAL", "for _ = 1, 3e6 do end", 0]


@pytest.fixture(scope="module")
def region(shared_world):
    return shared_world.start_region(3, "--fetch-timeout", "1m", "--max-ttl", "49d", "--script-timeout", "1m")


@pytest.fixture
def generator(region, pytestconfig):
    region[0].connect()("FLUSHALL")
    yield Generator(pytestconfig.getoption("seed"), 2)
    for server in region:
        server.close_clients()


@pytest.fixture
def connect_to_redis(world, redis):  # noqa: F811
    with contextlib.ExitStack() as clients:
        yield lambda: clients.enter_context(contextlib.closing(Client(world.folder / "redis.sock")))


def short_commands(generator, count):
    """Returns commands on keys that are so short that a server reads all of them at once."""
    return [[word[:300] if isinstance(word, bytes) else word for word in generator.data_command()]
            for _ in range(count)]


def state_of(client):
    return [(client("HGETALL" if client("TYPE", key) == "hash" else "GET", key), client("TTL", key) > 0)
            for key in KEYS]


@pytest.mark.parametrize("mode", [[], ["BCAST"]], ids=["reads", "BCAST"])
def test_a_changed_key_that_redis_invalidates_is_invalidated(region, connect_to_redis, generator, mode):
    ours, theirs, their_writer = region[0].connect(3), connect_to_redis(), connect_to_redis()
    writers = [server.connect() for server in region]
    theirs("HELLO", 3)
    compared = 0
    for reader in (ours, theirs):
        reader("CLIENT", "TRACKING", "ON", *mode)
    for _ in range(300):
        for reader in (ours, theirs):
            reader("EXISTS", *KEYS)
            reader.pushes.clear()
        before, commands = state_of(their_writer), short_commands(generator, generator.pick(1, 1, 4))
        generator.pick(*writers).pipeline(commands)
        their_writer.pipeline(commands)
        changed = {key for key, old, new in zip(KEYS, before, state_of(their_writer)) if old != new}
        theirs("PING")
        missing = {key for push in theirs.pushes for key in push[1]} & changed
        compared += len(missing)
        while missing:
            missing -= set(ours.invalidated() or missing)
    assert compared > 50


@pytest.mark.parametrize("leaves", ["close", "shutdown"])
def test_a_client_that_leaves_has_the_effects_of_redis(region, connect_to_redis, generator, leaves):
    observers = [region[0].connect(), connect_to_redis()]
    for turn in range(30):
        commands = [*short_commands(generator, 25), ["SET", "turn", turn]]
        unfinished = generator.pick(b"", encode("DEL", *KEYS)[:-3], encode("MULTI") + encode("DEL", *KEYS))
        replies = []
        for client in (region[0].connect(), connect_to_redis()):
            client.send(b"".join(encode(*words) for words in commands) + unfinished)
            if leaves == "shutdown":
                client.socket.shutdown(socket.SHUT_WR)
                replies.append([client.read_typed() for _ in commands])
            client.close()
        for observer in observers:
            eventually(lambda: observer("GET", "turn") == b"%d" % turn, "the last command")
        assert state_of(observers[0]) == state_of(observers[1]), commands
        for words, *both in zip(commands, *replies) if replies else []:
            assert agree([words[0].encode()], *both), commands


@pytest.mark.parametrize("first, later", [
    (["SET", "k", 0, "PX", 5, "NX"], [["INCR", "k"], ["INCRBY", "k", 5], ["GET", "k"]]),
    (["SET", "k", "a", "PX", 5], [["APPEND", "k", "b"], ["SETRANGE", "k", 3, "c"], ["STRLEN", "k"]]),
    (["SET", "k", 1, "PX", 5], [["SET", "k", 2, "KEEPTTL"], ["SETNX", "k", 3], ["MGET", "k", "other"]]),
    (["SET", "k", 1, "PX", 5], [["INCRBYFLOAT", "k", 0.5], ["HSET", "k", "f", 1], ["EXISTS", "k"]]),
    (["SET", "k", 1, "PX", 5], [["INCR", "k"], ["SET", "k", 7], ["INCR", "k"]]),
    (["SET", "old", 1, "PX", 5], [["RENAME", "old", "k"], ["INCR", "k"], ["GET", "old"]]),
    (["SET", "old", 1, "PX", 5], [["RENAMENX", "old", "k"], ["INCR", "k"], ["GET", "old"]]),
    (["SET", "old", 1, "PX", 5], [["COPY", "old", "k"], ["INCR", "k"], ["GET", "old"]]),
    (["EVAL", "redis.call('HSET', KEYS[1], 'f', 1) return redis.call('PEXPIRE', KEYS[1], 5)", 1, "k"],
     [["HINCRBY", "k", "f", 1], ["HSET", "k", "g", 1], ["HGETALL", "k"]]),
], ids=["limiter", "APPEND", "KEEPTTL", "type", "SET", "RENAME", "RENAMENX", "COPY", "hash"])
def test_expiry_in_a_transaction_is_that_of_redis(region, redis, generator, first, later):  # noqa: F811
    def transact(client):
        client("DEL", "k")
        replies = client.pipeline([["MULTI"], first, BUSY, *later, ["EXEC"]])[-1]
        time.sleep(0.02)
        return replies, client("TYPE", "k"), client("TTL", "k")

    expected = transact(redis)
    for server in region:
        assert transact(server.connect()) == expected
