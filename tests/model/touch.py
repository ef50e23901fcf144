#!/usr/bin/env python3
"""tests/model/touch.py: shows why a touch, which has the form "above", can beat an erase that ties with its value.

A record has one origin. That origin breaks ties between versions, and it names the log whose watermark covers
the record. Nodes of protocol 5 rely on both. So a touch of another node's value has three possible forms:

  same    the held record with the new TTL; of equal versions and stamps, the longer TTL wins
  tied    a record of the toucher's log, with the time of the held version
  above   the same, with the next time, as a load has

One node has written a value, and all three have it. The model then tries every placement of a touch and of an
optional erase, which are concurrent, with the link between the toucher and the others up or down. Afterwards
all nodes catch up with each other. These promises are checked:

  erase     the touch does not beat an erase that beats the value
  agree     all nodes end with the same expiry
  applies   without an erase, that expiry is the one that the touch asked for
  identity  no node gets a new record of its own origin, which makes protocol 5 start a new incarnation

The exit status is 1 if some form keeps all promises, or if one is broken when the writer itself touches.
"""
import itertools
import sys
from typing import NamedTuple

NODES = (0, 1, 2)
WRITTEN_AT, TTL = 10, 100
FORMS = ("same", "tied", "above")


class Record(NamedTuple):
    """The fields are in the order in which merges compare them."""
    as_of: int
    origin: int
    stamp: int
    deleted: bool
    expires: int


class Case(NamedTuple):
    writer: int
    toucher: int
    expires: int
    eraser: int | None
    erased_at: int
    is_cut: bool


def touched(form: str, held: Record, case: Case) -> Record:
    if form == "same":
        return held._replace(expires=case.expires)
    return Record(held.as_of + (form == "above"), case.toucher, WRITTEN_AT + 20, False, case.expires)


def broken(form: str, case: Case) -> set[str]:
    value = Record(WRITTEN_AT, case.writer, WRITTEN_AT, False, WRITTEN_AT + TTL)
    held = dict.fromkeys(NODES, value)
    watermarks = {node: {case.writer: WRITTEN_AT} for node in NODES}
    result = set()

    def merge(node: int, record: Record) -> None:
        if record > held[node] and record.origin == node:
            result.add("identity")
        held[node] = max(held[node], record)

    touch = touched(form, value, case)
    held[case.toucher] = max(value, touch)
    for node in () if case.is_cut else NODES:
        merge(node, touch)
    erase = None
    if case.eraser is not None:
        erase = Record(case.erased_at, case.eraser, case.erased_at, True, 0)
        held[case.eraser] = max(held[case.eraser], erase)
    for sender, receiver in itertools.permutations(NODES, 2):
        if held[sender].stamp > watermarks[receiver].get(held[sender].origin, 0):
            merge(receiver, held[sender])

    if erase is not None and erase > value and any(not record.deleted for record in held.values()):
        result.add("erase")
    if len(set(held.values())) > 1:
        result.add("agree")
    if erase is None and held[case.toucher].expires != case.expires:
        result.add("applies")
    return result


def cases() -> list[Case]:
    """Stamps of writes are even. An erase by another node may have the same time as the value."""
    every = itertools.product(NODES, NODES, (WRITTEN_AT + TTL // 2, WRITTEN_AT + 2 * TTL), (None, *NODES),
                              (WRITTEN_AT, WRITTEN_AT + 2), (False, True))
    return [case for case in itertools.starmap(Case, every)
            if case.eraser != case.toucher and (case.eraser != case.writer or case.erased_at > WRITTEN_AT)]


def main() -> int:
    failed = False
    for form in FORMS:
        first: dict[str, Case] = {}
        for case in cases():
            for promise in broken(form, case):
                first.setdefault(promise, case)
        for promise, case in sorted(first.items()):
            print(f"{form} breaks {promise}: {case}")
        failed = failed or not first
    # As a control, the form `tied` is sound for the writer, whose log and version have the same origin.
    own = [case for case in cases() if case.toucher == case.writer and broken("tied", case)]
    print(f"tied, by the writer itself: {len(own)} cases break a promise")
    return int(failed or bool(own))


if __name__ == "__main__":
    sys.exit(main())
