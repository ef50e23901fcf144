"""A worker's URL, in Cache and in the back ends."""
import pathlib
import re
import signal
import sys

import pytest

import geolru
from geolru import _member
from rig import PATIENCE, Process, eventually, reserved_port, run
from support import output_of, python


@pytest.fixture
def members():
    with (geolru.Cache(cluster="one", listen="127.0.0.1:0", serve_followers=True, name="one") as one,
          geolru.Cache(cluster="two", listen="127.0.0.1:0", serve_followers=True, name="two") as two):
        yield one, two


def url_of(member):
    return "geolru://{0.address}/{0.name}".format(member.members()[0])


def member_of(cache):
    with cache:
        assert cache.wait_ready(PATIENCE)
        return cache.health().member


def test_arguments_beat_the_url_which_beats_the_variables(members, monkeypatch):
    one, two = map(url_of, members)
    monkeypatch.setenv("GEOLRU_URL", one)
    assert member_of(geolru.Cache.from_env(cluster="other")) == "one"
    monkeypatch.setenv("GEOLRU_LISTEN", members[0].members()[0].address)
    monkeypatch.setenv("GEOLRU_CLUSTER", "one")
    assert member_of(geolru.Cache.from_url(two)) == "two"
    assert member_of(geolru.Cache.from_url(two + "x", cluster="two")) == "two"


@pytest.mark.parametrize("query, variable, argument, from_url, from_env", [
    ("", "", None, True, True), ("", "", False, False, False), ("", "no", None, False, False),
    ("?confirm_writes=yes", "no", None, True, False), ("?confirm_writes=yes", "", False, False, True)])
def test_every_source_beats_what_a_url_implies(monkeypatch, query, variable, argument, from_url, from_env):
    url = "geolru://localhost" + query
    monkeypatch.setenv("GEOLRU_CONFIRM_WRITES", variable)
    cache = geolru.Cache.from_url(url, confirm_writes=argument)
    assert cache._options.summary()["confirm_writes"] == from_url
    monkeypatch.setenv("GEOLRU_URL", url)
    assert geolru.Cache.from_env(confirm_writes=argument)._options.summary()["confirm_writes"] == from_env


def test_the_stronger_source_chooses_between_a_secret_and_its_file(monkeypatch):
    url, secret = "geolru://far?secret_file=/missing", "s" * 32
    assert geolru.Cache.from_url(url, secrets=secret)._options.summary()["has_secrets"]
    monkeypatch.setenv("GEOLRU_SECRET", secret)
    assert not geolru.Cache.from_url(url)._options.summary()["has_secrets"]
    monkeypatch.setenv("GEOLRU_URL", url)
    assert geolru.Cache.from_env()._options.summary()["has_secrets"]


def test_two_aliases_reach_two_clusters_and_a_fragment_names_what_clear_removes(members):
    pytest.importorskip("django")
    one, two = map(url_of, members)
    assert output_of(python("""
        import sys
        from django.conf import settings
        settings.configure(CACHES={name: {"BACKEND": "geolru.django.GeolruCache", "LOCATION": url}
                                   for name, url in zip(("default", "other", "sessions"), sys.argv[1:])})
        from django.core.cache import caches
        for name in settings.CACHES:
            assert caches[name].cache.wait_ready(60)
            caches[name].set("key", name)
        print(*(caches[name].get("key") for name in settings.CACHES))
        caches["default"].clear()
        print(*(caches[name].get("key") for name in settings.CACHES))
        """, one, two, one + "#sessions"), {"GEOLRU_CLUSTER": "one"}).split() == [
            "default", "other", "sessions", "None", "other", "sessions"]


@pytest.mark.parametrize("spelling", ["'geolru{}#a%20b'", "GeoLRU{}#a%20b", '\ufeff" geolru{}#a b"\r'])
def test_django_takes_every_spelling_of_a_url(members, spelling):
    django = pytest.importorskip("geolru.django")
    backend = django.GeolruCache(spelling.format(url_of(members[0]).removeprefix("geolru")), {})
    assert member_of(backend.cache) == "one" and backend._location == "a b"


def test_django_refuses_a_url_with_a_stray_quote():
    django = pytest.importorskip("geolru.django")
    with pytest.raises(django.ImproperlyConfigured, match="must begin with geolru://"):
        django.GeolruCache('"geolru://localhost', {})


@pytest.mark.parametrize("location", [
    "redis://:hunter2/x@localhost", "redis://localhost?password=hunter2", "localhost:6379,password=hunter2"])
def test_django_does_not_repeat_the_location_of_redis(location, caplog):
    pytest.importorskip("geolru.django").GeolruCache(location, {})
    assert "looks like an address" in caplog.text and "hunter2" not in caplog.text


@pytest.mark.parametrize("variable", ["geolru://localhost/one?region=far", "redis://localhost"])
def test_a_url_is_independent_of_the_variable_for_another_cluster(members, monkeypatch, variable):
    monkeypatch.setenv("GEOLRU_URL", variable)
    assert member_of(geolru.Cache.from_url(url_of(members[1]))) == "two"


def test_a_url_of_another_scheme_starts_no_member_for_gunicorn(monkeypatch):
    monkeypatch.setenv("GEOLRU_URL", "redis://localhost")
    monkeypatch.setenv("GEOLRU_LISTEN", "127.0.0.1:1")
    assert not _member.is_wanted()
    monkeypatch.setenv("GEOLRU_FOLLOW", "true")
    assert _member.is_wanted()


def test_flask_and_dogpile_take_a_url(members):
    flask, caching = pytest.importorskip("flask"), pytest.importorskip("flask_caching")
    dogpile = pytest.importorskip("geolru.dogpile")
    app = flask.Flask(__name__)
    config = {"CACHE_TYPE": "geolru.flask.GeolruCache", "CACHE_GEOLRU_URL": url_of(members[0])}
    with app.app_context():
        assert member_of(caching.Cache(app, config=config).cache.cache) == "one"
    assert member_of(dogpile.GeolruBackend({"url": url_of(members[1])}).cache) == "two"


def test_a_bad_url_is_refused_where_it_is_given():
    with pytest.raises(ValueError, match="must begin with geolru://"):
        geolru.Cache.from_url(None)
    program = python("import geolru; geolru.Cache.from_env()")
    assert "GEOLRU_URL" in run(program, {"GEOLRU_URL": "redis://a"})[2]


@pytest.mark.parametrize("is_replaced", [True, False])
def test_a_lasting_member_leaves_a_snapshot_unless_it_is_replaced(tmp_path, is_replaced):
    with reserved_port() as port:
        variables = {"GEOLRU_LISTEN": f"127.0.0.1:{port}", "GEOLRU_SNAPSHOT_DIR": str(tmp_path),
                     "GEOLRU_URL": "geolru://ignored/cluster"}
        with Process([sys.executable, "-m", "geolru"], variables, tmp_path / "old") as old:
            eventually(lambda: "started" in old.log())
            with Process([sys.executable, "-m", "geolru"], variables, tmp_path / "new") as new:
                origin = re.search(r"\b[0-9a-f]{16}\b", old.log())[0]
                eventually(lambda: f"heir-of-{origin}" in pathlib.Path("/proc/net/unix").read_text())
                if not is_replaced:
                    new.send_signal(signal.SIGTERM)
                old.stop()
                assert (tmp_path / "0/snapshot").exists() != is_replaced
