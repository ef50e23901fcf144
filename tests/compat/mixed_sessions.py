"""Lists of keys, checked fetches, Sentinel and dogpile.cache work between a release and today's build."""
import contextlib

import rig
from command_lines import for_each_release
from harness import case, eventually, expect, let_clocks_pass
from mixed_clusters import NEW, PATIENCE, expect_no_rejections, name_of
from mixed_followers import Follower, Wire, start_member
from mixed_servers import join
from release import RELEASES
from server import both_versions

# With the long lag, a row's period outlasts a case.
LISTS = ["--database-keys", "row:", "--session-keys", "session:", "--source-lag", "2m"]


def keys_of(number):
    return [f"{kind}:{number}" for kind in ("row", "session", "other")]


@contextlib.contextmanager
def linked_by_wire(starters, regions):
    """Yields a wire and two servers with the lists. The second reaches the first only through the wire."""
    with Wire(0) as wire, rig.reserved_port() as port:
        wire.target_port = port
        flags = [*LISTS, "--http", "any", "--copies", "1"]
        first = starters[0].start(*flags, "--region", regions[0], "--listen", f"127.0.0.1:{port}",
                                  "--advertise", wire.address)
        second = starters[1].start(*flags, "--region", regions[1], "--listen", "127.0.0.1:0",
                                   "--seed", wire.address)
        for server in (first, second):
            server.wait_for_links(1)
            server.wait_until_warm()
        yield wire, first, second
        for server in (first, second):
            expect(server.metric("rejected_frames_total") == 0, f"{server.program} rejected a frame")
            expect("has other database_keys" not in server.log(), f"{server.program} sees different lists")
        for server in (first, second):
            server.stop()


@for_each_release("lists: between {} and today's, a delayed erase beats the later set of a row or a session")
def _(world, release):
    def expect_everywhere(values, what):
        for client in clients:
            eventually(lambda: client("MGET", *keys_of(0), *keys_of(1)) == 2 * values, what, PATIENCE)

    with both_versions(world, release) as starters, linked_by_wire(starters, ("eu", "us")) as (wire, *pair):
        clients = [server.connect() for server in pair]
        for number, client in enumerate(clients):
            client.pipeline([["SET", key, "first"] for key in keys_of(number)])
        expect_everywhere([b"first"] * 3, "the first values arrive")
        wire.flowing.clear()
        let_clocks_pass()  # A session's save may undo an erase from the millisecond of its login.
        for number, (eraser, setter) in enumerate((clients, clients[::-1])):
            eraser("DEL", *keys_of(number))
            let_clocks_pass()
            setter.pipeline([["SET", key, "late"] for key in keys_of(number)])
            expect(setter("MGET", *keys_of(number)) == [b"late"] * 3, "the erases were not delayed")
        wire.flowing.set()
        expect_everywhere([None, None, b"late"], "only the key that is not listed keeps its value")


@for_each_release("lists: between {} and today's, a large session replaces its old value without a miss")
def _(world, release):
    def has_arrived(reader, key, value):
        found = reader("GET", key)
        expect(found is not None, f"{key} is missing")
        return found == value

    with both_versions(world, release) as starters, linked_by_wire(starters, ("eu", "us")) as (_, *pair):
        old, new = (server.connect() for server in pair)
        for writer, reader, key in ((old, new, "session:1"), (new, old, "session:2")):
            writer("SET", key, "small")
            eventually(lambda: reader("GET", key), "the small session arrives", PATIENCE)
            writer("SET", key, bytes(500_000))
            eventually(lambda: has_arrived(reader, key, bytes(500_000)), "the large one arrives", PATIENCE)


def expect_lists(follower, neighbour):
    """Checks that a follower's sets obey the lists of its member, after the erases of a neighbour."""
    neighbour("DEL", *keys_of(1))
    neighbour("SET", "erased", "yes")
    follower.wait_for("cache.fetch('erased')", "yes")
    follower(f"[cache.set(key, b'old', 600) for key in {keys_of(1)}]")
    eventually(lambda: neighbour("MGET", *keys_of(1)) == [b"old", None, b"old"],
               "all sets but that of the session arrive", PATIENCE)
    ttls = [neighbour("TTL", key) for key in ("row:1", "other:1")]
    expect(0 < ttls[0] <= 124 < ttls[1], f"the TTLs of a row and of another key are {ttls}")


def expect_checked_fetches(follower, neighbour, wire):
    """Checks that a key is not reported as absent while the member's neighbour is silent."""
    wire.flowing.clear()
    follower.expect("error_of(lambda: cache.fetch('session:2', timeout=1.2))", "Unreachable")
    wire.flowing.set()
    follower.expect(f"cache.fetch('session:2', 'absent', timeout={PATIENCE})", "absent")
    neighbour("SET", "session:2", "ada")
    follower.wait_for(f"cache.fetch('session:2', timeout={PATIENCE})", "ada")


def add_follower(release, follows, serves):
    @case(f"lists: a {name_of(follows)} follower obeys those of a {name_of(serves)} member, and tells an "
          "absent session from an unreachable one")
    def _(world):
        with both_versions(world, release) as starters:
            ordered = starters if serves is NEW else starters[::-1]
            with linked_by_wire(ordered, ("eu", "eu")) as (wire, neighbour, member):
                follower = Follower(world, follows, member.node_address(), ["--cluster", world.log_dir.name])
                expect_lists(follower, neighbour.connect())
                expect_checked_fetches(follower, neighbour.connect(), wire)
                follower.finish()


for each in RELEASES:
    add_follower(each, each, NEW)
    add_follower(each, NEW, each)


@for_each_release("sentinel: a server of {} and today's each take over the clients of the other")
def _(world, release):
    flags = ["--sentinel-name", "cache", "--session-keys", "db3/"]
    with both_versions(world, release) as (released, today):
        leaving = join(released, [], *flags)
        for number, starter in enumerate((today, released)):
            staying = join(starter, [leaving], *flags)
            client, subscriber, port = staying.connect(3), staying.connect(), b"%d" % staying.port
            leaving.connect().pipeline([["SELECT", 3], ["SET", "kept", number], ["DEL", f"ended-{number}"]])
            master = client("SENTINEL", "MASTER", "cache")
            expect(master["port"] == port and master["num-other-sentinels"] == b"1", f"it names {master}")
            # The server looks at its neighbours four times a second, and must have seen this one.
            client("WAIT", 9, 600)
            subscriber("SUBSCRIBE", "+switch-master")
            leaving.stop()
            message = subscriber.read()
            expect(message[1] == b"+switch-master" and message[2].endswith(port), f"it announced {message}")
            replies = client.pipeline([["SELECT", 3], ["SET", f"ended-{number}", 1],
                                       ["MGET", "kept", f"ended-{number}"]])
            expect(replies[-1] == [b"%d" % number, None], f"the sessions are {replies[-1]}")
            leaving = staying


@for_each_release("dogpile: the back ends of {} and of today share values and mutexes")
def _(world, release):
    member = start_member(world, NEW)
    old, new = (Follower(world, version, member.address, ["--dogpile"]) for version in (release, NEW))
    for first, second in ((old, new), (new, old)):
        key = repr(first.name)
        first.expect(f"region.get_or_create({key}, lambda: ['first'])", ["first"])
        second.expect(f"region.get_or_create({key}, lambda: ['second'])", ["first"])
        second(f"region.delete({key})")
        first.wait_for(f"bool(region.get({key}))", False)
        for follower, wins in ((first, True), (second, False)):
            follower.expect(f"region.backend.get_mutex({key}).acquire(wait=False)", wins)
    for follower in (old, new):
        follower.finish()
    expect_no_rejections([member])
