#!/usr/bin/env python3
"""Measures a node's CPU time for a received message after many workers have written and ended.

    tools/build build python server/geolru-server && tests/bench/ended_workers.py build

Two regions of two full servers run side by side, and have forgotten stubs. Workers have come and gone in only
one of them. A client writes to one server of each region in turn, and the other server is measured.
"""
import argparse
import concurrent.futures
import contextlib
import logging
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request

from server import Subject, reserved_port, running


def write(server: Subject, requests: int, pipeline: int) -> None:
    subprocess.run(["redis-benchmark", "-h", "127.0.0.1", "-p", str(server.port), "-q", "-t", "SET", "-c",
                    "1", "-r", "100000000", "-d", "100", "-P", str(pipeline), "-n", str(requests)],
                   check=True, stdout=subprocess.DEVNULL)


def counter(http: int, name: str) -> float:
    with urllib.request.urlopen(f"http://127.0.0.1:{http}/metrics") as page:
        return sum(map(float, re.findall(rf"(?m)^geolru_{name}_total\S* (\S+)$", page.read().decode())))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("build", type=pathlib.Path)
    parser.add_argument("--workers", type=int, default=3000)
    parser.add_argument("--rounds", type=int, default=9)
    parser.add_argument("--rest", type=int, default=310,
                        help="seconds before the measurement; a worker's membership record lasts 300")
    arguments = parser.parse_args()
    build = arguments.build.resolve()
    sys.path.insert(0, str(build / "bindings/python"))
    import geolru
    logging.disable(logging.CRITICAL)

    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        def start(*flags: str) -> Subject:
            return stack.enter_context(running(str(build / "server/geolru-server"), folder, "--capacity",
                                               "8MiB", "--log-level", "error", *flags))

        regions = []
        for _ in range(2):
            link, http = (stack.enter_context(reserved_port()) for _ in range(2))
            seed = f"127.0.0.1:{link}"
            regions.append((start("--listen", seed), http,
                            start("--listen", "127.0.0.1:0", "--seed", seed, "--http", f"127.0.0.1:{http}")))

        def work(number: int) -> None:
            with geolru.Cache(name=f"worker-{number}", seeds=[seed], capacity_bytes="1MiB") as cache:
                cache.set(f"worker:{number}", number)

        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(work, range(arguments.workers)))
        for writer, _, _ in regions:
            write(writer, 300_000, 100)
        time.sleep(arguments.rest)
        times: list[list[float]] = [[], []]
        for _ in range(arguments.rounds):
            for (writer, http, measured), results in zip(regions, times):
                messages, seconds = counter(http, "frames_in"), measured.cpu_seconds()
                write(writer, 10_000, 1)
                results.append((measured.cpu_seconds() - seconds) / (counter(http, "frames_in") - messages))
        if not all(counter(http, "stubs_dropped") for _, http, _ in regions):
            sys.exit("The servers have forgotten no stubs.")
        before, after = (statistics.median(each) * 1e6 for each in times)
        print(f"µs of CPU for a message: {before:.1f} without workers, {after:.1f} after "
              f"{arguments.workers:,}; ratio {after / before:.2f}")


if __name__ == "__main__":
    main()
