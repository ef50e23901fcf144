"""A reload of a server keeps the cache."""
import importlib.metadata
import json
import os
import signal
import subprocess
import sys
import urllib.error
import urllib.request

import pytest

from rig import PATIENCE, Process, eventually, reserved_port
from support import HERE, TOP, output_of, python
from test_servers import Server, stack  # noqa: F401

GUNICORN = [sys.executable, "-m", "gunicorn", "-c", "python:geolru.gunicorn", "--workers=2", "--timeout=120"]
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))
UVICORN_RELOADS = [int(part) for part in importlib.metadata.version("uvicorn").split(".")[:2]] >= [0, 30]


def start(stack, command, cwd, **variables):  # noqa: F811
    port, listen = (stack.enter_context(reserved_port()) for _ in range(2))
    command = [word.format(port=port) for word in command]
    return port, stack.enter_context(Process(command, {"GEOLRU_LISTEN": f"127.0.0.1:{listen}", **variables},
                                             cwd=cwd, forks=True))


def have_ended(pids):
    return not any(os.path.exists(f"/proc/{pid}") for pid in pids)


@pytest.mark.parametrize("flags", [[], ["--preload"]])
def test_gunicorn_keeps_the_caches_of_django_without_any_request(stack, flags):  # noqa: F811
    port, master = start(stack, [*GUNICORN, "--bind=127.0.0.1:{port}", *flags, "django_app:application"],
                         HERE)
    server = Server(port, 2)
    server.ask("/login")
    old = server.ask_all("/")
    master.send_signal(signal.SIGHUP)
    eventually(lambda: have_ended(old))
    assert {answer["sessions"] for answer in server.ask_all("/").values()} == {100}
    master.stop()


def test_a_reload_does_not_wait_for_the_graceful_timeout(stack):  # noqa: F811
    port, master = start(stack, [*GUNICORN, "--bind=127.0.0.1:{port}", "--graceful-timeout=3600",
                                 "django_app:application"], HERE)
    old = Server(port, 2).ask_all("/")
    master.send_signal(signal.SIGHUP)
    eventually(lambda: have_ended(old))
    master.stop()


@pytest.mark.parametrize("command", [
    pytest.param([*GUNICORN, "-k", "uvicorn.workers.UvicornWorker", "--bind=127.0.0.1:{port}"],
                 id="gunicorn"),
    pytest.param([sys.executable, "-m", "uvicorn", "--workers=2", "--port={port}", "--no-access-log",
                  "--timeout-worker-healthcheck=120"], id="uvicorn",
                 marks=pytest.mark.skipif(not UVICORN_RELOADS,
                                          reason="this uvicorn has no reload on SIGHUP"))])
def test_the_shop_makes_no_query_after_a_reload(stack, tmp_path, command):  # noqa: F811
    def ask(path, method="GET"):
        request = urllib.request.Request(f"http://127.0.0.1:{port}/products/{path}", method=method)
        try:
            with OPENER.open(request, timeout=PATIENCE) as reply:
                return json.load(reply), reply.headers["X-Queries"], reply.headers["X-Worker"]
        except urllib.error.URLError as error:
            assert isinstance(error.reason, ConnectionRefusedError)

    variables = {"SHOP_DATABASE": f"sqlite:///{tmp_path}/shop.db", "PYTHONDONTWRITEBYTECODE": "1"}
    subprocess.run([sys.executable, TOP / "demo/python/shop.py"], env=os.environ | variables, check=True)
    port, master = start(stack, [*command, "shop:app"], TOP / "demo/python", **variables)
    old = set()
    eventually(lambda: (answer := ask(100)) and old.add(answer[2]) or len(old) == 2)
    assert [ask(number)[1] for number in range(1, 21)] == ["1"] * 20
    master.send_signal(signal.SIGHUP)
    eventually(lambda: have_ended(old))
    answers = [ask(number) for number in range(1, 21)]
    assert [float(body["price"]) for body, _, _ in answers] == list(range(1, 21))
    assert {queries for _, queries, _ in answers} == {"0"}
    ask("7?price=2.50", "PUT")
    eventually(lambda: all(float(ask(7)[0]["price"]) == 2.5 for _ in range(10)))


def test_open_all_opens_what_is_not_closed_and_other_children_stay_idle():
    with reserved_port() as port:
        assert output_of(python("""
            import os, socket, sys, geolru
            def is_listening():
                with socket.socket() as probe:
                    return probe.connect_ex(("127.0.0.1", int(sys.argv[1]))) == 0
            cache = geolru.Cache(listen=f"127.0.0.1:{sys.argv[1]}", log=lambda *line: None)
            closed = geolru.Cache()
            if os.fork() == 0:
                closed.close()
                print(is_listening(), geolru.open_all(60), cache._replica is not None, closed._replica)
            else:
                os.wait()
        """, port)) == "False True True None"


def test_open_all_reports_a_cache_that_is_not_warm_in_time():
    assert output_of(python("""
        import socket, geolru
        with socket.create_server(("127.0.0.1", 0)) as silent:
            cache = geolru.Cache(seeds=[silent.getsockname()], connect_timeout=60, log=lambda *line: None)
            print(geolru.open_all(timeout=0.05))
    """)) == "False"


@pytest.mark.parametrize("before", ["", "import geolru"])
def test_a_sub_interpreter_is_refused_with_the_remedy(before):
    assert output_of(python(f"""
        {before}
        import _testcapi
        _testcapi.run_in_subinterp('''if True:
            try:
                import geolru
            except ImportError as error:
                print("WSGIApplicationGroup" in str(error), flush=True)
        ''')
        import geolru
        print(geolru.Cache().get_or_load("key", str))
    """)).split() == ["True", "key"]
