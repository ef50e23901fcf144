"""Runs a follower on the package of any version, and answers each Python expression of its input in JSON.

It takes the flags and gives the first line of `geolru-node --json`, so that `processes.Node` can run it.
geolru-node itself has no commands for fetches, atomic calls and confirmations.
"""
import argparse
import itertools
import json
import logging
import sys
import time

import geolru


def as_text(value):
    return value.decode() if isinstance(value, bytes) else str(value)


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--json", action="store_true")
    for flag in ("--name", "--region", "--listen", "--seeds", "--secrets", "--cluster"):
        parser.add_argument(flag)
    options = {name: value for name, value in vars(parser.parse_args()).items() if name != "json" and value}
    logging.basicConfig(level=logging.INFO)
    with geolru.Cache(follow=True, codec="raw", **options) as cache:
        print(json.dumps({"port": 0}), flush=True)
        for line in itertools.takewhile(lambda each: each != "quit\n", sys.stdin):
            try:
                answer = {"result": eval(line, {"cache": cache, "geolru": geolru, "time": time})}
            except Exception as error:
                answer = {"error": f"{line.strip()} raised {error!r}"}
            print(json.dumps(answer, default=as_text), flush=True)


if __name__ == "__main__":
    main()
