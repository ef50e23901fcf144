"""A cluster with followers goes from a release to today's build and back, by the steps of the manual.

Two servers in "eu" have two followers, and a third server is in "us". Each server restarts on its own
address and `snapshot_dir`, while both followers keep writing. The followers are replaced after the servers.
"""
import concurrent.futures
import contextlib
import itertools
import threading

import rig
from command_lines import for_each_release
from harness import eventually, expect, poll
from mixed_clusters import FAILURES, NEW, PATIENCE, name_of
from mixed_followers import Follower
from server import both_versions

REGIONS = {"paris": "eu", "dublin": "eu", "ohio": "us"}
# With `reach`, a read cannot repair a write that a region lacks. With the long timeout, a busy machine does
# not make a server skip its neighbour.
FLAGS = ["--session-keys", "session:", "--kept-keys", "session:", "--reach", "region", "--http", "any",
         "--fetch-timeout", "30s", "--decide-alone", "false"]
COUNTERS = 16  # Enough that each server in "eu" is the decider of some.


class Cluster:
    """The running processes, and what each of them must answer."""

    def __init__(self, world, starters, ports):
        self.world, self.starters = world, starters
        self.addresses = {name: f"127.0.0.1:{port}" for name, port in zip(REGIONS, ports)}
        self.servers, self.followers = {}, {}
        self.values = {}  # None stands for an erased key.
        self.sum = 0
        self.numbers = itertools.count()

    def start_server(self, name, version):
        self.servers[name] = self.starters[version].start(
            *FLAGS, "--name", name, "--region", REGIONS[name], "--listen", self.addresses[name],
            "--seeds", ",".join(self.addresses.values()), "--snapshot-dir", self.world.log_dir / name)

    def start_follower(self, prefers, version):
        seeds = ",".join(self.addresses[name] for name in REGIONS if REGIONS[name] == "eu")
        self.followers[prefers] = Follower(self.world, version, self.addresses[prefers],
                                           ["--cluster", self.world.log_dir.name, "--seeds", seeds])

    def wait_until_ready(self):
        for name, server in self.servers.items():
            eventually(lambda: server.http("/readyz")[0] == 200, f"{name} is ready", PATIENCE)
            server.wait_for_links(1)

    def expect_no_rejections(self, name):
        counted = [each for each in FAILURES if self.servers[name].metric(f"{each}_total")]
        expect(not counted, f"{name} counted {counted}")

    def replace_server(self, name, version):
        self.expect_no_rejections(name)
        with self.traffic():
            self.servers[name].stop()
            self.start_server(name, version)
            self.wait_until_ready()
        # A release cannot read today's snapshots, so its values come from the other servers.
        restored = self.servers[name].metric("entries_restored_total")
        expect((restored > 0) == (version is NEW), f"{name} has restored {restored} entries")

    def replace_follower(self, prefers, version):
        self.followers[prefers].finish()
        self.start_follower(prefers, version)

    def log_in_and_out(self, follower):
        """Starts two sessions, and ends one of them."""
        kept, ended = (f"session:{next(self.numbers)}" for _ in range(2))
        follower(f"[cache.set_many({{{kept!r}: b'ada', {ended!r}: b'eve'}}, 3600), cache.erase({ended!r})]")
        self.values |= {kept: "ada", ended: None}

    @contextlib.contextmanager
    def traffic(self):
        def write():
            while not has_ended.wait(0.05):
                for follower in self.followers.values():
                    self.log_in_and_out(follower)

        has_ended = threading.Event()
        with concurrent.futures.ThreadPoolExecutor(1) as thread:
            writing = thread.submit(write)
            try:
                yield
            finally:
                has_ended.set()
            writing.result()

    def check(self, step):
        """Makes more writes, and checks that every process has all writes since the cluster's start."""
        for follower in self.followers.values():
            self.log_in_and_out(follower)
            self.sum += 1
            follower.expect(f"[cache.increment(f'sum-{{key}}', timeout={PATIENCE}) "
                            f"for key in range({COUNTERS})]", [self.sum] * COUNTERS)
        self.values |= {f"sum-{key}": str(self.sum) for key in range(COUNTERS)}
        # The followers hold copies of this key, which the other region's write must replace.
        self.servers["ohio"].connect()("SET", "step", step)
        self.values["step"] = step
        for name, server in self.servers.items():
            client = server.connect()
            self.expect_values(f"{name} {step}",
                               lambda keys: [each and each.decode() for each in client("MGET", *keys)])
        for follower in self.followers.values():
            self.expect_values(f"{follower.name} {step}",
                               lambda keys: follower(f"[*map(cache.fetch_many({keys}).get, {keys})]"))

    def expect_values(self, where, read):
        def wrong():
            found = zip(self.values.items(), read(list(self.values)), strict=True)
            return {key: value for (key, wanted), value in found if value != wanted}

        expect(poll(lambda: not wrong(), PATIENCE, every=0.1), f"{where} has {wrong()!r:.500}")


@for_each_release("upgrade: a cluster of {} with busy followers loses no write in a rolling upgrade and a "
                  "rollback")
def _(world, release):
    with contextlib.ExitStack() as stack:
        ports = [stack.enter_context(rig.reserved_port()) for _ in REGIONS]
        starters = stack.enter_context(both_versions(world, release))
        cluster = Cluster(world, dict(zip((release, NEW), starters)), ports)
        for name in REGIONS:
            cluster.start_server(name, release)
        cluster.wait_until_ready()
        for name in ("paris", "dublin"):
            cluster.start_follower(name, release)
        cluster.check("at the start")
        for version in (NEW, release):
            for name in REGIONS:
                cluster.replace_server(name, version)
                cluster.check(f"after {name} became {name_of(version)}")
            for name in cluster.followers:
                cluster.replace_follower(name, version)
                cluster.check(f"after the follower of {name} became {name_of(version)}")
        for follower in cluster.followers.values():
            follower.finish()
        for name in REGIONS:
            cluster.expect_no_rejections(name)
        world.note(f"{len(cluster.values)} keys")
