"""`usage()` finds the hot keys of recorded requests."""
import collections
import pathlib
import subprocess

import pytest

import geolru
from support import output_of, python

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


@pytest.mark.parametrize("serves", [False, True])
def test_a_key_of_the_program_s_own_is_not_masked_although_it_looks_like_a_call(node, serves):
    cache = node(serve_followers=serves)

    @cache.cached(key="stock.level({item})")
    def level(item):
        return 1

    cache.set("catalog.top(42)", "value")
    for _ in range(5000):
        cache.get("catalog.top(42)"), serves or level(7)
    expected = {"catalog.top(42)"} if serves else {"catalog.top(42)", "stock.level(7)"}
    assert {each.key for each in cache.usage().hot_keys} == expected


def test_a_member_masks_the_keys_that_another_process_has_derived(node):
    member = node(serve_followers=True)
    output_of(python("""
        import sys, geolru
        cache = geolru.Cache(follow=True, seeds=[sys.argv[1]])
        cache.wait_ready(60)

        @cache.cached
        def account(password):
            return 1

        for _ in range(300):
            account.invalidate("sesame"), account("sesame")
        """, member.members()[0].address))
    shown = str(member.usage())
    assert "account(#" in shown and "sesame" not in shown
