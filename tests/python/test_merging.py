"""Increments of two regions add up, in the spelling of each codec."""
import pytest

import geolru


@pytest.mark.parametrize("codec", ["msgpack", "pickle", "json"])
def test_increments_of_a_partition_add_up_and_a_maximum_does_not(codec):
    amounts = {"small": 1, "negative": -200, "large": 2**40}
    with geolru.TestCluster(["eu", "us"], codec=codec) as cluster:
        eu, us = cluster["eu"], cluster["us"]
        eu.set_many({f"old:{name}": 48 for name in [*amounts, "highest"]})
        cluster.settle()
        cluster.cut("eu")
        for cache in eu, us:
            assert cache.add("added", 0)
            cache.increment("added")
            cache.modify("old:highest", lambda old: max(old, 50))
            for name, amount in amounts.items():
                cache.increment(f"old:{name}", amount)
                cache.increment(f"new:{name}", amount)
        cluster.heal()
        cluster.settle()
        for cache in eu, us:
            assert (cache.get("added"), cache.get("old:highest")) == (2, 50)
            for name, amount in amounts.items():
                assert (cache.get(f"old:{name}"), cache.get(f"new:{name}")) == (48 + 2 * amount, 2 * amount)
