#!/usr/bin/env python3
"""Measures pipelines that write keys and then give each a TTL, on three servers of one region.

    tools/build build-server && tests/bench/expiring_writes.py build-server

The forms take turns, and the table has the medians of the rounds.
"""
import argparse
import contextlib
import pathlib
import socket
import statistics
import tempfile
import time

from server import eventually, reserved_port, running

Command = tuple[str, ...]


def pipelines(keys: list[str]) -> dict[str, list[Command]]:
    expires: list[Command] = [("EXPIRE", key, "600") for key in keys]
    mset = ("MSET", *(word for key in keys for word in (key, "value")))
    return {
        "HSET and EXPIRE": [each for last in expires for each in (("HSET", last[1], "field", "value"), last)],
        "SET and EXPIRE": [each for last in expires for each in (("SET", last[1], "value"), last)],
        "MSET and EXPIREs in MULTI": [("MULTI",), mset, *expires, ("EXEC",)],
    }


def seconds_of(port: int, commands: list[Command]) -> float:
    request = "".join(f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)
                      for words in [*commands, ("PING",)]).encode()
    with socket.create_connection(("127.0.0.1", port)) as client:
        began, replies = time.perf_counter(), b""
        client.sendall(request)
        while not replies.endswith(b"+PONG\r\n"):
            received = client.recv(1 << 16)
            replies += received
            if not received or b"\n-" in replies:
                raise SystemExit(f"The pipeline failed: {replies[-200:]!r}")
        return time.perf_counter() - began


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("build", type=pathlib.Path, help="an optimised Meson build folder")
    parser.add_argument("--keys", type=int, default=1000)
    parser.add_argument("--rounds", type=int, default=15)
    arguments = parser.parse_args()
    program = str(arguments.build.resolve() / "server/geolru-server")
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        link = f"127.0.0.1:{stack.enter_context(reserved_port())}"
        region = [stack.enter_context(running(program, folder, "--log-level", "error", "--seed", link,
                                              "--listen", listen))
                  for listen in (link, "127.0.0.1:0", "127.0.0.1:0")]
        eventually(lambda: all(each.cli("GEOLRU.MEMBERS").count("linked\n1") >= 2 and
                               "warm\n1" in each.cli("GEOLRU.HEALTH") for each in region), "the region")
        seconds: dict[str, list[float]] = {form: [] for form in pipelines([])}
        for turn in range(arguments.rounds):
            for number, form in enumerate(seconds):
                keys = [f"{turn}:{number}:{i}" for i in range(arguments.keys)]
                seconds[form].append(seconds_of(region[0].port, pipelines(keys)[form]))
    medians = {form: statistics.median(each) for form, each in seconds.items()}
    print(f"| {arguments.keys:,} keys | ms | ratio |\n| --- | --- | --- |")
    for form, median in medians.items():
        print(f"| {form} | {median * 1000:.1f} | {median / medians['HSET and EXPIRE']:.2f} |")


if __name__ == "__main__":
    main()
