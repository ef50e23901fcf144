"""Followers of a release work on today's members, and today's followers on the members of a release.

After a failover, a follower repeats each write that may have been lost. A set keeps its value.
"""
import contextlib
import itertools
import json
import os
import signal
import time

import rig
from command_lines import for_each_release
from harness import Proxy, case, eventually, expect, holds, joined, lacks
from mixed_clusters import FAILURES, NEW, PATIENCE, SECURITY, everywhere, expect_no_rejections, name_of, start
from processes import Node
from python import variables_for
from release import HERE, PYTHON, RELEASES
from routes import request
from server import both_versions


class Follower(Node):
    """Runs scripted_follower.py in the region "eu". It prefers the member at the address `prefers`."""

    def __init__(self, world, version, prefers, flags=(), variables=()):
        name = f"follower-{name_of(version)}-{len(world.nodes)}"
        package = (version.build if version else world.build).resolve() / "bindings/python"
        settings = [f"{variable}={value}" for variable, value in dict(variables, PYTHONPATH=package).items()]
        super().__init__(HERE / "scripted_follower.py", name, "eu", world.log_dir / f"{name}.log", flags,
                         prefers, PATIENCE, ["env", *settings, PYTHON, "-B", "-P"])
        world.nodes.append(self)
        self.expect(f"cache.wait_ready({PATIENCE})", True)

    def __call__(self, expression):
        return self.ask(expression, 2 * PATIENCE)["result"]

    def expect(self, expression, wanted):
        found = self(expression)
        expect(found == wanted, f"{self.name}: {expression} gave {found!r:.200}: {self.log_end()}")

    def wait_for(self, expression, wanted):
        eventually(lambda: self(expression) == wanted, f"{self.name}: {expression} is {wanted!r}", PATIENCE)

    def finish(self):
        """Checks that the follower has rejected no frame, and that it can leave with all writes delivered."""
        self.expect(f"{{name: cache.stats()[name] for name in {FAILURES} if cache.stats()[name]}}", {})
        self.expect(f"cache.drain({PATIENCE})", True)
        expect(self.leave(PATIENCE) == 0, f"{self.name} did not end well: {self.log_end()}")


def start_member(world, version, flags=(), seeds=()):
    # With the long timeout, a busy machine does not make a member skip a neighbour or a follower.
    return start(world, version, "eu", ["--serve-followers", "--fetch-timeout", "30s", *flags], seeds)


def wait_until_ready(members):
    eventually(lambda: joined(members), "the members find each other", PATIENCE)
    everywhere(members, lambda each: each.ask("health")["ready"], "readiness")


def write_through(follower, members):
    follower.expect("cache.confirm(cache.set('key', b'value', 600, tags=['group']))", True)
    expect(all(holds(each, "key", "value") for each in members), "a member lacks a confirmed set")
    expect(500_000 < members[1].ask("ttl key")["ttl_ms"] <= 601_000, "the set has lost its TTL")
    follower.expect("cache.confirm(cache.erase_tag('group'))", True)
    expect(all(lacks(each, "key") for each in members), "a member lacks the confirmed erase of a tag")
    follower("cache.set_many({'a': b'1', 'b': b'2', 'large': bytes(1_000_000)})")
    follower.expect(f"cache.wait(cache.erase('a'), regions=0, neighbours=1, timeout={PATIENCE})", True)
    everywhere(members, lambda each: lacks(each, "a") and holds(each, "b", "2"), "a batch and an erase")
    follower.expect("len(cache.fetch('large'))", 1_000_000)


def read_through(follower, members):
    members[1].ask("set read first")
    follower.wait_for("cache.fetch('read')", "first")
    hits = follower("cache.stats().hits")
    follower.expect("[cache.get('read'), cache.stats().hits]", ["first", hits + 1])
    # The follower holds a copy, so it learns of each of these writes only by its member's notice.
    for command, value in (("set-tagged read second group", "second"), ("erase-tag group", None),
                           ("set read third", "third"), ("erase read", None)):
        members[1].ask(command)
        follower.wait_for("cache.get('read')", value)
    follower.expect("cache.fetch_many(['b', 'absent'])", {"b": "2"})


def load_through(follower, members):
    follower.expect("cache.get_or_load('loaded', lambda key: b'value')", "value")
    everywhere(members, lambda each: holds(each, "loaded", "value"), "the follower's load")
    members[0].ask("load shared theirs")
    follower.expect("cache.get_or_load('shared', lambda key: b'its own')", "theirs")
    follower("cache.erase('row')")
    lagging = "lambda key: geolru.Loaded(b'old', as_of=time.time() - 60)"
    follower.expect(f"cache.get_or_load('row', {lagging})", "old")
    follower.wait_for("cache.stats().loads_behind", 1)
    expect(all(lacks(each, "row") for each in members), "the row of a lagging source was stored")


def decide_through(follower, members):
    # There are enough keys that each member is the decider of some.
    for sum_so_far in (2, 4):
        follower.expect("[cache.increment(f'sum-{key}', 2) for key in range(32)]", [sum_so_far] * 32)
    everywhere(members, lambda each: holds(each, "sum-31", "4"), "the last sum")
    expect(all(each.ask("stats")["decisions"] for each in members), "a member has decided nothing")
    follower.expect("[cache.add('lock', b'a'), cache.add('lock', b'b')]", [True, False])
    follower.expect("cache.modify('lock', lambda held: held + b'c')", "ac")
    follower("cache.update('lock', lambda held: held + b'd')")
    follower.wait_for("cache.fetch('lock')", "acd")
    follower.expect("[cache.expire('b', 60), cache.touch('b', 600), cache.ttl('b') > 60]", [True] * 3)
    follower.expect("[cache.take('b'), cache.take('b'), cache.count('rate', 3, 3600)]", ["2", None, 3])


def add_calls(follows, serves):
    @case(f"follower: a {name_of(follows)} one writes, reads, loads and decides on {name_of(serves)} members")
    def _(world):
        flags = SECURITY["with a secret"](world)
        members = [start_member(world, serves, flags)]
        members.append(start_member(world, serves, flags, members))
        wait_until_ready(members)
        follower = Follower(world, follows, members[0].address, ["--secrets", flags[1]])
        follower.expect("cache.health().member", members[0].name)
        follower.wait_for("sorted(each.name for each in cache.members() if not each.self)",
                          [each.name for each in members])
        for calls in (write_through, read_through, load_through, decide_through):
            calls(follower, members)
        follower.expect("[cache.get('loaded'), cache.confirm(cache.clear()), cache.get('loaded')]",
                        ["value", True, None])
        expect(all(lacks(each, "loaded") for each in members), "a member lacks a confirmed clear")
        follower.expect("cache.stats().links_lost", 0)
        follower.finish()
        expect_no_rejections(members)


class Wire(Proxy):
    """A proxy that holds back the bytes of both directions while `flowing` is clear."""

    def change(self, data, to_target):
        self.flowing.wait()
        return [data]


def start_region(world, wire, versions):
    """Returns two members with old values. The second reaches the first only through `wire`."""
    first = start_member(world, versions[0], ["--advertise", wire.address])
    wire.target_port = first.port
    members = [first, start_member(world, versions[1], seeds=[wire])]
    wait_until_ready(members)
    for key in ("set", "erased", "only-read", "untouched"):
        first.ask(f"set {key} old")
    everywhere(members, lambda each: holds(each, "untouched", "old"), "the old values")
    return members


def follow(world, version, address, members, flags=()):
    """Returns a follower of the first member that holds copies of old values, and knows both members."""
    follower = Follower(world, version, address, ["--seeds", members[1].address, *flags])
    follower.wait_for("cache.health().member", members[0].name)
    follower.expect("[cache.get(key) for key in ('set', 'erased', 'only-read')]", ["old"] * 3)
    return follower


def expect_failover(follower, member):
    """Checks that the follower's writes leave no old value on its next member, and that the link works."""
    follower.wait_for("cache.health().member", member.name)
    eventually(lambda: lacks(member, "erased") and holds(member, "set", "new"),
               f"the old values end at {member.name}", PATIENCE)
    found = follower("[cache.fetch('set'), cache.fetch('erased')]")
    expect(found == ["new", None], f"{follower.name} reads its set and its erase as {found}")
    for key in ("only-read", "untouched"):
        expect(holds(member, key, "old"), f"the key {key} is lost, although the follower never wrote it")
        follower.expect(f"cache.get('{key}')", "old")
    follower("cache.set('later', b'value')")
    follower.expect("cache.get('later')", "value")
    expect(holds(member, "later", "value"), "a set after the failover is missing")
    member.ask("erase later")
    follower.wait_for("cache.get('later')", None)


def add_crash(follows, crashes, stays):
    @case(f"follower: a {name_of(follows)} one repeats on a {name_of(stays)} member the writes that a "
          f"{name_of(crashes)} one lost in a crash")
    def _(world):
        with Wire(0) as wire:
            first, second = members = start_region(world, wire, (crashes, stays))
            # A confirmed write would wait until the second member has it, so the crash could not lose it.
            follower = follow(world, follows, first.address, members, ["--confirm-writes", "false"])
            wire.change = lambda data, to_target: []
            follower("[cache.set('set', b'new'), cache.erase('erased')]")
            expect(holds(first, "set", "new") and lacks(first, "erased"), "the member lacks the writes")
            expect(all(holds(second, key, "old") for key in ("set", "erased")), "no write was lost")
            expect_no_rejections([first])
            first.kill()
        expect_failover(follower, second)
        follower.finish()
        expect_no_rejections([second])


def add_cut(follows, serves):
    @case(f"follower: a {name_of(follows)} one fails over when its {name_of(serves)} member is cut off")
    def _(world):
        with Wire(0) as wire:
            members = start_region(world, wire, (serves, serves))
            follower = follow(world, follows, wire.address, members)
            wire.flowing.clear()
            # The set is sent into the cut, and the erase is made once the follower has given its member up.
            follower("[cache.set('set', b'new'), cache.erase('erased')]")
            expect_failover(follower, members[1])
            # The delayed set now reaches the first member, where it must not replace this later one.
            follower("cache.set('set', b'latest')")
            wire.flowing.set()
            eventually(lambda: sum(each.ask("stats")["followers"] for each in members) == 1,
                       "the first member reads the old link to its end", PATIENCE)
            everywhere(members, lambda each: holds(each, "set", "latest") and lacks(each, "erased"),
                       "the follower's last writes")
            expect(all(holds(each, "untouched", "old") for each in members), "the healing has lost a key")
            follower.finish()
            expect_no_rejections(members)


def add_hedge(follows, pauses, answers):
    @case(f"follower: a {name_of(follows)} one hedges on a {name_of(answers)} member while its "
          f"{name_of(pauses)} one pauses")
    def _(world):
        def wins_a_hedge():
            key = f"key-{next(numbers)}"
            first.ask(f"set {key} value")
            eventually(lambda: holds(second, key, "value"), "the value", PATIENCE)
            follower.wait_for("cache.health().member", first.name)
            time.sleep(1.5)  # The second link opens meanwhile, or else in a later attempt.
            os.kill(first.process.pid, signal.SIGSTOP)
            try:
                follower.expect(f"cache.fetch('{key}', timeout={PATIENCE})", "value")
            finally:
                os.kill(first.process.pid, signal.SIGCONT)
            return follower("cache.stats().hedges_won")

        numbers = itertools.count()
        with Wire(0) as wire:
            first, second = members = start_region(world, wire, (pauses, answers))
            follower = follow(world, follows, first.address, members)
            eventually(wins_a_hedge, "an answer over the second link", 2 * PATIENCE)
            follower.finish()
            expect_no_rejections(members)


for each in RELEASES:
    add_hedge(NEW, NEW, each)
    add_hedge(NEW, each, NEW)
    add_hedge(each, each, NEW)
    for pair in ((each, NEW), (NEW, each)):
        add_calls(*pair)
        add_cut(*pair)
    # The last two are failovers in a region that is being upgraded.
    for versions in ((each, NEW, NEW), (NEW, each, each), (NEW, NEW, each), (NEW, each, NEW)):
        add_crash(*versions)


@for_each_release("follower: one of {} follows today's server, and today's the release's")
def _(world, release):
    with both_versions(world, release) as starters:
        for starter, version in zip(starters, (NEW, release)):
            server = starter.start("--region", "eu", "--listen", "127.0.0.1:0")
            follower = Follower(world, version, server.node_address(), ["--cluster", starter.folder.name])
            client = server.connect()
            follower.expect("[cache.increment('sum'), cache.get('sum')]", [1, "1"])
            expect(client("INCR", "sum") == 2, f"{server.program} lacks the follower's increment")
            follower.wait_for("cache.get('sum')", "2")
            follower.finish()


def counted_request(port):
    with contextlib.suppress(ConnectionError):
        status, body = request(port, "GET /")
        expect(status == 200, f"the application answered {status}: {body}")
        return json.loads(body)


@for_each_release("follower: gunicorn runs a member for {}/web_app.py, which outlives workers")
def _(world, release):
    with rig.reserved_port() as port, rig.reserved_port() as listen:
        command = [PYTHON, "-P", "-m", "gunicorn", "-c", "python:geolru.gunicorn", "--timeout=120",
                   f"--bind=127.0.0.1:{port}", "web_app:application"]
        variables = variables_for(release, world.build) | {
            "GEOLRU_FOLLOW": "true", "GEOLRU_LISTEN": f"127.0.0.1:{listen}", "GEOLRU_REGION": "eu"}
        with rig.Process(command, variables, world.log_dir / "gunicorn.log", forks=True) as master:
            before = eventually(lambda: counted_request(port), "gunicorn answers", PATIENCE)
            os.kill(before["worker"], signal.SIGKILL)
            after = eventually(lambda: counted_request(port), "another worker answers", PATIENCE)
            expect(before["member"] and after["member"] == before["member"], f"{before} became {after}")
            expect(after["worker"] != before["worker"] and after["requests"] > before["requests"],
                   f"{before} became {after}")
            master.stop()


@for_each_release("follower: one of {} follows today's `python -m geolru`, and today's the release's")
def _(world, release):
    """This is the state of gunicorn after a reload with another package, because its member keeps running."""
    for follows, build in ((release, world.build), (NEW, release.build)):
        with rig.reserved_port() as port:
            variables = variables_for(release, build) | {
                "GEOLRU_FOLLOW": "true", "GEOLRU_LISTEN": f"127.0.0.1:{port}", "GEOLRU_REGION": "eu"}
            command = [PYTHON, "-P", "-m", "geolru", f"--parent={os.getpid()}"]
            with rig.Process(command, variables, world.log_dir / "member.log") as member:
                follower = Follower(world, follows, variables["GEOLRU_LISTEN"])
                follower.expect("[cache.increment('sum'), cache.increment('sum')]", [1, 2])
                follower.finish()
                member.stop()
