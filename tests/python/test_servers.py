"""Real pre-fork servers. Each imports a module that makes a cache with a fixed port."""
import contextlib
import json
import os
import shutil
import signal
import socket
import sys

import pytest

import geolru
from rig import PATIENCE, Process, eventually, reserved_port
from support import HERE

UWSGI = shutil.which("uwsgi") or "uwsgi-core"


class Server:
    """Talks to each worker of a server whose workers handle one request at a time."""

    def __init__(self, port, workers):
        self.port, self.workers = port, workers

    def connect(self):
        with contextlib.suppress(ConnectionRefusedError):
            return socket.create_connection(("127.0.0.1", self.port), PATIENCE)

    def ask(self, path, connection=None):
        with connection or eventually(self.connect) as stream:
            stream.sendall(f"GET {path} HTTP/1.0\r\n\r\n".encode())
            return json.loads(stream.makefile("rb").read().partition(b"\r\n\r\n")[2])

    def ask_all(self, path):
        """Returns each worker's answer by its pid. An open connection keeps a worker from taking the next."""
        def ask_round():
            connections = [eventually(self.connect) for _ in range(self.workers)]
            answers = [self.ask(path, connection) for connection in connections]
            found.update({answer["pid"]: answer for answer in answers})
            return len(found) >= self.workers

        found = {}
        eventually(ask_round)
        return found

    def pages(self, path):
        return {answer["page"] for answer in self.ask_all(path).values()}

    def wait_for(self, members):
        eventually(lambda: all(answer["ready"] and answer["members"] >= members and answer["linked"]
                               for answer in self.ask_all("/").values()))


def kill(pid):
    os.kill(pid, signal.SIGKILL)
    eventually(lambda: not os.path.exists(f"/proc/{pid}"))


@pytest.fixture
def stack():
    with contextlib.ExitStack() as entered:
        yield entered


def gunicorn(stack, listen, flags, **variables):
    port = stack.enter_context(reserved_port())
    stack.enter_context(Process(
        [sys.executable, "-m", "gunicorn", "--workers=4", "--timeout=120", f"--bind=127.0.0.1:{port}", *flags,
         "web_app:application"], {"GEOLRU_LISTEN": listen, **variables}, cwd=HERE, forks=True))
    return Server(port, 4)


def test_gunicorn_with_four_workers_in_each_of_two_regions(stack):
    eu_address, us_address = (f"127.0.0.1:{stack.enter_context(reserved_port())}" for _ in range(2))
    eu = gunicorn(stack, eu_address, [], GEOLRU_REGION="eu")
    us = gunicorn(stack, us_address, ["--preload"], GEOLRU_REGION="us", GEOLRU_SEEDS=eu_address)
    for server, members in ((eu, 4), (us, 8), (eu, 8)):
        server.wait_for(members)

    def everywhere(path):
        return eu.pages(path) | us.pages(path)

    home, news = eu.ask("/page/home")["page"], us.ask("/page/news")["page"]
    eventually(lambda: everywhere("/peek/home") == {home} and everywhere("/peek/news") == {news})
    assert everywhere("/page/home") == {home}
    us.ask("/invalidate/home")
    eventually(lambda: everywhere("/peek/home") == {None})

    # In one region the port's owner dies, and in the other region another worker.
    for server, address in ((eu, eu_address), (us, us_address)):
        pids = {answer["address"]: pid for pid, answer in server.ask_all("/address").items()}
        owner = pids.pop(address)
        kill(owner if server is eu else pids.popitem()[1])
    with geolru.Cache(region="ap", seeds=eu_address, connect_timeout=PATIENCE) as newcomer:
        assert eventually(lambda: newcomer.get("web_app.page('news')")) == news
    for server in (eu, us):
        server.wait_for(8)
    eventually(lambda: everywhere("/peek/news") == {news})
    eu.ask("/invalidate/news")
    eventually(lambda: everywhere("/peek/news") == {None})


@pytest.mark.parametrize("flags, variables", [([], {"USE_AT_IMPORT": "1"}), (["--enable-threads"], {})])
def test_uwsgi(stack, flags, variables):
    port, listen = (stack.enter_context(reserved_port()) for _ in range(2))
    master = stack.enter_context(Process(
        [UWSGI, "--plugin=python3", "--master", "--processes=2",
         "--die-on-term", "--need-app", "--disable-logging", "--socket-timeout=120", "--module=web_app",
         f"--http-socket=127.0.0.1:{port}", *flags],
        {"GEOLRU_LISTEN": f"127.0.0.1:{listen}", **variables}, cwd=HERE, forks=True))
    server = Server(port, 2)
    server.wait_for(2)
    home = server.ask("/page/home")["page"]
    eventually(lambda: server.pages("/peek/home") == {home})

    kill(server.ask("/")["pid"])
    eventually(lambda: server.pages("/peek/home") == {home})
    server.ask("/invalidate/home")
    eventually(lambda: server.pages("/peek/home") == {None})
    master.stop()


def test_the_master_of_uwsgi_skips_refreshes_and_a_mule_runs_them(stack, tmp_path):
    (tmp_path / "app.py").write_text("""if True:
        import itertools, os, time, geolru
        clock, versions = geolru.ManualClock(), itertools.count()
        cache = geolru.Cache(clock=clock, ttl=60, refresh_after=10)

        def version():
            return cache.get_or_load("key", lambda key: next(versions), wait_at_most=60)

        seen = [version(), clock.advance(11) or version(), clock.advance(60) or version()]
    """)
    (tmp_path / "mule.py").write_text("""if True:
        from app import *
        first = version()
        clock.advance(11)
        while version() == first:
            time.sleep(0.01)
        os.symlink(str(seen), "seen")
        time.sleep(600)
    """)
    stack.enter_context(Process(
        [UWSGI, "--plugin=python3", "--master", "--enable-threads", "--socket=socket", "--import=app",
         "--mule=mule.py"], cwd=tmp_path, forks=True))
    eventually((tmp_path / "seen").is_symlink)
    assert os.readlink(tmp_path / "seen") == "[0, 0, 1]"


def test_celery(stack, tmp_path, monkeypatch):
    address = f"127.0.0.1:{stack.enter_context(reserved_port())}"
    monkeypatch.setenv("BROKER_FOLDER", str(tmp_path))
    monkeypatch.setenv("GEOLRU_LISTEN", address)
    import celery_app
    cache = stack.enter_context(celery_app.cache)
    cache["source"] = "value"
    for target in "ab":  # A worker that already ran could read a message that is half written.
        celery_app.copy.delay("source", target)
    stack.enter_context(Process(
        [sys.executable, "-m", "celery", "-A", "celery_app", "worker", "--pool=prefork", "--concurrency=2",
         "--max-tasks-per-child=1", "--without-mingle", "--without-gossip", "--without-heartbeat"],
        {"GEOLRU_LISTEN": address, "GEOLRU_REGION": "workers"}, cwd=HERE, forks=True))
    (first, first_pid), (second, second_pid) = (eventually(lambda: cache.get(target)) for target in "ab")
    assert first == second == "value" and first_pid != second_pid
    eventually(lambda: all((tmp_path / f"closed-{pid}").exists() for pid in (first_pid, second_pid)))
