"""A site of Django or Flask shares its cache with its own processes, and with nobody else."""
import contextlib
import json
import pathlib
import secrets
import socket
import subprocess
import sys
from collections.abc import Callable
from typing import Any

import pytest
from django.test import override_settings

import geolru
import geolru._unshared
import geolru.flask
from rig import PATIENCE, Process, eventually, reserved_port
from support import HERE
from test_frameworks import address_of, caches, django_caches
from test_servers import UWSGI, Server, stack  # noqa: F401

both_frameworks = pytest.mark.parametrize("framework", ["django", "flask"])
WARNING = "has its own cache"


class SiteProcess(Process):
    def ask(self, expression: str) -> Any:
        print(expression, file=self.stdin, flush=True)
        return json.loads(self.stdout.readline())

    def role(self) -> str:
        if self.ask("cache.cache._options.summary()['follow']"):
            return "follower"
        return "member" if self.ask("cache.cache._options.summary()['replicated']") else "local"

    def address(self) -> str:
        return str(self.ask("[each.address for each in cache.cache.members() if each.self][0]"))


Start = Callable[..., SiteProcess]


@pytest.fixture
def start(stack: contextlib.ExitStack, tmp_path: pathlib.Path) -> Start:  # noqa: F811
    """Starts a process of site_app.py. By default, the processes of one test have the same SECRET_KEY."""
    def start_process(framework: str, *command: str, variables: dict[str, str] | None = None,
                      folder: str = "", **site: Any) -> SiteProcess:
        (cwd := tmp_path / folder).mkdir(exist_ok=True)
        described = {"SITE": json.dumps({"framework": framework, "key": key, **site}), **(variables or {})}
        return stack.enter_context(SiteProcess(
            command or [sys.executable, HERE / "site_app.py"], described, tmp_path / "log", forks=True,
            cwd=cwd, stdin=subprocess.PIPE, stdout=subprocess.PIPE))

    key = secrets.token_hex()
    return start_process


@pytest.fixture
def port(stack: contextlib.ExitStack) -> int:  # noqa: F811
    return int(stack.enter_context(reserved_port()))


def shares_with(one: SiteProcess, other: SiteProcess) -> bool:
    key = secrets.token_hex()
    assert one.ask(f"cache.cache.wait_ready({PATIENCE})") and other.ask(f"cache.cache.wait_ready({PATIENCE})")
    one.ask(f"cache.set({key!r}, 1)")
    return bool(other.ask(f"cache.get({key!r})"))


GUNICORN = [sys.executable, "-m", "gunicorn", "--timeout=120", f"--pythonpath={HERE}", "--workers=2",
            "--bind=127.0.0.1:{port}", "site_app:application"]
UVICORN = [sys.executable, "-m", "uvicorn", f"--app-dir={HERE}", "--workers=2", "--port={port}",
           "--lifespan=off", "--no-access-log", "site_app:asgi_application"]
UWSGI_SITE = [UWSGI, "--plugin=python3", "--master", "--processes=2", "--enable-threads", "--need-app",
              "--socket-timeout=120", f"--pythonpath={HERE}", "--module=site_app",
              "--http-socket=127.0.0.1:{port}"]


@pytest.mark.parametrize("framework, command, site", [
    pytest.param("django", GUNICORN, {}, id="gunicorn"),
    pytest.param("django", GUNICORN, {"freezes": True}, id="gunicorn-after-gc-freeze"),
    pytest.param("flask", [*GUNICORN, "--preload"], {}, id="gunicorn-preload"),
    pytest.param("django", UVICORN, {}, id="uvicorn"),
    pytest.param("flask", UWSGI_SITE, {}, id="uwsgi", marks=pytest.mark.skipif(
        sys.prefix != "/usr", reason="uWSGI's plugin embeds Debian's Python"))])
def test_workers_and_commands_share_without_any_option(start: Start, port: int, framework: str,
                                                       command: list[str], site: dict[str, Any]) -> None:
    master = start(framework, *(word.replace("{port}", str(port)) for word in command), **site)
    server = Server(port, 2)
    server.ask_all("/")
    server.ask("/set")
    eventually(lambda: server.pages("/") == {3}, within=10)
    job = start(framework)
    assert job.role() == "follower" and job.ask("cache.get('price')") == 3
    job.ask("cache.delete('price')")
    assert server.pages("/") == {None} and WARNING not in master.log()


@both_frameworks
@pytest.mark.parametrize("ours, theirs", [
    ({}, {"key": "the key of another site"}),
    ({"database": ["db", "shop"]}, {"database": ["db", "staging"]}),
    ({"database": ["db", "shop"]}, {"database": ["staging", "shop"]}),
    ({"database": ["", "db.sqlite3"]}, {"database": ["", "db.sqlite3"], "folder": "staging"})])
def test_two_sites_with_one_listen_stay_apart(start: Start, port: int, framework: str, ours: dict[str, Any],
                                              theirs: dict[str, Any]) -> None:
    options = {"listen": f"127.0.0.1:{port}"}
    shop, other, sibling = (start(framework, options=options, **site) for site in (ours, theirs, theirs))
    assert shop.address().endswith(f":{port}") and other.address().endswith(f":{port}")
    assert not shares_with(shop, other) and shares_with(other, sibling)


@both_frameworks
def test_a_site_without_options_refuses_others(start: Start, framework: str) -> None:
    shop, blog = start(framework, workers=2), start(framework, workers=2, key=secrets.token_hex())
    assert shop.role() == blog.role() == "member" and not shares_with(shop, blog)
    assert start(framework, key=secrets.token_hex()).role() == "local"
    with geolru.Cache(seeds=shop.address(), log=lambda *line: None) as stranger:
        eventually(lambda: shop.log() or stranger.stats().links_opened, "the refusal")
        assert not stranger.stats().links_opened


@pytest.mark.parametrize("listen", ["localhost:{}", "[::1]:{}", "127.0.0.2:{}", ["127.0.0.1", "{}"], None])
def test_every_spelling_of_loopback_gives_the_same_address(start: Start, port: int, listen: Any) -> None:
    usual = start("django", options={"listen": f"127.0.0.1:{port}"})
    options = json.loads(json.dumps({"LISTEN": listen, "SEEDS": [], "INSECURE": False, "FOLLOW": "no"})
                         .replace("{}", str(port)))
    variables = {} if listen else {"GEOLRU_LISTEN": f"127.0.0.1:{port}"}
    other = start("django", options=options, variables=variables)
    assert not usual.address().startswith("127.0.") and shares_with(usual, other)


@both_frameworks
def test_other_processes_are_local_unless_a_worker_answers(start: Start, framework: str) -> None:
    assert start(framework).role() == start(framework, workers=1).role() == "local"
    worker = start(framework, workers=2)
    worker.ask("cache.set('price', 3)")
    job, lone_worker = start(framework), start(framework, workers=1)
    assert (job.role(), lone_worker.role()) == ("follower", "member") and shares_with(job, worker)
    job.ask("cache.clear()")
    job.stop()
    assert worker.ask("cache.get('price')") is None and worker.log() == ""


@both_frameworks
def test_workers_and_commands_keep_each_others_snapshot(start: Start, tmp_path: pathlib.Path,
                                                        framework: str) -> None:
    options = {"snapshot_dir": str(tmp_path / "snapshots")}
    for run, workers in enumerate([1, 2, 0, 2]):
        process = start(framework, workers=workers, options=options)
        assert process.ask(f"cache.get('run'), cache.set('run', {run + 1})")[0] == (run or None)
        process.stop()
    assert WARNING not in (tmp_path / "log").read_text()


def test_workers_with_a_snapshot_dir_share_and_the_last_one_saves(start: Start,
                                                                  tmp_path: pathlib.Path) -> None:
    options = {"snapshot_dir": str(tmp_path / "snapshots")}
    first, last = (start("django", workers=2, options=options) for _ in range(2))
    assert shares_with(first, last) and start("django", options=options).role() == "follower"
    first.ask("cache.set_many({'price': 3, 'role': 'admin', 'stock': 7})")
    first.stop()
    last.ask("cache.delete('role')")
    last.stop()
    command = start("django", options=options)
    assert command.ask("cache.delete('stock')")
    command.stop()
    for worker in [start("django", workers=2, options=options) for _ in range(2)]:
        assert worker.ask("cache.get_many(['price', 'role', 'stock'])") == {"price": 3}


def test_a_delete_that_finds_the_workers_stopped_is_not_undone(start: Start, tmp_path: pathlib.Path) -> None:
    options = {"snapshot_dir": str(tmp_path / "snapshots")}
    worker = start("django", workers=2, options=options)
    worker.ask("cache.set('role', 'admin')")
    command = start("django", options=options)
    assert command.ask("cache.get('role')") == "admin"
    worker.stop()
    command.ask("cache.delete('role')")
    command.stop()
    assert start("django", workers=2, options=options).ask("cache.get('role')") is None


def test_a_worker_that_has_just_started_inherits_the_cache(start: Start, tmp_path: pathlib.Path) -> None:
    options = {"snapshot_dir": str(tmp_path / "snapshots")}
    old, crashed = (start("django", workers=2, options=options) for _ in range(2))
    assert shares_with(old, crashed)
    old.ask("cache.set_many({f'page-{number}': 'p' * 1000 for number in range(5000)})")
    crashed.kill()
    for _ in range(2):
        new = start("django", workers=2, options=options)
        assert new.role() == "member" and new.ask("cache.cache.stats().capacity_bytes")
        old.stop()
        old = new
    old.stop()
    last = start("django", workers=2, options=options)
    assert last.ask("len(cache.get_many([f'page-{number}' for number in range(5000)]))") == 5000


def test_two_flask_applications_of_a_site_keep_their_pages_apart(start: Start) -> None:
    """Flask-Caching's key for a view has only the path, so it is the same in both applications."""
    shop, admin, sibling = (start("flask", workers=2, name=name) for name in ("shop", "admin", "admin"))
    assert not shares_with(admin, shop) and shares_with(admin, sibling)


def test_a_flask_application_under_test_does_not_follow_its_site(start: Start) -> None:
    start("flask", workers=2).ask("cache.set('price', 3)")
    assert (start("flask").role(), start("flask", config={"TESTING": True}).role()) == ("follower", "local")


@pytest.mark.parametrize("params", [{"LOCATION": "logins"}, {"OPTIONS": {"max_ttl": "14d"}}])
def test_each_cache_of_a_site_has_its_own_entries(start: Start, params: dict[str, Any]) -> None:
    one, other = (start("django", workers=2, aliases={"sessions": params}) for _ in range(2))
    one.ask("cache.set('key', 'page'), caches['sessions'].set('key', 'login')")
    assert other.ask("cache.get('key'), caches['sessions'].get('key')") == ["page", "login"]
    assert other.ask("list(cache.cache), list(caches['sessions'].cache)") == [[":1:key"], [":1:key"]]
    assert other.ask("cache.clear(), caches['sessions'].get('key')")[1] == "login"


@pytest.mark.parametrize("is_variable", [False, True])
@pytest.mark.parametrize("option, value", [
    ("url", "geolru://127.0.0.1:{}/shop?follow=false"), ("seeds", "127.0.0.1:{}"), ("follow", "true"),
    ("insecure", "true"), ("secrets", "a secret of the cluster"), ("secret_file", "/run/secret"),
    ("tls_certificate", "/run/node.pem"), ("advertise", "127.0.0.1:{}"), ("listen", "127.0.0.1:0")])
def test_nothing_is_derived_beside_an_option_that_chooses_a_cluster(
        monkeypatch: pytest.MonkeyPatch, port: int, option: str, value: str, is_variable: bool) -> None:
    value = value.format(port)
    options: dict[str, Any] = {"listen": f"127.0.0.1:{port}", "name": f"{option} {is_variable}"}
    options |= {"tls": {"key": "/run/node.key", "ca": "/run/ca.pem"}} if option.startswith("tls") else {}
    url = value if option == "url" and not is_variable else None
    if is_variable:
        monkeypatch.setenv(f"GEOLRU_{option.upper()}", value)
    elif not url:
        options[option] = value
    expected = (geolru.Cache.from_url(url, **options) if url else geolru.Cache.from_env(**options))._options
    config = {"SECRET_KEY": "key", "CACHE_GEOLRU_URL": url}
    flask = geolru.flask.GeolruCache.factory(None, config, [], options)
    with django_caches(url, **options):
        for back_end in (flask, caches["default"]):
            assert back_end.cache._options.mismatch(expected) is None


def test_a_worker_with_a_clock_stays_local(monkeypatch: pytest.MonkeyPatch,
                                           clock: geolru.ManualClock) -> None:
    monkeypatch.setattr(geolru._servers, "worker_count", lambda: 2)
    with django_caches("clock of a worker", clock=clock), override_settings(SECRET_KEY=secrets.token_hex()):
        assert caches["default"].add("key", 1)
        assert not caches["default"].cache._options.summary()["replicated"]


def test_a_listen_beyond_loopback_still_needs_a_secret() -> None:
    with pytest.raises(ValueError, match="not on loopback"):
        geolru.flask.GeolruCache.factory(None, {"SECRET_KEY": "key"}, [], {"listen": ":7400"})


@both_frameworks
def test_a_worker_without_a_secret_key_is_warned(start: Start, framework: str) -> None:
    worker = start(framework, workers=2, key="")
    assert worker.role() == "local" and WARNING in worker.log() and "set SECRET_KEY" in worker.log()


@pytest.mark.parametrize("cause", ["random keys", "a taken port"])
def test_workers_that_find_no_sibling_are_warned_of_once(
        start: Start, stack: contextlib.ExitStack, port: int, cause: str) -> None:  # noqa: F811
    site: dict[str, Any] = {"key": "random"}
    if cause == "a taken port":
        site = {"options": {"listen": f"127.0.0.1:{stack.enter_context(reserved_port())}"}}
        (probe := start("flask", **site)).ask("0")
        host, _, listen = probe.address().rpartition(":")
        probe.stop()
        stack.enter_context(socket.create_server((host, int(listen))))
    master = start("flask", *(word.replace("{port}", str(port)) for word in GUNICORN), "--workers=3", **site)
    Server(port, 3).ask_all("/")
    eventually(lambda: WARNING in master.log(), "the warning", within=20)
    assert master.log().count(WARNING) == 1 and "the same SECRET_KEY" in master.log()


def test_only_a_worker_whose_sibling_has_opened_the_cache_expects_to_find_it(
        monkeypatch: pytest.MonkeyPatch, node: Callable[..., geolru.Cache]) -> None:
    def is_warned(worker: geolru.Cache) -> bool:
        warnings: list[str] = []
        monkeypatch.setattr(geolru._unshared, "_warn_once", warnings.append)
        geolru._unshared.warn_if_alone(worker._own(), name, "advice")
        return bool(warnings)

    name, first = secrets.token_hex(), node()
    monkeypatch.setattr(geolru._unshared, "_SIBLING_SECONDS", 0)
    monkeypatch.setattr(first._own().process, "run_in_background", lambda work: work())
    with geolru.Cache(listen="127.0.0.1:0") as stray, geolru.Cache(seeds=address_of(first)) as sibling:
        assert not is_warned(first) and is_warned(stray)
        assert sibling.wait_ready(PATIENCE) and not is_warned(sibling)
