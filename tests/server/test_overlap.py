"""The commands of a pipeline that need a decider go out together, and behave as if they had not."""
import os
import random

import pytest

from harness import Error, encode
from rig import eventually
from test_region import full_region, race, region  # noqa: F401

SEED = int(os.environ.get("SEED", 1))


@pytest.fixture(params=["server", "region", "full_region"])
def servers(request):
    started = request.getfixturevalue(request.param)
    return [started] * 3 if request.param == "server" else started


@pytest.mark.parametrize("is_transaction", [False, True])
def test_a_pipeline_has_the_replies_of_single_commands(servers, is_transaction):
    print("seed", SEED)
    choose = random.Random(SEED).choice
    kinds = [["INCR"], ["INCR"], ["DECRBY", 3], ["INCRBY", 2**62], ["APPEND", "1"], ["APPEND", "x"],
             ["SET", 5, "NX"], ["SET", 7, "XX", "GET"], ["HSET", "f", 1], ["HINCRBY", "f", 2], ["HDEL", "f"],
             ["EXPIRE", 500, "NX"], ["EXPIRE", 0], ["PERSIST"], ["GETEX"], ["GETDEL"], ["GET"], ["DEL"],
             ["EXPIRE", 500], ["PEXPIRE", 900_000]]
    single, clients = servers[0].connect(), [server.connect() for server in servers]
    for _ in range(40):
        some = [choose(kinds) for _ in range(4)]
        steps = [(choose(some), choose("abc")) for _ in range(20)]
        expected = [single(name, f"single:{key}", *rest) for (name, *rest), key in steps]
        commands = [[name, f"piped:{key}", *rest] for (name, *rest), key in steps]
        if is_transaction:
            assert choose(clients).pipeline([["MULTI"], *commands, ["EXEC"]])[-1] == expected, commands
        else:
            assert choose(clients).pipeline(commands) == expected, commands
        for key in "abc":
            assert abs(single("TTL", f"single:{key}") - single("TTL", f"piped:{key}")) < 200, commands


@pytest.mark.parametrize("words", [["INCRBY"], ["HINCRBY", "n"]])
def test_pipelines_on_the_same_keys_lose_no_increment(servers, words):
    commands = [[words[0], f"{words[0]}:{i % 5}", *words[1:], 1] for i in range(20)]
    sums = race(servers, lambda own: [each for _ in range(10) for each in own.pipeline(commands)])
    assert not any(isinstance(each, Error) for each in sums)
    assert sorted(sums) == sorted(list(range(1, 241)) * 5)


@pytest.mark.parametrize("release", [["DEL", "lock"], ["GETDEL", "lock"]])
def test_a_frozen_decider_holds_up_later_commands_but_not_other_keys(region, release):  # noqa: F811
    client, other = region[0].connect(), region[0].connect()
    keys = [f"{release[0]}:data:{i}" for i in range(90)]
    client("SET", "lock", 1)

    def is_written(key):
        return other("GEOLRU.WHY", key).startswith(b"served")

    with region[1].frozen():
        client.send(b"".join(encode(*words) for words in [*(["HSET", key, "f", 1] for key in keys), release]))
        eventually(lambda: any(map(is_written, keys[-25:])))
        is_locked = is_written("lock")
        assert is_locked and not all(map(is_written, keys))
    assert [client.read() for _ in keys] == [1] * len(keys)


def test_a_blocked_wait_takes_no_thread(region):  # noqa: F811
    clients = [region[0].connect() for _ in range(30)]
    for client in clients:
        client("SET", "awaited", 1)
    before = len(os.listdir(f"/proc/{region[0].process.pid}/task"))
    for client in clients:
        client.send(encode("WAIT", 1, 2500))
    eventually(lambda: region[0].connect()("CLIENT", "LIST").count(b"cmd=wait") == len(clients))
    assert len(os.listdir(f"/proc/{region[0].process.pid}/task")) == before
    assert [client.read() for client in clients] == [0] * len(clients)


@pytest.mark.parametrize("write", [["SET", "early", 1], ["INCR", "early"]])
def test_a_blocked_wait_holds_back_no_earlier_reply(region, write):  # noqa: F811
    client = region[0].connect()
    client.send(encode(*write) + encode("WAIT", 1, 0))
    eventually(client.has_reply)
    assert not isinstance(client.read(), Error)
    client.close()
