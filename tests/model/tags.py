#!/usr/bin/env python3
"""tests/model/tags.py [SEEDS]: random histories show what each rule of tags is for.

Three nodes write tagged values and erase tags. They exchange writes by catch-ups.
They forget stubs at random, which raises their GC horizons, and a node that is behind a horizon resyncs. One
promise is checked after every step:

  A node whose watermark covers the erase of a tag serves no older value with that tag.

The rules are those of crdt/shard/erased_tags.hpp. Each is taken out in turn:

  fold      a row that leaves the full table of erased tags folds into a cell, which keeps a maximum
  withhold  a node neither sends nor confirms a value that it would not serve

The exit status is 1 if the rules together break the promise, or if the promise holds without one of them.
"""
import random
import sys
from dataclasses import dataclass

RULES = ("fold", "withhold")
KEYS, TAGS, ROWS, CELLS = 3, 4, 2, 2
STEPS = 60


@dataclass(frozen=True)
class Write:
    stamp: int
    origin: int
    slot: str
    tags: tuple[int, ...] = ()
    erases: int | None = None  # The tag that this write erases.


class Node:
    def __init__(self, number: int, rules: frozenset[str]) -> None:
        self.number, self.rules = number, rules
        self.slots: dict[str, Write] = {}
        self.values: set[str] = set()  # The slots that have their value. The others are stubs.
        self.watermarks: dict[int, int] = {}
        self.horizons: dict[int, int] = {}
        self.rows: dict[int, int] = {}
        self.cells = [0] * CELLS

    def note_erase(self, tag: int, stamp: int) -> None:
        self.rows[tag] = max(self.rows.get(tag, 0), stamp)
        if len(self.rows) > ROWS:
            oldest = min(self.rows, key=self.rows.__getitem__)
            folded = self.rows.pop(oldest)
            if "fold" in self.rules:
                self.cells[oldest % CELLS] = max(self.cells[oldest % CELLS], folded)

    def serves(self, write: Write) -> bool:
        erased = (max(self.rows.get(tag, 0), self.cells[tag % CELLS]) for tag in write.tags)
        return write.slot in self.values and all(stamp < write.stamp for stamp in erased)

    def merge(self, write: Write, has_value: bool) -> None:
        if write.erases is not None:
            self.note_erase(write.erases, write.stamp)
        held = self.slots.get(write.slot)
        if held is None or held.stamp < write.stamp:
            self.slots[write.slot] = write
            self.values.discard(write.slot)
        if has_value and self.slots[write.slot] == write:  # Also revives a stub, as a fetch does.
            self.values.add(write.slot)

    def forget(self, slot: str) -> None:
        write = self.slots.pop(slot)
        self.values.discard(slot)
        self.horizons[write.origin] = max(self.horizons.get(write.origin, 0), write.stamp)

    def unsafe_for(self, peer: "Node") -> int:
        """Returns the time up to which the peer may hold values whose erase this node has forgotten."""
        missed = (at for origin, at in self.horizons.items() if at > peer.watermarks.get(origin, 0))
        return max(missed, default=0)

    def offers(self, write: Write) -> bool:
        return self.serves(write) if "withhold" in self.rules else write.slot in self.values


def catch_up(sender: Node, receiver: Node) -> None:
    """Sends the receiver every slot. That is a resync if the receiver is behind a horizon of the sender."""
    unsafe = sender.unsafe_for(receiver)
    distrusted = max(receiver.unsafe_for(sender), sender.unsafe_for(sender))
    confirmed = set()
    for write in list(sender.slots.values()):
        has_value = sender.offers(write) and write.stamp > distrusted
        receiver.merge(write, has_value)
        if has_value:
            confirmed.add(write)
    for write in receiver.slots.values():
        if write.stamp <= unsafe and write not in confirmed:
            receiver.values.discard(write.slot)
    for origin, at in sender.horizons.items() if unsafe else ():
        receiver.horizons[origin] = max(receiver.horizons.get(origin, 0), at)
    for origin, at in sender.watermarks.items():
        receiver.watermarks[origin] = max(receiver.watermarks.get(origin, 0), at)


def is_stale(node: Node, erases: list[Write]) -> bool:
    covered = [erase for erase in erases if erase.stamp <= node.watermarks.get(erase.origin, 0)]
    return any(node.serves(write) and erase.erases in write.tags and write.stamp < erase.stamp
               for write in node.slots.values() for erase in covered)


def breaks(seed: int, rules: frozenset[str]) -> bool:
    r = random.Random(seed)
    nodes = [Node(number, rules) for number in range(3)]
    erases: list[Write] = []
    for now in range(1, STEPS):
        node, other = r.sample(nodes, 2)
        draw = r.random()
        if draw < 0.45:
            catch_up(other, node)
        elif draw < 0.55:
            stubs = sorted(set(node.slots) - node.values)
            if stubs:
                node.forget(r.choice(stubs))
        else:
            tags = tuple(r.sample(range(TAGS), r.choice([1, 2])))
            write = Write(now, node.number, f"key {r.randrange(KEYS)}", tags)
            if draw < 0.75:
                write = Write(now, node.number, f"tag {tags[0]}", erases=tags[0])
                erases.append(write)
            node.merge(write, write.erases is None)
            node.watermarks[node.number] = now
        if is_stale(node, erases):
            return True
    return False


def first_broken(seeds: int, rules: frozenset[str]) -> int | None:
    return next((seed for seed in range(seeds) if breaks(seed, rules)), None)


def outcome(first: int | None) -> str:
    return "no stale read" if first is None else f"a stale read with seed {first}"


def main() -> int:
    seeds = int(sys.argv[1]) if len(sys.argv) > 1 else 1000
    first = first_broken(seeds, frozenset(RULES))
    print(f"all rules, seeds 0 to {seeds - 1}:", outcome(first))
    failed = first is not None
    for without in RULES:
        first = first_broken(seeds, frozenset(RULES) - {without})
        print(f"without {without}:", outcome(first))
        failed = failed or first is None
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
