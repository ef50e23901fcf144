"""Small experiments on the demo's cluster, each of which tests one promise. None depends on speed."""
import json
import time
from collections.abc import Callable
from typing import Any

from network import REGIONS, Node

GREETING = {"user:42": "Ada"}
FORMATS = {"JSON": '{"id": 42, "name": "Ada", "roles": ["admin"]}',
           "Protocol Buffers": "\x08\x2a\x12\x03Ada\x18\x00",  # The fields 42, "Ada" and false.
           "UTF-8 text": "こんにちは、\nAda"}
TTL_S = 2
INCREMENTS_INSIDE, INCREMENTS_OUTSIDE = 30, 70
# Nodes keep their own clocks. A TTL that restarted on arrival in Asia would end 106 ms late.
CLOCK_TOLERANCE_S = 0.05


def patiently(condition: Callable[[], object], tries: int = 3000, every: float = 0.02) -> bool:
    """Waits for the condition. The limit counts tries instead of seconds, so a slow machine gets longer."""
    for _ in range(tries):
        if condition():
            return True
        time.sleep(every)
    return False


class Trials:
    """Runs the experiments. Calls `broken` with the need and an explanation for each broken promise."""

    def __init__(self, nodes: Any, broken: Callable[[str, str], None]) -> None:
        self.nodes, self.broken = nodes, broken

    def node_in(self, region: str) -> Node:
        return next(node for node in self.nodes if node.region == region)

    def read(self, key: str) -> dict[str, str | None]:
        """Returns the key's value on each running node."""
        answers = self.nodes.ask_all(json.dumps(["get", key]))
        return {name: answer.get("value") for name, answer in answers.items()}

    def expect(self, need: str, key: str, wanted: str | None) -> None:
        for name, value in self.read(key).items():
            if value != wanted:
                self.broken(need, f"{name} read {value!r} for the key {key!r}, instead of {wanted!r}")

    def replicate(self, need: str, values: dict[str, str]) -> None:
        """Writes the values in the first region, and expects them unchanged on all nodes."""
        for key, value in values.items():
            self.node_in(REGIONS[0]).ask(json.dumps(["set", key, value]))
        patiently(lambda: all(None not in self.read(key).values() for key in values))
        for key, value in values.items():
            self.expect(need, key, value)

    def before_partition(self) -> None:
        self.replicate("Simple", GREETING)
        self.replicate("Any schema", FORMATS)
        self.replicate("Writes in real time", {"erased": "old"})

    def during_partition(self, isolated: str) -> None:
        """Writes one key and increments another on both sides, and erases a third on one side."""
        inside = self.node_in(isolated)
        outside = next(node for node in self.nodes if node.region != isolated)
        for key, value in GREETING.items():
            if inside.ask(f"get {key}").get("value") != value:
                self.broken("Local", f"{inside.name} could not read {key!r} without the other regions")
        outside.ask("erase erased")
        outside.ask("set conflict earlier")
        time.sleep(CLOCK_TOLERANCE_S)
        inside.ask("set conflict later")
        for node in [inside] * INCREMENTS_INSIDE + [outside] * INCREMENTS_OUTSIDE:
            node.ask("increment visits")

    def after_partition(self) -> dict[str, Any]:
        """Called once every node has the writes of the partition. Returns what the counter reads."""
        self.expect("Consistent", "conflict", "later")
        self.expect("Consistent", "erased", None)
        self.expect("Consistent", "visits", str(INCREMENTS_INSIDE + INCREMENTS_OUTSIDE))
        sums = self.read("visits")
        return {"inside": INCREMENTS_INSIDE, "outside": INCREMENTS_OUTSIDE, "nodes": len(sums),
                "sums": sorted(set(map(str, sums.values())))}

    def expiry(self) -> dict[str, float]:
        """Returns the age in seconds at which an entry vanished, for each node that was seen to serve it."""
        self.node_in(REGIONS[0]).ask(f"set expiring soon {TTL_S}s")
        written = time.monotonic()
        served: set[str] = set()
        vanished: dict[str, float] = {}
        while True:
            # The time is taken after the write and before the reads, so no pause overstates the age.
            age = time.monotonic() - written
            serving = {name for name, value in self.read("expiring").items() if value}
            served |= serving
            for name in served - serving:
                vanished.setdefault(name, time.monotonic() - written)
            if age > TTL_S + CLOCK_TOLERANCE_S:
                for name in sorted(serving):
                    self.broken("Expiry", f"{name} served an entry {age - TTL_S:.2f} s after its TTL")
                return vanished
            time.sleep(0.01)
