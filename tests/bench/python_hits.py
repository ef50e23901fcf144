#!/usr/bin/python3
"""tests/bench/python_hits.py: compares the CPU time of a hit in Python with that of other caches.

Measures the geolru that Python finds, which must be an optimised build, such as pip makes. Needs cachetools,
redis-py and redis-server; `tools/deps bench` installs them. The subjects take turns in random order, and each
ratio is the median of the rounds' ratios. For Redis, only the client's CPU time is counted.
"""
import argparse
import contextlib
import functools
import pathlib
import random
import statistics
import subprocess
import tempfile
import time

import cachetools
import msgpack
import redis

import geolru

BASELINE = "functools.lru_cache"
VALUES = {
    "100 bytes": bytes(100),
    "dict of six fields": {"id": 42, "name": "Ada Lovelace", "email": "ada@example.org", "active": True,
                           "score": 0.5, "roles": ["admin", "editor"]},
}


@contextlib.contextmanager
def redis_client():
    with tempfile.TemporaryDirectory() as folder:
        path = pathlib.Path(folder) / "socket"
        command = ["redis-server", "--port", "0", "--unixsocket", path, "--save", "", "--dir", folder]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as server:
            try:
                while not path.exists() and server.poll() is None:
                    time.sleep(0.01)
                yield redis.Redis(unix_socket_path=str(path))
            finally:
                server.terminate()


def subjects(keys, value, client):
    """Returns for each subject a function that reads one key."""
    def node(codec):
        return geolru.Cache(codec=codec, listen="127.0.0.1:0")

    ttl_cache, packed = cachetools.TTLCache(len(keys), ttl=3600), node("msgpack")
    packed.set_many(dict.fromkeys(keys, value))
    ttl_cache.update(dict.fromkeys(keys, value))
    found = {BASELINE: functools.lru_cache(len(keys))(lambda key: value)}
    if isinstance(value, bytes):
        raw = node("raw")
        raw.set_many(dict.fromkeys(keys, value))
        client.mset(dict.fromkeys(keys, value))
        found.update({"geolru get, raw": raw.get, "redis-py": client.get})
    else:
        client.mset(dict.fromkeys(keys, msgpack.packb(value)))
        found["redis-py, msgpack"] = lambda key: msgpack.unpackb(client.get(key))
    return {**found, "geolru get, msgpack": packed.get, "cachetools.TTLCache": ttl_cache.__getitem__,
            "geolru cached, msgpack": packed.cached(key="{key}")(lambda key: value),
            "geolru cached, copy=False": packed.cached(key="{key}", copy=False)(lambda key: value),
            "cachetools.cached": cachetools.cached(cachetools.TTLCache(len(keys), 3600))(lambda key: value)}


def nanoseconds_per_hit(read, keys):
    began, hits = time.thread_time_ns(), 0
    while (spent := time.thread_time_ns() - began) < 10_000_000:
        for key in keys:
            read(key)
        hits += len(keys)
    return spent / hits


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--rounds", type=int, default=21)
    parser.add_argument("--keys", type=int, default=1000)
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    chance = random.Random(arguments.seed)
    keys = [f"user:{number}" for number in range(arguments.keys)]
    print(f"{len(keys)} keys, {arguments.rounds} rounds, seed {arguments.seed}")
    for title, value in VALUES.items():
        with redis_client() as client:
            readers = subjects(keys, value, client)
            assert all(read(key) == value for read in readers.values() for key in keys)
            times = {name: [] for name in readers}
            for _ in range(arguments.rounds):
                chance.shuffle(keys)
                for name in chance.sample(list(readers), len(readers)):
                    times[name].append(nanoseconds_per_hit(readers[name], keys))
        print(f"\n{title:28}{'ns':>8}{'ratio':>8}")
        for name, own in sorted(times.items(), key=lambda item: statistics.median(item[1])):
            ratio = statistics.median(each / baseline for each, baseline in zip(own, times[BASELINE]))
            print(f"{name:28}{statistics.median(own):8.0f}{ratio:8.2f}")


if __name__ == "__main__":
    main()
