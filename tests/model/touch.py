#!/usr/bin/env python3
"""tests/model/touch.py: why a touch can beat an erase that ties with its value, and a first TTL's step.

A record has one origin. That origin breaks ties between versions, and it names the log whose watermark covers
the record. Nodes rely on both. So a touch of another node's value has three possible forms:

  same    the held record with the new TTL; of equal versions and stamps, the longer TTL wins
  tied    a record of the toucher's log, with the time of the held version
  above   the same, with the next time, as a load has; the store uses this form

One node has written a value, and all three have it. The model then tries every placement of a touch and of an
optional erase, which are concurrent, with the link between the toucher and the others up or down. Afterwards
all nodes catch up with each other. These promises are checked:

  erase     the touch does not beat an erase that beats the value
  agree     all nodes end with the same expiry
  applies   without an erase, that expiry is the one that the touch asked for
  identity  no node gets a new record of its own origin, which makes it start a new incarnation

A second model shows how far the amendment that gives a counter its first TTL must go. Its promises are:

  expires   the TTL beats 4,095 concurrent increments of another region, or 3 if the clock leads
  erase     it loses to an erase that is stamped two milliseconds after the value
  clock     a stream of new counters keeps the hybrid clock within 32 ms of the wall time

A third model races a touch and a change of an old session, either of which may renew it. Its promises are:

  save      the change beats a touch with the same TTL that is made up to 2 s later
  logout    both lose to an erase that is 3 s younger than max_ttl / 16
  spared    a change that needs no renewal loses to every erase, however late
  any       the change also beats a touch with a longer TTL, and so does a change that keeps the expiry

The exit status is 1 if some form keeps all promises, or if one is broken when the writer itself touches.
It is also 1 unless the store's step keeps all promises, and each other step breaks the one listed for it.
Each renewal must break exactly the promises that are listed for it. None keeps both `spared` and `any`.
"""
import itertools
import sys
from collections.abc import Callable
from typing import NamedTuple

NODES = (0, 1, 2)
WRITTEN_AT, TTL = 10, 100
FORMS = ("same", "tied", "above")

TICKS_PER_MS, CHANGE_STEP, LEAD_MS_MAX = 1 << 16, 16, 31
Step = Callable[[int], int]
# Each step is in ticks, and depends on the version's lead over the wall time in milliseconds.
FIRST_TTL_STEPS: dict[str, tuple[Step, set[str]]] = {
    "the store's step": (lambda lead: TICKS_PER_MS // (1 + min(lead, LEAD_MS_MAX)) ** 2, set()),
    "the step of any other touch": (lambda lead: 1, {"expires"}),
    "a fixed millisecond": (lambda lead: TICKS_PER_MS, {"clock"}),
    "twice the store's step": (lambda lead: 2 * TICKS_PER_MS // (1 + min(lead, LEAD_MS_MAX)) ** 2, {"erase"}),
}

MAX_TTL, LEAD = 86_400, 3
MARGIN = MAX_TTL // 16
# Each maps the time that a change needs for its TTL, and the limit for a touch, to the time of the change.
Renewal = Callable[[int, int], int]
RENEWALS: dict[str, tuple[Renewal, set[str]]] = {
    "the store's renewal": (lambda needed, limit: min(needed, limit) + LEAD, {"any"}),
    "the renewal of a touch": (min, {"save", "any"}),
    "the furthest renewal": (lambda needed, limit: limit + LEAD, {"spared"}),
}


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


def first_ttl_time(step: Step, as_of: int, wall_ms: int) -> int:
    return (as_of + step(max(as_of // TICKS_PER_MS - wall_ms, 0))) | 1


def lead_after_new_counters(step: Step, each_ms: int) -> int:
    """Returns the clock's greatest lead in milliseconds. A stamp lies above the version that it writes."""
    clock = lead = 0
    for wall_ms in range(200):
        for _ in range(each_ms):
            created = max(clock + 2, wall_ms * TICKS_PER_MS)
            clock = first_ttl_time(step, created, wall_ms) + 1
        lead = max(lead, clock // TICKS_PER_MS - wall_ms)
    return lead


def broken_by_first_ttl(step: Step) -> set[str]:
    result = set()
    every = itertools.product(range(LEAD_MS_MAX + 10), (0, 1, TICKS_PER_MS - 2), ((0, 1), (1, 0)))
    for lead, tick, (here, there) in every:
        written_ms = WRITTEN_AT + lead
        counter = Record(written_ms * TICKS_PER_MS + tick, here, 0, False, sys.maxsize)
        limited = Record(first_ttl_time(step, counter.as_of, WRITTEN_AT), here, 1, False, WRITTEN_AT + TTL)
        for _ in range(3 if lead else TICKS_PER_MS // CHANGE_STEP - 1):
            counter = counter._replace(as_of=(counter.as_of + CHANGE_STEP) | 1, origin=there)
        if max(limited, counter).expires != limited.expires:
            result.add("expires")
        erased_at = (written_ms + 2) * TICKS_PER_MS
        if not max(limited, Record(erased_at, there, erased_at, True, 0)).deleted:
            result.add("erase")
    if any(lead_after_new_counters(step, each_ms) > LEAD_MS_MAX + 1 for each_ms in (1, 10, 300)):
        result.add("clock")
    return result


def broken_by_renewal(renewal: Renewal) -> set[str]:
    """Times are in seconds, and the session was written at 0. Of equal times, a change beats a touch."""
    result = set()
    ttls = (1_800, MAX_TTL // 2, MAX_TTL)
    every = itertools.product(range(0, MAX_TTL, 900), (None, *ttls), ttls, (-2, 0, 2))
    for now, ttl, touch_ttl, later in every:
        needed = -MAX_TTL if ttl is None else now + ttl - MAX_TTL
        change = max(0, renewal(needed, now - MARGIN))
        touch = max(0, min(now + later + touch_ttl - MAX_TTL, now + later - MARGIN))
        if touch > change:
            result.add("save" if ttl == touch_ttl else "any")
        if max(change, touch) > max(0, now - MARGIN + LEAD):
            result.add("logout")
        if needed < -LEAD and change > 0:
            result.add("spared")
    return result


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
    for name, (step, expected) in FIRST_TTL_STEPS.items():
        found = broken_by_first_ttl(step)
        print(f"a first TTL with {name} breaks: {', '.join(sorted(found)) or 'nothing'}")
        failed = failed or found != expected
    for name, (renewal, expected) in RENEWALS.items():
        found = broken_by_renewal(renewal)
        print(f"a change with {name} breaks: {', '.join(sorted(found)) or 'nothing'}")
        failed = failed or found != expected
    return int(failed or bool(own))


if __name__ == "__main__":
    sys.exit(main())
