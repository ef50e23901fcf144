"""Today's nodes open the files `members` that nodes of the releases wrote, and act on them.

Each sample has format 1. It is from the geolru-node "paris-1" in the region "eu" of the cluster "shop", which
was killed while linked to one neighbour, and to a member in each of "us" and "ap". A member ignores a file
that is over a day old, so the nodes here run with their wall clocks set back.
"""
import functools
import os
import re
import subprocess
import time

from harness import case, eventually, expect, joined
from mixed_clusters import PATIENCE
from processes import Node
from release import CC, HERE

# Stored files must keep opening, so a sample stays when its release leaves release.py.
SAMPLES = sorted(HERE.glob("*/members"))
DOWNTIME_S = 150


def for_each_sample(claim):
    """Registers a function of the world and the path of a sample as one case for each sample."""
    def register(function):
        for sample in SAMPLES:
            case(claim.format(sample.relative_to(HERE)))(functools.partial(function, sample=sample))
    return register


def written_at_s(members):
    """Returns the time of writing in a file of format 1. It follows two names and the identity."""
    at = 16
    for _ in ("cluster", "region"):
        at += 1 + members[at]
    return int.from_bytes(members[at + 8:at + 16], "little") // 1000


def clock_variables(world, now_s):
    """Returns the environment variables with which a process's wall clock continues from `now_s`."""
    library = world.log_dir / "wall_clock.so"
    subprocess.run([*CC, "-shared", "-fPIC", HERE / "wall_clock.c", "-o", library], check=True)
    return {"LD_PRELOAD": str(library), "WALL_CLOCK_SHIFT_S": str(now_s - int(time.time()))}


def record(world, release, sample):
    """Runs nodes of a release, and saves the file of "paris-1" as `sample`."""
    def start(name, region, *flags):
        world.nodes.append(Node(release.build / "demo/geolru-node", name, region,
                                world.log_dir / f"{name}.log", ["--cluster", "shop", *flags]))
        return world.nodes[-1]

    folder = world.log_dir / "paris-1"
    node = start("paris-1", "eu", "--snapshot-dir", folder)
    for name, region in (("paris-2", "eu"), ("ohio", "us"), ("tokyo", "ap")):
        start(name, region, "--seed", node.address)
    eventually(lambda: joined(world.nodes), "the nodes find each other", PATIENCE)
    time.sleep(10)  # A member writes the file every 2 s.
    node.kill()
    (folder / "members").rename(sample)


class Restart:
    """Starts today's nodes `DOWNTIME_S` after the sample was written."""

    def __init__(self, world, sample):
        self.world, self.file = world, world.log_dir / "snapshots/members"
        self.sample = sample.read_bytes()
        expect(self.sample[:12] == b"GEOLRUMF\1\0\0\0", "the sample does not have format 1")
        variables = clock_variables(world, written_at_s(self.sample) + DOWNTIME_S)
        self.prefix = ["env", *(f"{name}={value}" for name, value in variables.items())]

    def start(self, name, region, *flags):
        log = self.world.log_dir / f"{name}.log"
        node = Node(self.world.build / "demo/geolru-node", name, region, log,
                    ["--cluster", "shop", "--log-level", "info", *flags], ready_within=PATIENCE,
                    prefix=self.prefix)
        self.world.nodes.append(node)
        return node

    def start_with_sample(self, region, *flags):
        self.file.parent.mkdir(mode=0o700)
        self.file.write_bytes(self.sample)
        # The first write of the node shows by this time. A time in the past would void the file's run.
        self.untouched_at = int(time.time()) + 3600
        os.utime(self.file, (self.untouched_at, self.untouched_at))
        node = self.start("paris-1", region, "--snapshot-dir", self.file.parent, *flags)
        line = eventually(lambda: re.search("members file: .*", node.log_text()), "the verdict", PATIENCE)[0]
        expect(line.endswith('ago in region "eu"; other regions: 2, neighbours: 1'), line)
        return node


def problems(node, code):
    return [each["text"] for each in node.ask("health")["problems"] if each["code"] == code]


@for_each_sample("members file: a member that awaits a witness writes every field of {} again")
def _(world, sample):
    restart = Restart(world, sample)
    node = restart.start_with_sample("eu", "--connect-timeout", "1m")
    eventually(lambda: restart.file.stat().st_mtime != restart.untouched_at, "the first write", PATIENCE)
    node.kill()
    expect(restart.file.read_bytes() == restart.sample, "the member has lost or changed a field")


@for_each_sample("members file: a lone member reports the regions of {} as behind")
def _(world, sample):
    node = Restart(world, sample).start_with_sample("eu", "--connect-timeout", "1s")
    eventually(lambda: len(problems(node, "region_behind")) == 2, "two regions are behind", PATIENCE)
    for region, text in zip(("ap", "us"), sorted(problems(node, "region_behind"))):
        expect(f'region "{region}"' in text, text)


@for_each_sample("members file: a member in another region than that of {} reports region_changed")
def _(world, sample):
    restart = Restart(world, sample)
    former_neighbour = restart.start("paris-2", "eu")
    node = restart.start_with_sample("europe", "--seed", former_neighbour.address)
    text = eventually(lambda: problems(node, "region_changed"), "the change of region", PATIENCE)[0]
    expect('former region "eu"' in text and not node.ask("health")["warm"], text)
