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


def error_of(call):
    try:
        return f"no error, but {call()!r}"
    except Exception as error:
        return type(error).__name__


def dogpile_region(options):
    import dogpile.cache
    import geolru.dogpile  # noqa: F401 (registers the back end)
    return dogpile.cache.make_region().configure("geolru", arguments={"from_env": False, **options})


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--json", action="store_true")
    parser.add_argument("--dogpile", action="store_true", help="open the cache by dogpile.cache, as `region`")
    for flag in ("--name", "--region", "--listen", "--seeds", "--secrets", "--cluster", "--confirm-writes"):
        parser.add_argument(flag)
    options = {name: value for name, value in vars(parser.parse_args()).items() if name != "json" and value}
    logging.basicConfig(level=logging.INFO)
    options["follow"] = True
    region = dogpile_region(options) if options.pop("dogpile", False) else None
    with region.backend.cache if region else geolru.Cache(codec="raw", **options) as cache:
        names = {"cache": cache, "region": region, "error_of": error_of, "geolru": geolru, "time": time}
        print(json.dumps({"port": 0}), flush=True)
        for line in itertools.takewhile(lambda each: each != "quit\n", sys.stdin):
            try:
                answer = {"result": eval(line, names)}
            except Exception as error:
                answer = {"error": f"{line.strip()} raised {error!r}"}
            print(json.dumps(answer, default=as_text), flush=True)


if __name__ == "__main__":
    main()
