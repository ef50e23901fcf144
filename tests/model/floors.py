#!/usr/bin/env python3
"""tests/model/floors.py [SEEDS]: what nodes may forget once one of them has died, as small as it gets.

A few nodes write, hear all writes of each other, and close them now and then: a close says that all up to there was sent.
One dies between two closes. What it wrote last got to some of the others, which pass it on. All have room for so many
writes and forget the oldest, each noting in a floor up to where it has forgotten writes of an origin. Two things may break:

  behind  a node's floor lies above what another has closed: that one lacks writes in the eyes of the first, for good
  room    a node remembers more than it has room for

The rules, as in crdt/shard/stub_ledger.cpp. Each is taken out in turn:

  unclosed  writes above the last close of their origin are forgotten last
  half      but they take up half of the room at most: then they go like all others

`behind` may break where the last writes of the dead one need more than that. Status 1 if the rules as they are break
otherwise, or if taking any one out breaks nothing.
"""
import random
import sys

RULES = ("unclosed", "half")


class Node:
    def __init__(self, room):
        self.room, self.known, self.closed, self.floors = room, set(), {}, {}

    def is_unclosed(self, write):
        return write[0] > self.closed.get(write[1], 0)

    def forget(self, rules):
        while len(self.known) > self.room:
            kept = {write for write in self.known if "unclosed" in rules and self.is_unclosed(write)}
            if "half" in rules and 2 * len(kept) > self.room:
                kept = set()
            if len(kept) == len(self.known):
                return
            stamp, origin = min(self.known - kept)
            self.known.remove((stamp, origin))
            self.floors[origin] = max(self.floors.get(origin, 0), stamp)


def run(seed, rules):
    """What broke, and whether the last writes of the dead node had room."""
    r = random.Random(seed)
    room = r.choice([8, 20, 40])
    nodes = [Node(room) for _ in range(r.choice([3, 4, 5]))]
    dying, dies_at, closes_every = len(nodes) - 1, r.randrange(30, 60), r.choice([3, 6, 20])
    broken, last_writes = set(), 0
    for now in range(1, 300):
        alive = nodes[:dying] if now >= dies_at else nodes
        for origin, _ in enumerate(alive):
            stamp = now * 10 + origin
            is_last = origin == dying and now + closes_every > dies_at
            last_writes += is_last
            for node in alive:
                if not is_last or node is nodes[origin] or r.random() < 0.7:
                    node.known.add((stamp, origin))
        if now == dies_at + 2:  # whoever heard its last writes passes them on
            union = set().union(*(node.known for node in alive))
            for node in alive:
                node.known |= {write for write in union if write[1] == dying and node.is_unclosed(write)}
        if now % closes_every == 0:
            for node in alive:
                for origin, _ in enumerate(alive):
                    if origin != dying or now + closes_every <= dies_at:
                        node.closed[origin] = now * 10 + origin
        for node in alive:
            node.forget(rules)
            if len(node.known) > room:
                broken.add("room")
    survivors = nodes[:dying]
    if any(floor > other.closed.get(origin, 0) for node in survivors for other in survivors
           for origin, floor in node.floors.items() if origin == dying):
        broken.add("behind")
    return broken, 2 * (last_writes + dying * closes_every) <= room


def first_broken(seeds, rules):
    first = {}
    for seed in range(seeds):
        broken, has_room = run(seed, rules)
        for what in broken - (set() if has_room else {"behind"}):
            first.setdefault(what, seed)
    return first


def main():
    seeds = int(sys.argv[1]) if len(sys.argv) > 1 else 60
    first = first_broken(seeds, RULES)
    print(f"all rules, seeds 0 to {seeds - 1}:", first or "nothing is broken")
    status = bool(first)
    for without in RULES:
        first = first_broken(seeds, [rule for rule in RULES if rule != without])
        print(f"without {without}:", ", ".join(f"{what} broken by seed {seed}" for what, seed in first.items()) or "nothing")
        status = status or not first
    return status


sys.exit(main())
