"""Real rate limiters, locks and caches, unchanged, against three servers of one region.

One process runs for each server. It takes its task's name, the port and its number, prints "ready", waits for
a line, and then prints how many of its attempts succeeded. A limiter's 60 attempts all count against one
limit of 100. A lock's 60 attempts each try another name, and none is released until all processes have
printed their result. Then each process gets another line, and releases its locks.
"""
import contextlib
import sys

import pytest

from rig import PATIENCE
from test_clients import CLIENTS, EXIT_IF_NOT_INSTALLED, require, start_client

PYTHON = [sys.executable, CLIENTS / "python_limits.py"]
NODE = ["node", CLIENTS / "node_limits.cjs"]
NEXT_JS = ["node", CLIENTS / "node_pages.cjs"]
PHP = ["php", CLIENTS / "php_limits.php"]


@pytest.fixture(scope="module")
def region(shared_world):
    return shared_world.start_region(3, "--fetch-timeout", "10s")


@pytest.fixture(autouse=True)
def empty_cache(region):
    region[0].connect()("FLUSHALL")


def successes(world, region, command, task):
    require(command[0], task)
    with contextlib.ExitStack() as stack:
        programs = [stack.enter_context(start_client(world, *command, task, each.port, number))
                    for number, each in enumerate(region)]
        for program in programs:
            said = program.stdout.readline()
            if not said and program.wait() == EXIT_IF_NOT_INSTALLED:
                pytest.skip(f"{task} is not installed")
            assert said == "ready\n"
        for program in programs:
            print(file=program.stdin, flush=True)
        counts = [int(program.stdout.readline()) for program in programs]
        for program in programs:
            assert program.communicate("\n", PATIENCE)[0] == "" and program.returncode == 0
    return sum(counts)


@pytest.mark.parametrize("command, task", [
    (PYTHON, "limits"), (PYTHON, "django-redis incr"), (NODE, "rate-limiter-flexible"),
    (PHP, "laravel limiter"), (NODE, "nestjs throttler"), (NODE, "upstash sliding window"),
], ids=lambda each: each if isinstance(each, str) else "")
def test_a_limit_of_100_admits_exactly_100(shared_world, region, command, task):
    assert successes(shared_world, region, command, task) == 100


@pytest.mark.parametrize("command, task", [(PYTHON, "redis-py lock"), (PHP, "laravel lock")],
                         ids=lambda each: each if isinstance(each, str) else "")
def test_a_lock_has_one_holder_and_is_released(shared_world, region, command, task):
    assert successes(shared_world, region, command, task) == 60
    assert region[0].connect()("KEYS", "*") == []


def test_the_session_handler_of_php_saves_each_update_under_its_lock(world):
    servers = world.start_region(3, "--fetch-timeout", "10s", "--session-keys", "PHPREDIS_SESSION:")
    command = ["php", CLIENTS / "php_sessions.php"]
    assert successes(world, servers, command, "php sessions") == sum(range(1, 61))
    assert servers[0].connect()("GET", "PHPREDIS_SESSION:4f1c") == b"count|i:60;"


def test_the_cache_of_laravel_adds_each_key_once(shared_world, region):
    assert successes(shared_world, region, PHP, "laravel cache") == 60


def test_next_js_misses_no_invalidation_among_2500_pages(shared_world, region):
    def run(task):
        return successes(shared_world, region, NEXT_JS, f"next.js {task}")

    client = region[0].connect()
    assert run("write") == run("read") == 2500
    index_bytes = sum(map(len, client("HGETALL", "__sharedTags__")))
    run("invalidate")
    assert run("read") == 0
    assert index_bytes > 256 << 10 and client("HLEN", "__sharedTags__") == 0
