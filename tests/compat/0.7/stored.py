"""Stores a flush, and the sessions for a long stop, in snapshots below a folder, or checks them."""
import sys

import geolru


def use_flush(folder, is_writing):
    """Only the snapshot of a cluster's member has a record of the flush."""
    with geolru.Cache(snapshot_dir=f"{folder}/flush", listen="127.0.0.1:0") as cache:
        if is_writing:
            cache.set("flushed", 1)
            cache.set("other database", 2, tags=["geolru:db2"])
            cache.erase_tag("geolru:db0")
            cache.set("later", 3)
        assert cache.wait_ready(30)
        assert cache.get_many(["flushed", "other database", "later"]) == {"other database": 2, "later": 3}


def use_long_stop(folder, is_writing):
    clock = geolru.ManualClock()
    if not is_writing:
        clock.advance("1h")
    with geolru.Cache(snapshot_dir=f"{folder}/stop", clock=clock, ttl="10h", kept_keys="session:") as cache:
        if is_writing:
            cache.set_many({"session:1": "Ada", "page": "text"})
        assert cache.get("session:1") == "Ada" and ("page" in cache) == is_writing


def main():
    folder, is_writing = sys.argv[1], sys.argv[2] == "write"
    use_flush(folder, is_writing)
    use_long_stop(folder, is_writing)
