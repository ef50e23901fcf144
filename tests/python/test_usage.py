"""`usage()` finds the hot keys of recorded requests."""
import collections
import pathlib
import subprocess

import pytest

import geolru

TRACES = pathlib.Path(__file__).resolve().parents[2] / "demo/data"


@pytest.mark.parametrize("name", ["cache2k-web12", "dns-wrccdc"])
def test_nine_of_the_ten_hottest_keys_are_found(name):
    lines = subprocess.check_output(["zstd", "-dc", TRACES / f"{name}.txt.zst"], text=True).splitlines()
    keys = [line.split()[0] for line in lines]
    with geolru.Cache(codec="raw") as cache:
        for key in keys:
            if cache.get(key) is None:
                cache.set(key, b"v")
        found = {each.key for each in cache.usage().hot_keys}
    assert len(found) == 20
    assert sum(key in found for key, _ in collections.Counter(keys).most_common(10)) >= 9


def test_a_key_that_is_no_text_comes_as_bytes():
    with geolru.Cache() as cache:
        assert cache.usage() == {"kinds": [], "hot_keys": [], "prefixes": []}
        for _ in range(1000):
            assert cache.get(b"row:\xff") is None
        usage = cache.usage()
    assert (usage.hot_keys[0].key, usage.kinds[0].name, usage.kinds[0].hit_ratio) == (b"row:\xff", "row", 0)
