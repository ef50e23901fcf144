"""Many clients of one key share the swaps of their server, and each gets the reply of its own command."""
import contextlib
import itertools

import pytest

from harness import Error, encode
from rig import eventually
from test_region import full_region, race  # noqa: F401

LIMITER = "local n = redis.call('INCR', KEYS[1]) redis.call('EXPIRE', KEYS[1], 600) return n"
TWO_KEYS = "redis.call('SET', 'undeclared', redis.call('INCR', KEYS[1])) return redis.call('GET', KEYS[1])"
COUNTERS = {"commands": lambda key: [["INCR", key], ["EXPIRE", key, 600]],
            "script": lambda key: [["EVAL", LIMITER, 1, key]],
            "hash": lambda key: [["HINCRBY", key, "n", 1], ["EXPIRE", key, 600]]}


@pytest.fixture(scope="module")
def region(shared_world):
    return shared_world.start_region(3, "--fetch-timeout", "1m", "--http", "any")


@pytest.fixture(params=["region", "full_region"])
def servers(request):
    return request.getfixturevalue(request.param)


def decisions(servers):
    return sum(server.metric("decisions_total") for server in servers)


def key_of_a_neighbour(servers, name, *words):
    """Runs a command on new keys, and returns the first whose decider is not the first server."""
    for number in itertools.count():
        before = decisions(servers[:1])
        servers[0].connect()(name, f"{name}:{number}", *words)
        if decisions(servers[:1]) == before:
            return f"{name}:{number}"


def queued(servers, commands, before=(), until=lambda: True):
    """Returns the replies to one client for each command, which it sent while the neighbours were frozen."""
    clients, other = [servers[0].connect() for _ in commands], servers[0].connect()
    with contextlib.ExitStack() as stack:
        for server in servers[1:]:
            stack.enter_context(server.frozen())
        for client, words in zip(clients, commands):
            client.pipeline(before)
            client.send(encode(*words))
            other("PING")
            other("PING")  # By now, the server has read the command.
        eventually(until)
    return [client.read() for client in clients]


@pytest.mark.parametrize("kind", COUNTERS)
def test_every_client_of_a_shared_counter_gets_its_own_number(servers, kind):
    commands = COUNTERS[kind](f"shared:{kind}")
    counts = race(servers, lambda own: [own.pipeline(commands)[0] for _ in range(20)], clients_each=5)
    assert sorted(counts) == list(range(1, 301))
    assert 500 < servers[0].connect()("TTL", f"shared:{kind}") <= 600


@pytest.mark.parametrize("words", [["EVAL", LIMITER, 1, "waited:script"], ["HINCRBY", "waited:hash", "n", 1]])
def test_waiting_commands_share_one_swap(region, words):
    assert region[0].connect()(*words) == 1
    before = decisions(region)
    assert sorted(queued(region, [words] * 30)) == list(range(2, 32))
    assert decisions(region) - before <= 6


@pytest.mark.parametrize("name, words", [("HINCRBY", ["n", 1]), ("INCR", [])])
def test_waiting_transactions_share_swaps(region, name, words):
    key = key_of_a_neighbour(region, name, *words)
    before = decisions(region)
    commands = [["MULTI"], [name, key, *words], ["EXPIRE", key, 600, "NX"]]
    replies = queued(region, [["EXEC"]] * 30, before=commands)
    assert sorted(count for count, _ in replies) == list(range(2, 32))
    assert sum(has_set for _, has_set in replies) == 1
    assert name == "INCR" or decisions(region) - before < 20  # Each INCR is a decision of its own.


def test_commands_do_not_wait_behind_the_swap_of_a_silent_decider(world):
    servers = world.start_region(3, "--http", "any")
    key = key_of_a_neighbour(servers, "HINCRBY", "n", 1)
    before = servers[0].metric("bytes_out_total")

    def has_sent_most_swaps():
        return servers[0].metric("bytes_out_total") - before > 25 * 4000

    assert sum(queued(servers, [["HSET", key, "f", "v" * 4000]] * 30, until=has_sent_most_swaps)) == 1


def test_an_error_or_a_second_key_affects_no_other_command_of_the_batch(region):
    count = ["EVAL", LIMITER, 1, "mixed"]
    region[0].connect()(*count)
    replies = queued(region, [count, count, ["HSET", "mixed", "f", 1], ["EVAL", TWO_KEYS, 1, "mixed"],
                              count, count])
    error = replies.pop(2)
    assert isinstance(error, Error) and error.startswith("WRONGTYPE")
    assert sorted(map(int, replies)) == [2, 3, 4, 5, 6]
    assert region[1].connect().pipeline([["GET", "mixed"], ["GET", "undeclared"]]) == [b"6", replies[2]]


def test_a_batch_does_not_turn_a_logout_into_a_save(world):
    servers = world.start_region(3, "--fetch-timeout", "1m", "--session-keys", "session:")
    save = ["EVAL", "return redis.call('HINCRBY', KEYS[1], 'n', 1)", 1, "session:1"]
    logout = ["EVAL", "return redis.call('DEL', KEYS[1])", 1, "session:1"]
    servers[0].connect()(*save)
    assert queued(servers, [save, save, logout, save])[:3] == [2, 3, 1]
    assert [server.connect()("EXISTS", "session:1") for server in servers] == [0, 0, 0]


def test_a_client_that_leaves_holds_up_no_other(region):
    words = ["EVAL", LIMITER, 1, "left"]
    staying = region[0].connect()
    with region[1].frozen():
        for _ in range(10):
            leaving = region[0].connect()
            leaving.send(encode(*words))
            leaving.close()
    eventually(lambda: staying("GET", "left") == b"10")
    assert staying(*words) == 11


@pytest.mark.parametrize("second", ["KEYS[2]", "'undeclared:all'", None])
def test_waiters_that_cannot_share_a_swap_are_all_served(region, second):
    key = f"unshared:{second}"
    region[0].connect()("SET", key, 0)
    if second:
        script = f"redis.call('INCR', {second}) return redis.call('INCR', KEYS[1])"
        commands = [["EVAL", script, 2, key, "second"], ["EVAL", LIMITER, 1, key], ["INCR", key]] * 20
        assert sorted(queued(region, commands)) == list(range(1, 61))
    else:
        toggle = "return redis.call('DEL', KEYS[1]) == 1 and 0 or redis.call('INCR', KEYS[1])"
        assert sum(queued(region, [["EVAL", toggle, 1, key]] * 60)) == 30
