"""A pipeline loses no command and no reply, and keeps its order, while its server waits for other nodes."""
import contextlib
import signal
import socket
import time

import pytest

from harness import encode
from rig import eventually


@pytest.fixture(scope="module")
def region(shared_world):
    return shared_world.start_region(3, "--fetch-timeout", "1m")


def pipeline_of(commands):
    return b"".join(encode(*words) for words in commands)


def one_by_one(keys):
    """Returns increments that do not go out together, so that each waits for its own decider."""
    return [words for key in keys for words in (["INCR", key], ["PING"])]


def read_to_end(client):
    replies = []
    with contextlib.suppress(EOFError):
        while True:
            replies.append(client.read())
    return replies


def test_a_client_that_only_reads_may_wait_for_longer_than_a_stalled_one(region):
    client = region[0].connect()
    commands = one_by_one(f"slow:{i}" for i in range(300))
    # One neighbour is always frozen, but never for so long that the others give it up.
    frozen = [contextlib.ExitStack(), contextlib.ExitStack()]
    with frozen[0], frozen[1]:
        frozen[0].enter_context(region[1].frozen())
        client.send(pipeline_of(commands))
        client.socket.shutdown(socket.SHUT_WR)
        for turn in range(1, 5):
            time.sleep(1.5)
            frozen[turn % 2].enter_context(region[1 + turn % 2].frozen())
            frozen[1 - turn % 2].close()
    assert read_to_end(client) == [1, "PONG"] * 300


def test_wait_ends_when_its_client_leaves(region):
    client = region[0].connect()
    client.send(pipeline_of([["SET", "lock", 1], ["WAIT", 1, 0], ["DEL", "lock"], ["SET", "left", 1]]))
    assert client.read() == "OK"
    client.close()
    other = region[1].connect()
    eventually(lambda: other("MGET", "left", "lock") == [b"1", None])


@pytest.mark.parametrize("change", [["INCR"], ["EXPIRE", 900, "NX"], ["GETEX", "EX", 900]])
def test_a_ready_reply_does_not_wait_for_later_commands(region, change):
    client, other = region[0].connect(), region[0].connect()

    def is_answered_early(turn):
        keys = [f"{change[0]}:{turn}:{i}" for i in range(300)]  # So few that the server reads them at once.
        commands = [words for key in keys for words in (["SET", key, 1], [change[0], key, *change[1:]])]
        client.send(pipeline_of(commands))
        replies = [client.read() for _ in range(40)]
        is_early = other("EXISTS", keys[-1]) == 0
        replies += [client.read() for _ in commands[40:]]
        assert replies == ["OK", replies[1]] * len(keys)
        return is_early
    # On a busy machine, this process may sleep through a whole pipeline.
    assert any(map(is_answered_early, range(5)))


def test_a_stopping_server_answers_each_command_that_it_has_executed(world):
    region = world.start_region(3, "--fetch-timeout", "1m")
    client = region[0].connect()
    keys = [f"stop:{i}" for i in range(200)]
    with region[1].frozen():
        client.send(pipeline_of([["PING"], *one_by_one(keys)]))
        assert client.read() == "PONG"
        region[0].process.send_signal(signal.SIGTERM)
        time.sleep(2.5)
    answered = read_to_end(client).count(1)
    client.close()
    assert region[0].process.wait() == 0
    assert 0 < answered == region[2].connect()("EXISTS", *keys)


@pytest.mark.parametrize("release", ["DEL", "UNLINK"])
@pytest.mark.parametrize("before, after, waits", [
    ([], [], True), ([["MULTI"]], [["EXEC"], ["PING"]], True), ([], [["PING"]], False)],
    ids=["last", "last of a transaction", "not last"])
def test_a_final_erase_waits_until_the_earlier_writes_are_confirmed(region, release, before, after, waits):
    client, other = region[0].connect(), region[0].connect()
    client.pipeline([["SET", "held", 1], ["SET", "data", "old"]])
    commands = [*before, ["SET", "data", "new"], [release, "held"], *after]
    with region[1].frozen():
        client.send(pipeline_of(commands))
        eventually(lambda: other("GET", "data") == b"new")
        assert other("EXISTS", "held") == waits
    assert len([client.read() for _ in commands]) == len(commands)
    assert other("EXISTS", "held") == 0


@pytest.mark.parametrize("form", ["pairs", "MSET", "transaction"])
def test_an_expire_behind_its_set_needs_no_decider(region, form):
    client, other = region[0].connect(), region[0].connect()
    keys = [f"{form}:{i}" for i in range(40)]
    expires = [["EXPIRE", key, 1000 * (i + 1)] for i, key in enumerate(keys)]
    commands = [["MSET", *(word for key in keys for word in (key, 1))], *expires]
    if form == "pairs":
        commands = [words for expire in expires for words in (["SET", expire[1], 1], expire)]
    with region[1].frozen(), region[2].frozen():
        client.send(pipeline_of([["MULTI"], *commands, ["EXEC"]] if form == "transaction" else commands))
        eventually(lambda: other("GEOLRU.WHY", keys[0]).startswith(b"served"))
        assert [round(other("TTL", key), -3) for key in keys] == [words[2] for words in expires]
    if form == "transaction":
        assert [client.read() for _ in range(len(commands) + 2)][-1] == ["OK"] + [1] * len(keys)
    else:
        assert [client.read() for _ in commands] == [1 if each in expires else "OK" for each in commands]


def test_an_expire_is_folded_into_the_last_set_of_its_key_only(region):
    client = region[0].connect()
    assert client.pipeline([
        ["SET", "a", 1], ["EXPIRE", "a", 1000], ["SET", "a", 2], ["MSET", "b", 1, "c", 1, "b", 2],
        ["EXPIRE", "b", 1000], ["PEXPIRE", "b", 2_000_000], ["EXPIRE", "none", 1000],
        ["SET", "d", 1], ["TTL", "d"], ["EXPIRE", "d", 3000], ["SET", "e", 1], ["EXPIRE", "e", 0],
    ]) == ["OK", 1, "OK", "OK", 1, 1, 0, "OK", -1, 1, "OK", 1]
    lifetimes = [client("TTL", key) for key in "abcde"]
    assert [each if each < 0 else round(each, -3) for each in lifetimes] == [-1, 2000, -1, 3000, -2]
    assert client("MGET", "a", "b") == [b"2", b"2"]
