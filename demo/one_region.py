"""The second act of demo/regions: eight small nodes of one region hold together more than any one of them can."""
import secrets
import time

import processes
from network import HUNG_AFTER_S
from trials import patiently

NAMES = "abcdefgh"
ENTRIES = 200
KEYS = 1000
SLICE = 25


class RegionError(Exception):
    """The nodes did not do what the act needs."""


def start(nodes):
    """Eight nodes that know each other, long enough for each to count the others as owners."""
    seeds = []
    secret = secrets.token_urlsafe(32)
    for name in NAMES:
        flags = [flag for seed in seeds for flag in ("--seed", seed)]
        flags += ["--capacity-entries", str(ENTRIES), "--secret", secret]
        seeds.append(nodes.start(name, "eu", *flags, timeout_min=HUNG_AFTER_S).address)
    if not patiently(lambda: processes.joined(nodes)):
        raise RegionError("the eight nodes have not found each other")
    time.sleep(0.3)


def fill_in_slices(node, entries, neighbours, prefix, within=5):
    """Writes so few at once that each arrives before the writer evicts it; else the others learn of it by name only."""
    for n in range(entries // SLICE):
        node.ask(f"fill {SLICE} 100 {prefix}{n}-")
        if not node.ask(f"wait 0 {within}s {neighbours}")["acknowledged"]:
            raise RegionError(f"the neighbours have not heard within {within} s what was written")
    return [f"{prefix}{n}-{at}" for n in range(entries // SLICE) for at in range(SLICE)]


def answered(node):
    """How many reads found a value, here or after that at another node."""
    stats = node.ask("stats")
    return stats["hits"] + stats["fetches_found"]


def read_all(reader, keys):
    """Reads each key once, some at a time; what is missed here may come from a neighbour. How many came."""
    first = answered(reader)
    for at in range(0, len(keys), 50):
        before = answered(reader)
        some = keys[at:at + 50]
        for key in some:
            reader.ask(f"get {key}")
        processes.poll(lambda: answered(reader) - before >= len(some), 0.1)  # pylint: disable=cell-var-from-loop
    return answered(reader) - first


def measure(nodes):
    """What one of eight nodes has of some keys by its region, and what it would have alone, ready for JSON."""
    start(nodes)
    writer, reader, *_ = nodes
    keys = fill_in_slices(writer, KEYS, len(NAMES) - 1, "k-", HUNG_AFTER_S)
    alone = reader.ask("stats")["entries"]
    return {"nodes": len(NAMES), "entries": ENTRIES, "keys": len(keys), "alone": alone, "in_region": read_all(reader, keys)}
