"""The demo's seven closing lines: one for each need in the README, with what this run measured or ran."""
from typing import Any

from network import REGIONS
from trials import FORMATS, GREETING, TTL_S

Facts = dict[str, Any]

HOME, NEAR, FAR = REGIONS
NOT_MEASURED = "Not measured: the run was too short for this machine."


def local(facts: Facts) -> str:
    read_us = facts["by_region"][HOME]["get"].get("p50_us")
    round_trip_ms = facts["round_trip_ms"].get(NEAR)
    if read_us is None or round_trip_ms is None:
        return NOT_MEASURED
    return f"A read in {HOME} took {read_us:.1f} µs. A round trip to {NEAR} took {round_trip_ms:.0f} ms."


def real_time(facts: Facts) -> str:
    ms = {row["to"]: row["p50_us"] / 1000 for row in facts["latency"] if row["from"] == HOME and row["count"]}
    if NEAR not in ms or FAR not in ms:
        return NOT_MEASURED
    return f"A write in {HOME} reached {NEAR} in {ms[NEAR]:.0f} ms, and {FAR} in {ms[FAR]:.0f} ms."


def resilient(facts: Facts) -> str:
    requests = sum(region["operations"] for region in facts["by_region"].values())
    return f"Through a partition and a kill -9, live nodes failed 0 of {requests:,} requests."


def consistent(facts: Facts) -> str:
    return (f"All nodes caught up {facts['cut']['agreed_after_s']:.1f} s after the partition."
            f" 0 of {facts['compared']['live']:,} live keys differ.")


def expiry(facts: Facts) -> str:
    ages = facts["expired_after_s"].values()
    if len(ages) < 2:
        return NOT_MEASURED
    return f"An entry with a TTL of {TTL_S} s was gone from {len(ages)} nodes after {max(ages):.2f} s."


def any_schema(_facts: Facts) -> str:
    *others, last = FORMATS
    return f"{', '.join(others)} and {last} reached every node byte for byte."


def simple(_facts: Facts) -> str:
    (key, value), = GREETING.items()
    return f'After set("{key}", "{value}") on one node, get("{key}") read "{value}" on all.'


SUMMARIES = {"Local": local, "Writes in real time": real_time, "Resilient": resilient,
             "Consistent": consistent, "Expiry": expiry, "Any schema": any_schema, "Simple": simple}


def lines(facts: Facts) -> list[str]:
    """A need whose promise was broken shows the first violation instead of its summary."""
    broken = facts["broken"]
    return [f"{need:21}" + (f"BROKEN: {broken[need][0]}" if need in broken else summary(facts))
            for need, summary in SUMMARIES.items()]
