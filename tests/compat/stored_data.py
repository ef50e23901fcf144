"""Today's nodes open the snapshots that nodes of the releases wrote, and find every entry in them."""
import time

from command_lines import for_each_release
from harness import eventually, expect, holds, joined, lacks
from mixed_clusters import NEW, PATIENCE, count, everywhere, expect_no_rejections, start

ENTRIES = 306  # The values that `write_every_kind` leaves.


def write_every_kind(node):
    node.ask("set cleared value")
    node.ask("clear")
    time.sleep(1)  # A value that is loaded within `max_drift` of a clear expires early.
    for command in ("fill 300 100 small-", "fill 1 1000000 large-",
                    "set plain value", "set short value 10m", "load loaded value", "set erased value",
                    "erase erased", "set-tagged tagged value kept,other", "set-tagged untagged value gone",
                    "erase-tag gone", "set last value"):
        node.ask(command)


def expect_every_kind(node):
    eventually(lambda: holds(node, "last", "value"), f"{node.name} serves its snapshot", PATIENCE)
    restored = node.ask("stats")["entries_restored"]
    expect(restored == ENTRIES, f"{node.name} restored {restored} entries: {node.log_end()}")
    expect(count(node, 300, "small-") == 300 and count(node, 1, "large-") == 1, "entries are missing")
    expect(all(holds(node, key, "value") for key in ("plain", "short", "loaded", "tagged")), "values differ")
    expect(500_000 < node.ask("ttl short")["ttl_ms"] <= 601_000, "a TTL has changed")
    expect(all(lacks(node, key) for key in ("cleared", "erased", "untagged")), "an erased key is back")


def expect_tags(node):
    node.ask("erase-tag other")
    expect(lacks(node, "tagged") and holds(node, "plain", "value"), "the restored entry has lost its tags")


def saving(world, name):
    return ["--snapshot-dir", world.log_dir / f"snapshot-{name}"]


def expect_format(folder, version):
    found = int.from_bytes((folder / "snapshot").read_bytes()[8:12], "little")
    expect(found == version, f"the snapshot has format {found}, so the case does not test format {version}")


def leave(node):
    expect(node.leave(PATIENCE) == 0, f"{node.name} did not end well")


def start_old_cluster(world, release, regions):
    nodes = []
    for number, region in enumerate(regions):
        nodes.append(start(world, release, region, saving(world, number), nodes))
    eventually(lambda: joined(nodes), "the nodes find each other", PATIENCE)
    write_every_kind(nodes[0])
    everywhere(nodes, lambda node: holds(node, "last", "value") and count(node, 1, "large-"), "the entries")
    return nodes


@for_each_release("snapshot: a local cache opens the snapshot of {}")
def _(world, release):
    old = start(world, release, "eu", saving(world, "local"), listen="")
    write_every_kind(old)
    leave(old)
    new = start(world, NEW, "eu", saving(world, "local"), listen="")
    expect_every_kind(new)
    expect_tags(new)


@for_each_release("snapshot: a cluster of {} stops, and returns whole with today's nodes")
def _(world, release):
    regions = ("eu", "eu", "us")
    for node in start_old_cluster(world, release, regions):
        leave(node)
    nodes = []
    for number, region in enumerate(regions):
        nodes.append(start(world, NEW, region, saving(world, number), nodes))
    for node in nodes:
        expect_every_kind(node)
    expect_tags(nodes[0])
    expect_no_rejections(nodes)


@for_each_release("snapshot: a node of {} confirms an upgraded node's, without a key erased meanwhile")
def _(world, release):
    stays, upgraded = start_old_cluster(world, release, ("eu", "us"))
    upgraded.ask("set outdated value")
    eventually(lambda: holds(stays, "outdated", "value"), "the key to erase", PATIENCE)
    leave(upgraded)
    stays.ask("erase outdated")
    new = start(world, NEW, "us", saving(world, 1), [stays])
    expect(lacks(new, "outdated"), "the erased key is served")
    eventually(lambda: holds(new, "last", "value"), "the snapshot is confirmed", PATIENCE)
    expect(new.ask("stats")["entries_restored"] == ENTRIES + 1 and lacks(new, "outdated"), new.log_end())
    expect_no_rejections([stays, new])


@for_each_release("snapshot: format 2, of a node of {} that closed unconfirmed, waits for its peer")
def _(world, release):
    first, second = start_old_cluster(world, release, ("eu", "us"))
    first.ask("set outdated value")
    eventually(lambda: holds(second, "outdated", "value"), "the key to erase", PATIENCE)
    leave(first)
    second.ask("erase outdated")
    leave(second)
    leave(start(world, release, "eu", saving(world, 0)))
    expect_format(saving(world, 0)[1], 2)

    first = start(world, NEW, "eu", saving(world, 0))
    expect(first.ask("stats")["entries_restored"] == ENTRIES + 1, first.log_end())
    expect(lacks(first, "outdated"), "the unconfirmed snapshot is served")
    second = start(world, NEW, "us", saving(world, 1), [first])
    eventually(lambda: holds(first, "last", "value"), "the snapshot is confirmed", PATIENCE)
    expect(count(first, 300, "small-") == 300 and lacks(first, "outdated"), first.log_end())
    expect_tags(first)
    expect_no_rejections([first, second])
