"""Options and fixtures of the server's tests."""
import pathlib
import random
import tempfile

import pytest

from harness import World


def read_seed(text):
    return random.SystemRandom().randrange(1_000_000) if text == "random" else int(text)


def pytest_addoption(parser):
    parser.addoption("--build", type=pathlib.Path, help="a Meson build folder")
    parser.addoption("--seed", type=read_seed, default=1, help="a number, or random")
    parser.addoption("--commands", type=int, default=10_000, help="length of each comparison with Redis")


def pytest_unconfigure(config):
    stats = config.pluginmanager.get_plugin("terminalreporter").stats
    print(f"seed {config.getoption('seed')}")
    failed = len(stats.get("failed", [])) + len(stats.get("error", []))
    print(f"{len(stats.get('passed', []))} passed, {failed} failed")


def make_world(request):
    # pytest's own folders can be too long for the path of a Unix socket.
    with tempfile.TemporaryDirectory(prefix="geolru-") as folder:
        made = World(request.config.getoption("build"), pathlib.Path(folder))
        yield made
        made.stop()


world = pytest.fixture(make_world, name="world")
shared_world = pytest.fixture(make_world, name="shared_world", scope="module")


@pytest.fixture
def server(world):
    return world.start()


@pytest.fixture
def client(server):
    return server.connect()
