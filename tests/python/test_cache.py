import dataclasses
import datetime
import gc
import json
import logging
import pickle
import re
import socket
import sys

import msgpack
import pytest

import geolru
from rig import eventually, reserved_port
from support import BUILD, TOP, in_thread, never

sys.path.append(str(TOP / "demo"))
import processes  # noqa: E402

NOON = datetime.datetime(2030, 1, 1, 12, tzinfo=datetime.timezone.utc)


@dataclasses.dataclass
class Point:
    x: int


def test_a_cache_works_like_a_mapping(cache):
    cache["é"] = 1
    assert (cache["é"], cache.get("é".encode()), "é" in cache) == (1, 1, True)
    del cache["é"]
    del cache["é"]
    assert (cache.get("é"), cache.get("é", 2), cache.get(default=3, key="é")) == (None, 2, 3)
    with pytest.raises(KeyError, match="é"):
        cache["é"]
    cache.set_many({"a": 1, "b": None, "c": 3})
    cache.erase_many(["c"])
    assert cache.get_many(iter("abc")) == cache.fetch_many(["a", "b", "c"]) == {"a": 1, "b": None}
    cache.clear()
    assert cache.fetch("a", "gone") == "gone"


@pytest.mark.parametrize("size", [0, 31, 32, 255, 256, 65535, 65536])
def test_msgpack_keeps_text_and_bytes_apart(cache, size):
    for value in ("x" * size, b"x" * size, "€" * size):
        cache["key"] = value
        assert cache["key"] == value


def test_msgpack_keeps_nested_values(cache):
    value = {1: [None, True, -2**63, 0.5, b"b", "s"], (1, (2, 3)): NOON}
    cache["key"] = value
    assert cache["key"] == value


@pytest.mark.parametrize("codec, value, way_out", [
    ("msgpack", Point(1), 'type=.*codec="pickle"'), ("msgpack", 2**64, 'codec="pickle"'),
    ("msgpack", {1}, 'codec="pickle"'), ("json", b"bytes", 'codec="pickle"'),
    ("raw", "text", "str.encode"), ("pickle", lambda: 1, "codec object")])
def test_a_value_that_cannot_be_encoded_names_the_way_out_and_changes_nothing(codec, value, way_out):
    cache = geolru.Cache(codec=codec)
    good = b"good" if codec == "raw" else "good"
    with pytest.raises(TypeError, match=way_out):
        cache.set_many({"first": good, "second": value})
    with pytest.raises(TypeError, match=way_out):
        cache.get_or_load("first", lambda key: value)
    assert "first" not in cache
    cache["first"] = good
    assert cache["first"] == good


def test_other_codecs():
    class Points:
        def encode(self, point):
            return bytes([point.x])

        def decode(self, data):
            return Point(*data)

    for codec, value in (("pickle", Point(1)), ("JSON ", {"é": [1]}), (Points(), Point(7)), ("raw", b"\0")):
        cache = geolru.Cache(codec=codec)
        cache["key"] = value
        assert cache["key"] == value


@pytest.mark.parametrize("data", [b"", b"\xc1", b"\xa2x", b"\xa1\xff", b"\xc5\x00", pickle.dumps(Point(1))])
def test_a_value_that_does_not_decode_is_a_miss_and_is_loaded_again(node, data):
    raw, cache = node(codec="raw"), node()
    assert cache.wait_applied(raw.set("key", data), 60)
    assert cache.get("key", "miss") == cache.fetch("key", "miss") == "miss" and cache.get_many(["key"]) == {}
    stats = cache.stats()
    assert (stats.hits, stats.misses, stats.decode_misses) == (0, 3, 3)
    assert "geolru_decode_misses_total 3" in cache.prometheus_text()
    assert cache.get_or_load("key", lambda key: "loaded") == "loaded"
    eventually(lambda: raw.get("key") != data)


def test_durations_are_seconds_timedeltas_or_text(clock):
    cache = geolru.Cache(ttl=datetime.timedelta(minutes=10), max_ttl="1h", clock=clock)
    ttls = {"default": None, "seconds": 1.5, "text": "2 min", "tiny": 1e-9, "huge": float("inf")}
    for key, ttl in ttls.items():
        cache.set(key, 1, ttl=ttl)
    assert [cache.ttl(key) for key in ttls] == [600, 1.5, 120, .001, 3600]
    clock.advance(1.5)
    assert cache.get_many(ttls).keys() == {"default", "text", "huge"} and clock.elapsed() == 1.5


@pytest.mark.parametrize("options, error, text", [
    ({"capacity_byte": 1}, TypeError, "did you mean capacity_bytes"),
    ({"capacity_bytes": "lots"}, ValueError, "capacity_bytes"),
    ({"capacity_bytes": -1}, ValueError, "capacity_bytes"),
    ({"ttl": 0}, ValueError, "^geolru: ttl is 0"),
    ({"ttl": float("nan")}, ValueError, "ttl is not a number"),
    ({"ttl": True}, TypeError, "seconds"),
    ({"region": ["eu"]}, TypeError, "region cannot be a list"),
    ({"listen": ":7400"}, ValueError, "GEOLRU_SECRET"),
    ({"secrets": [None]}, TypeError, "secrets holds a NoneType"),
    ({"tls": {"ca": "ca.pem"}}, ValueError, "tls.certificate"),
    ({"codec": "yaml"}, ValueError, "msgpack, raw, json, pickle"),
    ({"loader": 1}, TypeError, "loader must be a function")])
def test_the_constructor_refuses_bad_options(options, error, text):
    with pytest.raises(error, match=text):
        geolru.Cache(**options)


def test_bad_arguments_are_refused(cache):
    for call, error, text in [
            (lambda: cache.get(42), TypeError, "str or bytes, not int"),
            (lambda: cache.get(), TypeError, "takes the arguments"),
            (lambda: cache.get("a", key="b"), TypeError, "takes the arguments"),
            (lambda: cache.get_many("key"), TypeError, "into a list"),
            (lambda: cache.set("k" * 40_000, 1), ValueError, "key has 40000 bytes"),
            (lambda: cache.set("k", bytes(9 << 20)), ValueError, "value has"),
            (lambda: cache.set("k", 1, ttl=-1), ValueError, "ttl"),
            (lambda: cache.wait("forged"), ValueError, "not a token"),
            (lambda: cache.watch(cache.afetch), TypeError, "call_soon_threadsafe"),
            (lambda: pickle.dumps(cache), TypeError, "global of a module")]:
        with pytest.raises(error, match=text):
            call()


def test_the_environment_replaces_arguments(monkeypatch):
    monkeypatch.setenv("GEOLRU_CAPACITY_BYTES", " 2 MiB\n")
    cache = geolru.Cache.from_env(capacity_bytes=1e6, region="here")
    assert (cache.stats().capacity_bytes, cache.members()[0].region) == (2 << 20, "here")
    assert geolru.Cache(capacity_bytes=1e6).stats()["capacity_bytes"] == 1_000_000


def test_two_regions_replicate_and_report(node):
    secrets = ["a secret, with a comma"]
    eu, us = node(region="eu", name="first", secrets=secrets), node(region="us", secrets=secrets)
    token = eu.set("key", {"a": 1})
    assert eu.wait(token, regions=1, timeout=60) and us.wait_applied(token, timeout=60)
    assert not eu.wait(token, regions=2, timeout=0.12)
    assert us["key"] == us.get_or_load("key", never) == {"a": 1}
    why = us.why("key")
    assert (why.state, why.writer, why.region) == ("served", "first", "eu") and str(why).startswith("served")
    eventually(lambda: sorted((member.region, member.self, member.state) for member in us.members()) == [
        ("eu", False, "alive"), ("us", True, "alive")])
    assert eventually(us.staleness)[0].region == "eu"
    health = us.health()
    assert health.ready and json.loads(json.dumps(health)) == health and us.stats().tls_handshakes > 0
    assert "geolru_hits_total 2" in us.prometheus_text()


def test_reports_have_every_field_and_name_of_the_headers(cache):
    sys.path.append(str(TOP / "tests/docs"))
    import subjects
    include = TOP / "lib/include/geolru"
    headers = "".join((include / f"{name}.hpp").read_text() for name in "stats health why watch".split())
    assert set(subjects.fields_of(headers, "Stats : Counters")) <= set(cache.stats())
    assert set(subjects.fields_of(headers, "Member")) == set(cache.members()[0])
    assert set(subjects.fields_of(headers, "Health")) == set(cache.health())
    for enum, names in (("MemberState", "_MEMBER_STATES"), ("State : std::uint8_t", "_WHY_STATES"),
                        ("Came : std::uint8_t", "_WHY_CAME"), ("Kind : std::uint8_t", "_EVENT_KINDS")):
        assert tuple(subjects.enumerators_of(headers, enum)) == getattr(geolru._records, names)


def test_the_log_goes_to_logging(caplog):
    with reserved_port() as port, geolru.Cache(seeds=[("127.0.0.1", port)]) as cache:
        eventually(lambda: any((name, level) == ("geolru", logging.WARNING) and f":{port} cannot be" in text
                               for name, level, text in caplog.record_tuples))
        eventually(lambda: "seed_unreachable" in [problem.code for problem in cache.health().problems])


def test_the_node_opens_at_the_first_call_and_closes_with_the_object():
    with reserved_port() as port:
        def is_listening():
            with socket.socket() as probe:
                return probe.connect_ex(("127.0.0.1", port)) == 0

        cache = geolru.Cache(listen=f"127.0.0.1:{port}")
        assert not is_listening()
        cache.get_or_load("key", str)
        assert is_listening()
        with pytest.raises(OSError, match="in use"):
            geolru.Cache(listen=f"127.0.0.1:{port}", share_port=False).wait_ready()
        del cache
        gc.collect()
        assert not is_listening()

        closed = geolru.Cache(listen=f"127.0.0.1:{port}")
        closed.close()
        closed["key"] = 1
        assert closed["key"] == 1 and not is_listening()


def test_a_bare_capacity_is_refused_with_the_name_of_its_option():
    with pytest.raises(TypeError, match="capacity_entries="):
        geolru.Cache(100)


def test_a_python_node_and_a_cpp_node_read_each_others_values(tmp_path):
    cpp = processes.Node(BUILD / "demo/geolru-node", "cpp", "us", tmp_path / "log", ready_within=60)
    try:
        with geolru.Cache(codec="raw", region="eu", seeds=cpp.address) as cache:
            cpp.ask("set from-cpp grüß")
            assert eventually(lambda: cache.get("from-cpp")) == "grüß".encode()
            assert cache.wait(cache.set("from-python", b"hello"), regions=1, timeout=60)
            assert cpp.ask("get from-python")["value"] == "hello"
    finally:
        cpp.kill()


def test_default_values_are_plain_msgpack(node):
    raw, cache = node(codec="raw"), node()
    assert raw.wait_applied(cache.set("key", {"id": 1}), 60)
    assert raw["key"] == msgpack.packb({"id": 1})


def test_numbers_may_be_text_or_computed(clock):
    cache = geolru.Cache(clock=clock, ttl=" 600\n", capacity_bytes=0.1 * 2**30)
    cache.set("default", 1)
    cache.set("own", 1, ttl="1.5")
    assert (cache.ttl("default"), cache.ttl("own"), cache.stats().capacity_bytes) == (600, 1.5, 107_374_182)


def test_addresses_may_be_lists_as_from_json():
    with reserved_port() as port, geolru.Cache(listen=["127.0.0.1", str(port)]) as first:
        token = first.set("key", 1)
        with geolru.Cache(seeds=[["127.0.0.1", port]]) as second:
            assert second.wait_applied(token, 60) and second["key"] == 1


@pytest.mark.parametrize("listen, shown", [
    (7400, ":7400"), (" 7400", ":7400"), ((None, 7400), ":7400"), (("::", 7400, 0, 0), "[::]:7400"),
    (("127.0.0.1", "http"), "127.0.0.1:http")])
def test_the_forms_of_an_address(listen, shown):
    with pytest.raises(ValueError, match=re.escape(f'listen holds "{shown}"')):  # No secret, or a bad port.
        geolru.Cache(listen=listen)


@pytest.mark.parametrize("eviction, kept", [("s3fifo", 10), ("lru", 0)])
def test_s3fifo_keeps_hot_keys_through_a_scan(eviction, kept):
    cache = geolru.Cache(eviction=eviction, capacity_entries=100)
    hot = [f"hot:{i}" for i in range(10)]
    for key in hot * 4:
        cache.get_or_load(key, str)
    for i in range(1000):
        cache.get_or_load(f"scan:{i}", str)
    assert sum(key in cache for key in hot) == kept and cache.stats().entries == 100


def test_a_wait_goes_on_until_its_region_appears(node):
    eu = node(region="eu")
    waits = [in_thread(eu.wait, eu.set("key", number), 1, None) for number in range(20)]
    for number in range(300):  # The engine stays awake, and so ends each slice of a wait as early as it may.
        eu.wait(eu.set("other", number), 1, 0.001)
    node(region="us")
    assert all(wait.result(60) for wait in waits)
