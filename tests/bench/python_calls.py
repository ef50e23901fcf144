#!/usr/bin/python3
"""tests/bench/python_calls.py: compares the CPU time of the decorator and of `set` with that of other caches.

Measures the geolru that Python finds, which must be an optimised build, on a local cache. The function takes
an int and returns a str of 100 bytes. Needs cachetools, and includes cachebox if that is installed. The
subjects take turns in random order, and each ratio is the median of the rounds' ratios to cachetools.
"""
import argparse
import collections
import functools
import gc
import random
import statistics
import time

import cachetools

import geolru

try:
    import cachebox
except ImportError:
    cachebox = None

VALUE, TTL = "x" * 100, 3600


def function(number: int) -> str:
    return VALUE


def subjects(size):
    """Returns for each subject a cached function, and a function that sets a key or None."""
    cache = geolru.Cache(ttl=TTL)
    found = {
        "cachetools": (cachetools.cached(cachetools.TTLCache(size, TTL))(function),
                       cachetools.TTLCache(size, TTL).__setitem__),
        "geolru": (cache.cached(ttl=TTL)(function), cache.set),
        "geolru, copy=False": (geolru.Cache().cached(ttl=TTL, copy=False)(function), None),
        "functools.lru_cache": (functools.lru_cache(size)(function), None)}
    if cachebox:
        found["cachebox"] = (cachebox.cached(cachebox.TTLCache(size, TTL))(function),
                             cachebox.TTLCache(size, TTL).insert)
    return found


def nanoseconds_per_call(call, *columns):
    began = time.thread_time_ns()
    collections.deque(map(call, *columns), maxlen=0)
    return (time.thread_time_ns() - began) / len(columns[0])


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--rounds", type=int, default=31)
    parser.add_argument("--keys", type=int, default=1000)
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    gc.disable()  # As timeit does. A collection inside a call of cachebox 5.2 can also deadlock.
    if not cachebox:
        print("SKIPPED: cachebox is not installed.")
    chance, count = random.Random(arguments.seed), arguments.keys
    entries = [f"user:{number}" for number in range(count)], [VALUE] * count
    found = subjects(count * arguments.rounds)
    times = {row: collections.defaultdict(list) for row in ("miss", "hit", "set of an existing key")}
    for first in range(0, count * arguments.rounds, count):
        for name, (cached, write) in chance.sample(list(found.items()), len(found)):
            for row in ("miss", "hit"):
                times[row][name].append(nanoseconds_per_call(cached, range(first, first + count)))
            if write:
                nanoseconds_per_call(write, *entries)
                times["set of an existing key"][name].append(nanoseconds_per_call(write, *entries))
    for row, by_name in times.items():
        print(f"\n{row:28}{'ns':>8}{'ratio':>8}")
        for name, own in sorted(by_name.items()):
            ratio = statistics.median(each / peer for each, peer in zip(own, by_name["cachetools"]))
            print(f"{name:28}{statistics.median(own):8.0f}{ratio:8.2f}")


if __name__ == "__main__":
    main()
