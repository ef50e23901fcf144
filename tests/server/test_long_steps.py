"""Many commands on one key share one copy of its value, and their replies do not pile up."""
import pathlib
import random

import pytest

from harness import Error
from test_differential import redis  # noqa: F401
from test_key_rules import transaction

PAGE = 4096
VALUE_BYTES_MAX = 8 << 20


def in_script(client, *commands):
    """Runs commands on one key in one script, which gets each as its number of words and the words."""
    source = """local replies, i = {}, 1
                while i <= #ARGV do
                  replies[#replies + 1] = redis.pcall(unpack(ARGV, i + 1, i + ARGV[i]))
                  i = i + ARGV[i] + 1
                end
                return replies"""
    return client("EVAL", source, 1, "k", *(word for words in commands for word in (len(words), *words)))


def in_pipeline(client, *commands):
    return client.pipeline(commands)


def start_measurable(world, *flags):
    """Starts a server that maps each large allocation anew, so that its page faults count the copied bytes."""
    if world.build.name.endswith("san"):
        pytest.skip("a sanitizer has an allocator of its own")
    return world.start(*flags, environment={"MALLOC_MMAP_THRESHOLD_": "65536"})


def page_faults(server):
    return int(pathlib.Path(f"/proc/{server.process.pid}/stat").read_text().rsplit(")", 1)[1].split()[7])


def peak_bytes(server):
    status = pathlib.Path(f"/proc/{server.process.pid}/status").read_text()
    return int(status.split("VmHWM:")[1].split()[0]) << 10


HASH = ["HSET", "k", *(word for number in range(30_000) for word in (f"field:{number}", 1))]
STRING = ["SET", "k", "v" * 600_000]
EDITS = {
    "hash": (HASH, lambda n: [["HSET", "k", f"new:{n}", 1], ["HDEL", "k", f"field:{n}"], ["HSETNX", "k", n, 1],
                              ["HINCRBY", "k", n, 9], ["HINCRBYFLOAT", "k", n, 0.5], ["HMSET", "k", n, ""]]),
    "string": (STRING, lambda n: [["APPEND", "k", n], ["SETRANGE", "k", n, "w"]] * 3),
    "reads": (HASH, lambda n: [["HSET", "k", n, 1], ["HGET", "k", n], ["HMGET", "k", n], ["HLEN", "k"],
                               ["HRANDFIELD", "k", 2], ["MEMORY", "USAGE", "k"]]),
}


@pytest.mark.parametrize("kind, run", [(kind, run) for kind in EDITS for run in (transaction, in_script, in_pipeline)
                                       if (kind, run) != ("reads", in_pipeline)])
def test_commands_on_one_key_do_not_each_copy_its_value(world, kind, run):
    server = start_measurable(world, "--script-timeout", "1m")
    client = server.connect()
    create, edits = EDITS[kind]
    client(*create)
    commands = [words for number in range(80) for words in edits(number)]
    before = page_faults(server)
    replies = run(client, *commands)
    copies = (page_faults(server) - before) * PAGE / client("MEMORY", "USAGE", "k")
    assert len(replies) == len(commands) and not any(isinstance(reply, Error) for reply in replies)
    assert copies < 40


@pytest.mark.parametrize("run", [transaction, in_script])
def test_a_long_run_of_edits_has_the_replies_of_redis(client, redis, pytestconfig, run):  # noqa: F811
    chance = random.Random(pytestconfig.getoption("seed"))

    def draw():
        name, other = chance.choices(["", *range(60)], k=2)
        text = chance.choice(["", 7, "x" * chance.randrange(60)])
        if chance.random() < 0.003:
            return chance.choice([["DEL"], ["HDEL", "", *range(60)], ["HDEL", *range(50)]])
        return chance.choice([["HSET", name, text], ["HSET", name, 1, other, text], ["HDEL", name, other],
                              ["HSETNX", name, text], ["HINCRBY", name, 3], ["HGET", name], ["HLEN"],
                              ["HMGET", name, other], ["HGETALL"], ["APPEND", text], ["GETRANGE", 0, 400],
                              ["SETRANGE", chance.randrange(300), text]])

    redis("DEL", "k")
    for _ in range(8):
        commands = [[name, "k", *rest] for name, *rest in (draw() for _ in range(1_000))]
        assert run(client, *commands) == run(redis, *commands)


def test_random_fields_are_distinct_and_never_erased(client):
    client("HSET", "k", *(word for number in range(100) for word in (number, 1)))
    counts = [10, 59, 100, -300]
    _, *samples = transaction(client, ["HDEL", "k", *range(40)], *(["HRANDFIELD", "k", n] for n in counts))
    assert [len(set(each)) for each in samples[:3]] == [10, 59, 60] and len(samples[3]) == 300
    assert all(int(name) >= 40 for each in samples for name in each)


def test_an_edit_beyond_the_size_limit_changes_nothing(client):
    room = VALUE_BYTES_MAX - 2 * 9 - 1
    replies = transaction(client, ["HSET", "k", "a", 1], ["HSET", "k", "a", 2, "b", "x" * (room + 1)],
                          ["HGETALL", "k"], ["HSET", "k", "b", "x" * (room + 1), "b", "x" * room],
                          ["HINCRBY", "k", "a", 9], ["HINCRBY", "k", "a", 8])
    refusal = f"ERR the value has {VALUE_BYTES_MAX + 1} bytes; at most {VALUE_BYTES_MAX} are allowed"
    assert replies == [1, refusal, [b"a", b"1"], 1, refusal, 9]
    replies = transaction(client, ["SETRANGE", "s", VALUE_BYTES_MAX - 2, "v"], ["APPEND", "s", "vv"],
                          ["APPEND", "s", "v"])
    assert replies == [VALUE_BYTES_MAX - 1, refusal, VALUE_BYTES_MAX]
