"""Many commands on one key share one copy of its value, and their replies do not pile up."""
import itertools
import pathlib
import random

import pytest

from harness import Error
from test_differential import redis  # noqa: F401
from test_fetches import Cluster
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
    """Starts a server that maps each large allocation anew, so that page faults count the copied bytes."""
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
    "hash": (HASH, lambda n: [["HSET", "k", f"new:{n}", 1], ["HDEL", "k", f"field:{n}"],
                              ["HSETNX", "k", n, 1], ["HINCRBY", "k", n, 9], ["HINCRBYFLOAT", "k", n, 0.5],
                              ["HMSET", "k", n, ""]]),
    "string": (STRING, lambda n: [["APPEND", "k", n], ["SETRANGE", "k", n, "w"]] * 3),
    "reads": (HASH, lambda n: [["HSET", "k", n, 1], ["HGET", "k", n], ["HMGET", "k", n], ["HLEN", "k"],
                               ["HRANDFIELD", "k", 2], ["MEMORY", "USAGE", "k"]]),
}


@pytest.mark.parametrize("kind, run", [*itertools.product(EDITS, [transaction, in_script]),
                                       ("hash", in_pipeline), ("string", in_pipeline)])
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


LARGE = "v" * 100_000
LONG_NUMBER = "1e4000"


@pytest.mark.parametrize("create, words, count", [
    (["SET", LARGE], ["SET", "v", "NX", "GET"], 100), (["SET", LARGE], ["GEOLRU.SET", "v", "get", "NX"], 100),
    (["SET", LARGE], ["GETEX"], 100), (["SET", LONG_NUMBER], ["INCRBYFLOAT", 0], 800),
    (["HSET", "f", LONG_NUMBER], ["HINCRBYFLOAT", "f", 0], 800)], ids=lambda each: str(each)[:20])
def test_a_step_does_not_hold_all_its_replies(world, create, words, count):
    server = start_measurable(world, "--max-buffer-bytes", "256KiB")
    client = server.connect()
    client(create[0], "k", *create[1:])
    command = [words[0], "k", *words[1:]]
    expected, before = client(*command), peak_bytes(server)
    assert transaction(client, *[command] * count) == [expected] * count
    assert peak_bytes(server) - before < 4 << 20


@pytest.mark.parametrize("words", [["GETSET", "k", ""], ["GETDEL", "k"], ["SET", "k", "", "XX", "GET"]])
def test_a_step_does_not_hold_all_the_values_that_it_replaces(world, words):
    server = start_measurable(world, "--max-buffer-bytes", "256KiB")
    client = server.connect()
    before = peak_bytes(server)
    replies = transaction(client, *[["SETRANGE", "k", 99_999, "v"], words] * 100)
    assert [len(each) for each in replies[1::2]] == [100_000] * 100
    assert peak_bytes(server) - before < 4 << 20


def test_a_pipeline_does_not_repeat_a_value_of_unknown_size_in_one_round(world):
    cluster = Cluster(world, "us", "--max-buffer-bytes", "2MiB")
    key, = cluster.evicted(1, LARGE)
    assert cluster.client.pipeline([["SET", key, "v", "NX", "GET"]] * 300) == [LARGE.encode()] * 300
