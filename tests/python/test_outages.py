"""What sessions, locks and batches on followers do while members stall, die or are slow to reach."""
import asyncio
import importlib
import itertools
import pickle
import sys
import threading
import time

import pytest
from django.test import override_settings

import geolru
import geolru._outage
import geolru.flask
from rig import PATIENCE, Process, eventually, reserved_port
from session_site import log_in, log_out, serve, who
from support import HERE, in_thread
from test_frameworks import address_of, caches, django_caches
from test_reloads import GUNICORN
from test_servers import Server, stack  # noqa: F401

OURS, DJANGOS = "geolru.django_sessions", "django.contrib.sessions.backends.cache"


def start_member(stack, address, **variables):  # noqa: F811
    return stack.enter_context(Process([sys.executable, "-m", "geolru"],
                                       {"GEOLRU_LISTEN": address, **variables}))


@pytest.fixture
def address(stack):  # noqa: F811
    return f"127.0.0.1:{stack.enter_context(reserved_port())}"


@pytest.fixture
def back(stack, address, request):  # noqa: F811
    """Django's back end on a follower of `address`."""
    stack.enter_context(override_settings(SESSION_ENGINE=OURS, SESSION_COOKIE_AGE=3600))
    stack.enter_context(django_caches(request.node.name, follow=True, listen=address))
    stack.enter_context(caches["default"].cache)
    return caches["default"]


def test_a_fetch_with_a_timeout_raises_only_while_nobody_answers(stack, address):  # noqa: F811
    cache = stack.enter_context(geolru.Cache(follow=True, listen=address))
    for fetch in (cache.fetch, lambda *given, **named: asyncio.run(cache.afetch(*given, **named))):
        assert fetch("key", "default") == "default"
        with pytest.raises(geolru.Unreachable, match="may exist") as raised:
            fetch("key", timeout=0.05)
    assert str(pickle.loads(pickle.dumps(raised.value))) == str(raised.value)
    waiting = in_thread(cache.fetch, "key", "default", timeout=PATIENCE)
    start_member(stack, address)
    assert waiting.result(PATIENCE) == "default"


def test_without_a_member_locks_stay_closed_and_only_sessions_raise(back, address, monkeypatch):
    monkeypatch.setattr(geolru._outage, "_WAIT_SECONDS", 0.2)
    assert not back.add("lock", 1) and not asyncio.run(back.aadd("lock", 1))
    assert not back.touch("key") and not back.replace("key", 1) and not back.delete("key")
    assert back.set_many({"key": 1}) == [] and back.get("key") is None and back.get_or_set("key", 5) == 5
    with pytest.raises(ValueError, match="not found"):
        back.incr("key")
    flask = geolru.flask.GeolruCache(follow=True, listen=address)
    with flask.cache:
        assert not flask.add("lock", 1) and flask.inc("key") is None
    for view in (who, log_in, log_out, lambda session: session.flush()):
        assert serve(view, "c" * 32) == ("error", "c" * 32)
    assert back.cache._own().outage.timeout() is None
    with pytest.raises(geolru.Unreachable):
        importlib.import_module(DJANGOS).SessionStore().create()
    session = importlib.import_module(OURS).SessionStore("c" * 32)
    for name in ("aload", "adelete"):
        with pytest.raises(geolru.Unreachable):
            asyncio.run(getattr(session, name)())


@pytest.mark.parametrize("engine", [OURS, DJANGOS])
def test_a_request_waits_for_a_stalled_member(stack, back, address, engine, monkeypatch):  # noqa: F811
    monkeypatch.setattr(geolru._outage, "_WAIT_SECONDS", PATIENCE)
    member = start_member(stack, address)
    assert back.cache.wait_ready(PATIENCE)
    stack.enter_context(override_settings(SESSION_ENGINE=engine))
    _, cookie = serve(log_in)
    with member.frozen():
        assert back.get("other") is None and not back.cache.health().ready
        request = in_thread(serve, who, cookie)
        asked = back.cache.stats().fetches
        eventually(lambda: request.done() or back.cache.stats().fetches > asked + 3)
    assert request.result(PATIENCE) == ("Ada", cookie)


def test_a_logout_that_fails_or_misses_still_counts(stack, back, address, monkeypatch):  # noqa: F811
    monkeypatch.setattr(geolru._outage, "_WAIT_SECONDS", 0.2)
    member = start_member(stack, address)
    assert back.cache.wait_ready(PATIENCE)
    _, cookie = serve(log_in)
    with member.frozen():
        assert serve(lambda session: session.flush(), cookie) == ("error", cookie)
    assert back.cache.wait_ready(PATIENCE)
    assert back.cache._own().outage.timeout() == 200
    eventually(lambda: serve(who, cookie)[0] == "None")

    def miss_before_arrival(session):
        key = session.cache_key
        assert who(session) is None
        back.set(key, {"user": "Ada"})
        session.flush()

    serve(miss_before_arrival, cookie)
    eventually(lambda: serve(who, cookie)[0] == "None")


def test_a_follower_stores_a_large_session(stack, back, address):  # noqa: F811
    start_member(stack, address)
    assert back.cache.wait_ready(PATIENCE)
    _, cookie = serve(lambda session: session.update({"upload": bytes(1 << 20)}))
    assert serve(lambda session: len(session["upload"]), cookie)[0] == str(1 << 20)


@pytest.mark.parametrize("is_async", [False, True])
def test_a_batch_of_a_back_end_goes_out_in_parts(node, is_async):
    class Counting:
        def __getattr__(self, name):
            return getattr(real, name)

        def begin_write(self, *arguments):
            begun[:] = [each for each in begun if not each.has_ended()]
            most.append(len(begun))
            begun.append(real.begin_write(*arguments))
            return begun[-1]

    def call(name, argument):
        most.clear()
        result = getattr(back, "a" * is_async + name)(argument)
        return asyncio.run(result) if is_async else result

    member, begun, most = node(serve_followers=True, codec="pickle", capacity_bytes="256MiB"), [], []
    with django_caches(f"parts {is_async}", follow=True, seeds=address_of(member)), caches["default"].cache:
        back = caches["default"]
        assert back.cache.wait_ready(PATIENCE)
        real, back.cache._own().node = back.cache._node(), Counting()
        assert call("set_many", dict.fromkeys(range(300), bytes(100_000))) == []
        assert max(most) <= 11 and len(list(member)) == 300
        call("delete_many", range(3000))
        assert max(most) < 1024 and not list(member)


def test_a_long_list_of_keys_is_fetched_whole(node):
    member, entries = node(serve_followers=True), {str(number): number for number in range(5000)}
    member.set_many(entries)
    for is_async in (False, True):
        with geolru.Cache(follow=True, seeds=address_of(member)) as cache:
            assert cache.wait_ready(PATIENCE)
            keys = ["absent", *entries]
            assert (asyncio.run(cache.afetch_many(keys)) if is_async else cache.fetch_many(keys)) == entries


def test_a_new_worker_waits_for_a_missing_member_only_for_connect_timeout(stack, address):  # noqa: F811
    port = stack.enter_context(reserved_port())
    variables = {"GEOLRU_FOLLOW": "true", "GEOLRU_SEEDS": address, "GEOLRU_CONNECT_TIMEOUT": "200ms"}
    source = """if True:
        import geolru._workers, gunicorn.app.wsgiapp
        geolru._workers.WARMING_SECONDS_MAX = 3600
        gunicorn.app.wsgiapp.run()"""
    command = [sys.executable, "-c", source, *GUNICORN[3:], f"-b127.0.0.1:{port}", "django_app:application"]
    stack.enter_context(Process(command, variables, forks=True, cwd=HERE))
    assert Server(port, 2).ask("/")["sessions"] == 0


class Users:
    """Log in, browse, log out and race for locks, until `is_over` is set."""

    def __init__(self, server):
        self.server, self.is_over, self.numbers = server, threading.Event(), itertools.count()
        self.rounds, self.logged_in, self.logged_out, self.holders = 0, [], [], []

    def ask(self, action, name=""):
        return self.server.ask(f"/{action}/{name}")

    def visit(self):
        cookies = []
        while not self.is_over.wait(0.01):
            if (answer := self.ask("log_in"))["result"] != "error":
                cookies.append(answer["cookie"])
            for action, cookie in zip(("who", "browse", "who"), cookies[::max(len(cookies) // 3, 1)]):
                answer = self.ask(action, cookie)
                assert answer["result"] in ("Ada", "error") and answer["cookie"] == cookie
            if len(cookies) > 10 and self.ask("log_out", cookie := cookies.pop(0))["result"] != "error":
                self.logged_out.append(cookie)
            self.rounds += 1
        self.logged_in += cookies

    def read(self):
        """Never writes, and so is reading when a fault begins."""
        for cookie in itertools.cycle([self.ask("log_in")["cookie"] for _ in range(20)]):
            if self.is_over.wait(0.01):
                return
            assert not cookie or self.ask("who", cookie)["result"] in ("Ada", "error")

    def race(self):
        while not self.is_over.wait(0.01):
            name = f"lock{next(self.numbers)}"
            rivals = [in_thread(self.ask, "lock", name) for _ in range(2)]
            self.holders.append(sum(rival.result(PATIENCE)["result"] for rival in rivals))


def test_a_site_keeps_its_users_while_each_member_stalls_dies_and_restarts(stack):  # noqa: F811
    def start(address):
        member = start_member(stack, address, GEOLRU_COPIES="2", GEOLRU_NAME=address,
                              GEOLRU_SEEDS=",".join(addresses))
        with geolru.Cache(follow=True, listen=address, log=lambda *line: None) as probe:
            eventually(lambda: probe.health().member == address, "the member")
        return member

    def go_on():
        enough = users.rounds + 10
        eventually(lambda: users.rounds >= enough or any(each.done() for each in running), "further visits")

    addresses = [f"127.0.0.1:{stack.enter_context(reserved_port())}" for _ in range(3)]
    port = stack.enter_context(reserved_port())
    members = {address: start(address) for address in addresses}
    stack.enter_context(Process(
        [*GUNICORN, "--workers=3", "--threads=6", f"--bind=127.0.0.1:{port}", "session_site:application"],
        {"GEOLRU_FOLLOW": "true", "GEOLRU_SEEDS": ",".join(addresses), "GEOLRU_CAPACITY_ENTRIES": "5"},
        forks=True, cwd=HERE))
    users = Users(Server(port, 3))
    stack.callback(users.is_over.set)
    running = [in_thread(user) for user in (users.visit, users.visit, users.read, users.read, users.race)]
    for address, stall in zip(addresses, (1.5, 2.5, 4.5)):
        go_on()
        with members[address].frozen():
            time.sleep(stall)
        go_on()
        members[address].kill()
        go_on()
        members[address] = start(address)
    go_on()
    users.is_over.set()
    for each in running:
        each.result(PATIENCE)
    assert users.logged_out and max(users.holders) == 1
    assert {users.ask("who", cookie)["result"] for cookie in users.logged_in} == {"Ada"}
    assert {users.ask("who", cookie)["result"] for cookie in users.logged_out} == {"None"}
