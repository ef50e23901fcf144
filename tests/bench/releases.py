#!/usr/bin/env python3
"""Compares the local calls of two installed releases and of LevelDB's cache, in alternating turns.

Each subject is a process that stays alive, and only one of them works at a time. A ratio is the median of the
turns' ratios, so a change in the machine's speed affects both sides.
"""
import argparse
import contextlib
import os
import pathlib
import random
import statistics
import subprocess
import tempfile

TOP = pathlib.Path(__file__).resolve().parents[2]
WARM_UP_TURNS = 5
WORKLOADS = {"Hits, Zipf": "900000 zipf 0", "Hits, uniform": "900000 uniform 0",
             "Overwrites, Zipf": "900000 zipf 2", "50 % writes, Zipf": "900000 zipf 1",
             "Reads that fill a full cache": "2000000 uniform 0"}


def flags_of(prefix):
    folder = next(prefix.rglob("geolru.pc")).parent
    flags = subprocess.check_output(["pkg-config", "--cflags", "--libs", "geolru"], text=True,
                                    env={**os.environ, "PKG_CONFIG_PATH": str(folder)})
    return [*flags.split(), f"-Wl,-rpath,{folder.parent}"]


def take_turn(process):
    print(file=process.stdin, flush=True)
    return float(process.stdout.readline())


def measure(programs, words, turns, order):
    """Returns the times of each turn, by subject."""
    with contextlib.ExitStack() as stack:
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        subjects = [(name, stack.enter_context(subprocess.Popen([program, *words], **pipes)))
                    for name, program in programs.items()]
        return [{name: take_turn(process) for name, process in order.sample(subjects, len(subjects))}
                for _ in range(WARM_UP_TURNS + turns)][WARM_UP_TURNS:]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("old", type=pathlib.Path, help="the prefix of an installed release build")
    parser.add_argument("new", type=pathlib.Path)
    parser.add_argument("--turns", type=int, default=21)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    print(f"seed {options.seed}\n| calls | ns | ÷ old | ÷ LevelDB |\n| --- | --- | --- | --- |")
    subjects = {"new": flags_of(options.new), "old": flags_of(options.old),
                "LevelDB": ["-DUSES_LEVELDB", "-lleveldb"]}
    order = random.Random(options.seed)
    with tempfile.TemporaryDirectory() as folder:
        programs = {name: f"{folder}/{name}" for name in subjects}
        for name, flags in subjects.items():
            subprocess.run(["c++", "-std=c++20", "-O2", f"-I{TOP}", TOP / "tests/bench/turns_main.cpp",
                            *flags, "-o", programs[name]], check=True)
        for name, words in WORKLOADS.items():
            turns = measure(programs, [*words.split(), str(options.seed)], options.turns, order)
            old, peer = (statistics.median(turn["new"] / turn[other] for turn in turns)
                         for other in ("old", "LevelDB"))
            time = statistics.median(turn["new"] for turn in turns)
            print(f"| {name} | {time:,.0f} | {old:.2f} | {peer:.2f} |", flush=True)


if __name__ == "__main__":
    main()
