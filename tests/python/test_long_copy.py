"""What a program does while the member that it embeds copies for longer than connect_timeout."""
import contextlib
import time
from unittest import mock

import pytest
from django.test import override_settings

import geolru
import geolru._outage
from relay import Relay
from rig import PATIENCE, eventually, reserved_port
from session_site import log_in, serve, who
from support import in_thread
from test_frameworks import caches, django_caches
from test_outages import DJANGOS, OURS
from test_servers import stack  # noqa: F401


def begin_copy(stack, monkeypatch, engine):  # noqa: F811
    """Returns the member that copies, the narrow relay to its source, and the cookies of 20 sessions."""
    monkeypatch.setattr(geolru._outage, "_WAIT_SECONDS", 0.2)
    stack.enter_context(override_settings(SESSION_ENGINE=engine, SESSION_COOKIE_AGE=3600))
    port = stack.enter_context(reserved_port())
    relay = stack.enter_context(contextlib.closing(Relay(port, bytes_per_s=50_000)))
    with django_caches("site", region="us", listen=f"127.0.0.1:{port}", advertise=relay.address):
        source = stack.enter_context(caches["default"].cache)
        cookies = [serve(log_in)[1] for _ in range(20)]
        for number in range(2_000):
            source.set(f"page:{number}", bytes(10_000))
    stack.enter_context(django_caches("site", region="eu", seeds=[relay.address], connect_timeout=2))
    copying = stack.enter_context(caches["default"].cache)
    return copying, relay, cookies


def test_a_read_that_times_out_just_before_the_copy_ends_is_no_logout(stack, monkeypatch):  # noqa: F811
    copying, relay, cookies = begin_copy(stack, monkeypatch, DJANGOS)
    replica, silences = copying._own(), []

    def end_copy(since):
        silences.append(since)
        relay.bytes_per_s = None
        eventually(lambda: not copying.health().joining, "the copy")

    monkeypatch.setattr(replica.outage, "note_silence", end_copy)
    assert {serve(who, cookie)[0] for cookie in cookies} == {"Ada"}
    assert silences


@pytest.mark.parametrize("engine", [OURS, DJANGOS])
def test_loads_run_and_nobody_is_logged_out(stack, monkeypatch, engine):  # noqa: F811
    copying, relay, cookies = begin_copy(stack, monkeypatch, engine)
    time.sleep(2.5)
    assert copying.health().joining
    assert copying.get_or_load("row", lambda key: "loaded") == "loaded"
    with pytest.raises(geolru.Unreachable):
        copying.fetch("nobody", timeout=0.05)
    seen, replica = set(), copying._own()
    monkeypatch.setattr(replica, "_begin_fetch", begin_fetch := mock.Mock(wraps=replica._begin_fetch))
    visits = in_thread(lambda: [seen.add(serve(who, cookie)[0]) for cookie in cookies])
    time.sleep(1.5)
    eventually(lambda: engine == DJANGOS or "error" in seen or visits.done(), "a visit that fails")
    relay.bytes_per_s = None
    visits.result(PATIENCE)
    timeouts_ms = [call.args[2] or 0 for call in begin_fetch.call_args_list]
    assert engine == DJANGOS or max(timeouts_ms) <= 200
    assert seen == {"Ada"} if engine == DJANGOS else "error" in seen and seen <= {"Ada", "error"}
    eventually(lambda: copying.health().ready, "the copy")
    assert {serve(who, cookie)[0] for cookie in cookies} == {"Ada"}
