"""Workers that follow another region, on real processes."""
import asyncio

import pytest
from django.test import override_settings

import geolru
import geolru._outage
from rig import PATIENCE, eventually, reserved_port
from session_site import browse, log_in, log_out, serve, who
from test_frameworks import caches, django_caches
from test_outages import DJANGOS, OURS, start_member
from test_servers import stack  # noqa: F401


@pytest.fixture
def seeds(stack):  # noqa: F811
    return {region: f"127.0.0.1:{stack.enter_context(reserved_port())}" for region in ("us", "eu")}


@pytest.fixture
def start(stack, seeds):  # noqa: F811
    return lambda region: start_member(stack, seeds[region], GEOLRU_REGION=region, GEOLRU_NAME=region,
                                       GEOLRU_SEEDS=seeds["us"])


@pytest.fixture
def worker(stack, seeds):  # noqa: F811
    def opened(region):
        url = f"geolru://{seeds['us']}/default?region={region}&fallback_regions=eu,us"
        cache = stack.enter_context(geolru.Cache.from_url(url))
        assert cache.wait_ready(PATIENCE)
        return cache
    return opened


@pytest.mark.parametrize("engine", [OURS, DJANGOS])
def test_sessions_survive_the_loss_of_their_region(stack, seeds, start, engine):  # noqa: F811
    start("us")
    home = start("eu")
    stack.enter_context(override_settings(SESSION_ENGINE=engine, SESSION_COOKIE_AGE=3600))
    stack.enter_context(django_caches("guest", follow=True, region="eu", seeds=list(seeds.values()),
                                      fallback_regions=["us"]))
    cache = stack.enter_context(caches["default"].cache)
    eventually(lambda: cache.health().member == "eu", "the member at home")
    staying, leaving = serve(log_in)[1], serve(log_in)[1]
    eventually(lambda: cache.wait(cache.set("probe", 1), regions=1, timeout=1), "the replication")
    home.kill()
    eventually(lambda: cache.health().member == "us", "the move")
    assert "fallback_region" in [problem.code for problem in cache.health().problems]
    assert serve(browse, staying)[0] == "Ada"
    serve(log_out, leaving)
    cookies = [staying, leaving, serve(log_in)[1]]
    assert [serve(who, cookie)[0] for cookie in cookies] == ["Ada", "None", "Ada"]
    start("eu")
    eventually(lambda: cache.health().member == "eu", "the return")
    assert [serve(who, cookie)[0] for cookie in cookies] == ["Ada", "None", "Ada"]


def test_an_empty_home_logs_nobody_out_without_the_host(stack, seeds, start, monkeypatch):  # noqa: F811
    host = start("us")
    stack.enter_context(override_settings(SESSION_ENGINE=OURS, SESSION_COOKIE_AGE=3600))
    stack.enter_context(django_caches("stranded", follow=True, region="eu", seeds=list(seeds.values()),
                                      fallback_regions=["us"]))
    cache = stack.enter_context(caches["default"].cache)
    eventually(lambda: cache.health().member == "us", "the move")
    old = serve(log_in)[1]
    with host.frozen():
        start("eu")
        eventually(lambda: cache.health().member == "eu" and cache.wait_ready(0), "the return")
        fetches = cache.stats().fetches
        with pytest.raises(geolru.Unreachable):
            cache.fetch("unknown", timeout=2)
        assert cache.stats().fetches == fetches + 1
        assert serve(who, old) == ("error", old)
        with monkeypatch.context() as long_outage:
            long_outage.setattr(geolru._outage, "_WAIT_SECONDS", 0)
            assert serve(who, old) == ("error", old)
        assert serve(who, serve(log_in)[1])[0] == "Ada"
    eventually(lambda: serve(who, old)[0] == "Ada", "the copy")


@pytest.mark.parametrize("is_async", [False, True])
def test_a_checked_fetch_passes_over_the_copy_of_a_plain_read(start, worker, is_async):
    host, guest = start("us"), worker("edge")
    guest.set("session", "Ada")
    assert guest.get("session") == "Ada"
    with host.frozen(), pytest.raises(geolru.Unreachable):
        if is_async:
            asyncio.run(guest.afetch("session", timeout=0.05))
        else:
            guest.fetch("session", timeout=0.05)


def test_the_host_sees_the_counts_of_a_site_without_members(start, worker):
    start("us")
    guest, local = worker("edge"), worker("us")
    assert [each.count("visits", 1, 86_400, timeout=PATIENCE) for each in (guest, local, guest)] == [1, 2, 3]


def test_a_load_that_does_not_wait_stores_nothing_and_fetches_the_hosts_value(start, worker):
    start("us")
    guest, local = worker("edge"), worker("us")
    local.set("shared", "theirs")
    for key in ("own", "shared"):
        assert guest.get_or_load(key, lambda _: "ours", reach="region") == "ours"
    eventually(lambda: guest.get_or_load("shared", lambda _: "ours", reach="region") == "theirs", "the copy")
    assert local.get("own") is None
