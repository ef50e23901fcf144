#!/usr/bin/env python3
"""Counts the bytes that writes cost on a link between two regions, with and without `compress`.

    tools/deps server && tools/build build-server && tests/bench/bytes_between_regions.py build-server

Two geolru-server processes link through a proxy that counts the TCP payload of both directions, heartbeats
included. Ratios are to the first column, which is the build of --baseline if one is given.
"""
import argparse
import contextlib
import json
import pathlib
import random
import sys
import tempfile
import time
import uuid
from collections.abc import Callable

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP), str(TOP / "tests/support")]

from rig import eventually, reserved_port  # noqa: E402
from tests.e2e.harness import Proxy  # noqa: E402
from tests.server.harness import Server  # noqa: E402

FIRST_NAMES = "Ada Alan Barbara Dennis Donald Edsger Frances Grace John Ken Leslie Margaret Radia".split()
LAST_NAMES = "Allen Backus Dijkstra Hamilton Hopper Knuth Lamport Liskov Perlman Ritchie Turing Wirth".split()
CITIES = "Amsterdam Berlin Boston Chicago Dublin Lisbon London Madrid Osaka Paris Seattle Toronto".split()
WORDS = "black blue cable chair cotton desk green lamp large mug oak red shelf shirt steel wool".split()


def timestamp(chance: random.Random) -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(1_700_000_000 + chance.randrange(30_000_000)))


def user(chance: random.Random) -> dict[str, object]:
    first, last = chance.choice(FIRST_NAMES), chance.choice(LAST_NAMES)
    return {"id": chance.randrange(10**8), "name": f"{first} {last}",
            "email": f"{first}.{last}{chance.randrange(100)}@example.com".lower(),
            "city": chance.choice(CITIES), "plan": chance.choice(["free", "team", "business"]),
            "verified": chance.random() < 0.8, "created_at": timestamp(chance)}


def order(chance: random.Random) -> dict[str, object]:
    items = [{"sku": f"SKU-{chance.randrange(10**5):05}", "title": " ".join(chance.sample(WORDS, 3)),
              "quantity": chance.randint(1, 3), "unit_price": chance.randrange(100, 20_000) / 100,
              "currency": "EUR"}
             for _ in range(chance.randint(1, 8))]
    return {"order_id": str(uuid.UUID(int=chance.getrandbits(128), version=4)), "customer": user(chance),
            "status": chance.choice(["pending", "paid", "shipped", "delivered"]), "items": items,
            "updated_at": timestamp(chance)}


VALUES: dict[str, Callable[[random.Random], bytes]] = {
    "users": lambda chance: json.dumps(user(chance)).encode(),
    "orders": lambda chance: json.dumps(order(chance)).encode(),
    "random bytes": lambda chance: chance.randbytes(100),
}


def bytes_per_write(build: pathlib.Path, flags: list[str], writes: list[tuple[str, bytes]],
                    burst: int, regions: int) -> float:
    """Sends the writes on a new link, `burst` at a time and 4 ms apart."""
    program = build / "server/geolru-server"
    with contextlib.ExitStack() as stack:
        logs = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        port = stack.enter_context(reserved_port())
        proxy = stack.enter_context(Proxy(port))
        near = Server(program, logs / "near", ["--region", "eu", "--listen", f"127.0.0.1:{port}",
                                               "--advertise", proxy.address, *flags])
        stack.callback(near.kill)
        far = Server(program, logs / "far", ["--region", "us" if regions == 2 else "eu",
                                             "--seed", proxy.address, *flags])
        stack.callback(far.kill)
        writer, reader = near.connect(), far.connect()
        writer("SET", "linked", 1)
        eventually(lambda: reader("DBSIZE") == 1)
        before = proxy.passed
        for at in range(0, len(writes), burst):
            passed = proxy.passed
            writer.pipeline([["SET", key, value] for key, value in writes[at:at + burst]])
            time.sleep(0.004)
            eventually(lambda: proxy.passed > passed)  # A busy machine must not merge the messages.
        eventually(lambda: reader("DBSIZE") == 1 + len(writes))
        passed = proxy.passed
        assert reader("MGET", *(key for key, _ in writes)) == [value for _, value in writes]
        return (passed - before) / len(writes)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=pathlib.Path)
    parser.add_argument("--baseline", type=pathlib.Path, help="the build folder of another release")
    parser.add_argument("--regions", type=int, choices=(1, 2), default=2,
                        help="with 1, compares confirmed and unconfirmed writes inside a region")
    parser.add_argument("--writes", type=int, default=1000)
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    columns = {"baseline": (arguments.baseline, [])} if arguments.baseline else {}
    variant = "--compress" if arguments.regions == 2 else "--confirm-writes=false"
    columns |= {"default": (arguments.build, []), variant[2:]: (arguments.build, [variant])}
    print(f"Bytes per write, for seed {arguments.seed}:\n")
    print(f"| values | at a time | key and value | {' | '.join(columns)} | ratio |")
    for name, make in VALUES.items():
        chance = random.Random(arguments.seed)
        numbers = chance.sample(range(10**8), arguments.writes)
        writes = [(f"item:{number:08}", make(chance)) for number in numbers]
        content = sum(len(key) + len(value) for key, value in writes) / len(writes)
        for burst in (1, 100):
            costs = [bytes_per_write(build, flags, writes, burst, arguments.regions)
                     for build, flags in columns.values()]
            cells = " | ".join(f"{cost:.0f}" for cost in [content, *costs])
            print(f"| {name} | {burst} | {cells} | {costs[-1] / costs[0]:.2f} |", flush=True)


if __name__ == "__main__":
    main()
