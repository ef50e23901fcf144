import faulthandler
import os
import sys

import pytest

import geolru

TEST_SECONDS_MAX = 180
REAL_STDERR = os.dup(sys.__stderr__.fileno())


def pytest_addoption(parser):
    parser.addoption("--install", action="store_true", help="also install the package with pip")
    parser.addoption("--part", default="1/1", metavar="K/N", help="run only the Kth of N parts of the files")


def pytest_configure(config):
    config.addinivalue_line("markers", "time_intensive: marks tests in the suites of dogpile.cache")


def pytest_collection_modifyitems(config, items):
    if not config.getoption("--install"):
        items[:] = [item for item in items if item.path.name != "test_install.py"]
    part, parts = map(int, config.getoption("--part").split("/"))
    files = sorted({item.path for item in items})[part - 1::parts]
    items[:] = [item for item in items if item.path in files]


def pytest_unconfigure(config):
    """Prints the last line in the form that tests/run counts."""
    stats = config.pluginmanager.get_plugin("terminalreporter").stats
    passed, failed, broken = (len(stats.get(outcome, [])) for outcome in ("passed", "failed", "error"))
    print(f"{passed} passed, {failed + broken} failed")


@pytest.fixture(autouse=True)
def isolated(monkeypatch, request):
    """Hides the developer's GEOLRU_ variables, and ends a run that hangs."""
    for name in [name for name in os.environ if name.startswith("GEOLRU_") and "_TEST_" not in name]:
        monkeypatch.delenv(name)
    limit = 3600 if request.path.name == "test_install.py" else TEST_SECONDS_MAX
    faulthandler.dump_traceback_later(limit, exit=True, file=REAL_STDERR)
    yield
    faulthandler.cancel_dump_traceback_later()


@pytest.fixture
def cache():
    with geolru.Cache() as local:
        yield local


@pytest.fixture
def clock():
    return geolru.ManualClock()


@pytest.fixture
def cluster():
    with geolru.TestCluster(["eu", "us"]) as regions:
        yield regions


@pytest.fixture
def node():
    """Opens nodes on loopback. Each joins the first one, and is ready."""
    opened = []

    def open_node(**options):
        seeds = [member.address for member in opened[0].members() if member.self] if opened else []
        opened.append(geolru.Cache(listen="127.0.0.1:0", seeds=seeds, connect_timeout=60, **options))
        assert opened[-1].wait_ready(60)
        return opened[-1]

    yield open_node
    for each in reversed(opened):
        each.close()
