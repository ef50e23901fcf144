#!/usr/bin/env python3
"""Counts the loads that a loader's `as_of` costs, for several lags of its source.

    tools/build build && PYTHONPATH=build/bindings/python tests/bench/as_of_loads.py

Each row has a full node of its own, and all get the same calls at the same time: 1,000 reads and 10 erases a
second, of 1,000 keys in a Zipf distribution, beside 2,000 sets of new keys.
"""
import argparse
import contextlib
import itertools
import random
import time

import geolru

LAGS: dict[str, float | None] = {"none reported": None, "0.1 s": 0.1, "1 s": 1, "4 s": 4, "stalled": 600}
KEYS = [f"row:{number}" for number in range(1000)]
WEIGHTS = list(itertools.accumulate(1 / (rank + 1) for rank in range(len(KEYS))))
STEPS_PER_SECOND = 10


def run_step(caches: dict[str, geolru.Cache], draws: random.Random, step: int) -> None:
    reads = draws.choices(KEYS, cum_weights=WEIGHTS, k=1000 // STEPS_PER_SECOND)
    erased = draws.choices(KEYS, cum_weights=WEIGHTS, k=10 // STEPS_PER_SECOND)
    pages = {f"page:{step}:{number}": b"p" * 100 for number in range(2000 // STEPS_PER_SECOND)}
    for name, cache in caches.items():
        def load(_key: str, lag: float | None = LAGS[name]) -> geolru.Loaded:
            return geolru.Loaded(b"row", as_of=None if lag is None else time.time() - lag)

        cache.erase_many(erased)
        cache.set_many(pages)
        for key in reads:
            cache.get_or_load(key, load)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--seconds", type=int, default=60, help="to count for, after as long a warm-up (60)")
    arguments = parser.parse_args()
    print(f"seed {arguments.seed}")
    draws, steps = random.Random(arguments.seed), arguments.seconds * STEPS_PER_SECOND
    with contextlib.ExitStack() as stack:
        caches = {name: stack.enter_context(geolru.Cache(listen="127.0.0.1:0", capacity_bytes="8MiB",
                                                         codec="raw", log=lambda *_: None))
                  for name in LAGS}
        began, before = time.monotonic(), {}
        for step in range(2 * steps):
            if step == steps:
                before = {name: cache.stats().loads for name, cache in caches.items()}
            run_step(caches, draws, step)
            time.sleep(max(0, began + (step + 1) / STEPS_PER_SECOND - time.monotonic()))
        print("| lag of the source | loads for 100 reads |\n| --- | --- |")
        for name, cache in caches.items():
            print(f"| {name} | {(cache.stats().loads - before[name]) / (10 * arguments.seconds):.1f} |")


if __name__ == "__main__":
    main()
