"""Stores rows, sessions and values of dogpile.cache in snapshots below a folder, or checks them."""
import decimal
import sys

import dogpile.cache

import geolru
import geolru.dogpile

ORDER = {"number": 7, "total": decimal.Decimal("12.50")}


def use_dogpile(folder, is_writing):
    region = dogpile.cache.make_region().configure("geolru", arguments={"snapshot_dir": f"{folder}/dogpile"})

    @region.cache_on_arguments()
    def order(number):
        assert is_writing, "the order is created again"
        return ORDER

    assert order(7) == ORDER
    region.backend.cache.close()


def use_lists_of_keys(folder, is_writing):
    with geolru.Cache(snapshot_dir=f"{folder}/lists", zone="a", source_lag="10m", database_keys="row:",
                      session_keys="session:") as cache:
        kept = {"row:kept": 1, "session:kept": 2}
        if is_writing:
            cache.set_many(kept | {"session:ended": 3}, 3600)
            cache.erase_many(["session:ended", "row:brief"])
            cache.set("row:brief", 4, 3600)
        assert cache.get_many([*kept, "session:ended"]) == kept
        assert cache.ttl("row:brief") < 604 and all(cache.ttl(key) > 3000 for key in kept)


def main():
    folder, is_writing = sys.argv[1], sys.argv[2] == "write"
    use_dogpile(folder, is_writing)
    use_lists_of_keys(folder, is_writing)
