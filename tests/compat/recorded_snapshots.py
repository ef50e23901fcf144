"""Today's servers open the snapshots that servers of a release once wrote, and find every kind of entry.

The folder snapshots/ of a release has the `snapshot_dir` of one server in each of three regions, as `record`
left them. The servers stopped in turn, so the earlier snapshots hold values that only a record in a later
one removes:

    ap   stopped first, and has a value from before a clear.
    us   has values from before an erase, a logout, the erase of a tag and a flush.
    eu   stopped last, and has the records of those removals.

A server drops an old snapshot, so the servers here run with their wall clocks set back.
"""
import shutil
import time

from command_lines import for_each_release
from harness import eventually, expect
from members_file import clock_variables, written_at_s
from mixed_clusters import NEW, PATIENCE
from mixed_followers import Follower
from server import both_versions, servers
from stored_data import expect_format

# For each release, the format in which it wrote the snapshot of each region.
FORMATS = {"0.9": {"ap": 1, "us": 1, "eu": 2}}
DOWNTIME_S = 30
# With `reach`, a server answers from its own snapshot, and fetches nothing from the others.
FLAGS = ["--cluster", "shop", "--listen", "127.0.0.1:0", "--http", "any", "--reach", "region",
         "--session-keys", "db1/", "--kept-keys", "db1/", "--database-keys", "row:"]
LARGE = bytes(range(256)) * 1025  # It travels in chunks.
HASH = {"name": b"\xff\0", "visits": b"42", "": b""}
# Maps each database to its keys. A key has a value, and a TTL in seconds or -1.
STRINGS = {
    0: {"plain": (b"value", -1), "empty": (b"", -1), b"\xff\0": (b"\0\xff", -1), "short": (b"value", 600),
        "counter": (b"42", 3600), "tagged": (b"value", 3600), "row:1": (b"set", 3600),
        "loaded": (b"row", 3600), "lagging": (b"row", 3600), "large": (LARGE, -1)},
    1: {"saved": (b"second", 3600), "renewed": (b"ada", 7200)},
    2: {"other database": (b"value", -1)},
}
REMOVED = {0: ["flushed"], 1: ["logged out"], 2: ["cleared", "erased", "untagged"]}
# The number of values in each snapshot. That includes the keys of database 3, by which `record` waits.
RESTORED = {"ap": 2, "us": 8, "eu": 17}


def start(starter, region, folder, others, variables=None):
    seeds = [word for each in others for word in ("--seed", each.node_address())]
    return starter.start(*FLAGS, "--region", region, "--snapshot-dir", folder / region, *seeds,
                         environment=variables)


def send(client, *commands):
    replies = client.pipeline(commands)
    expect(not any(isinstance(reply, servers.Error) for reply in replies), f"the commands gave {replies}")


def write_what_lasts(world, release, server):
    client = server.connect()
    send(client, ["SET", "plain", "value"], ["SET", "empty", ""], ["SET", b"\xff\0", b"\0\xff"],
         ["SET", "short", "value", "EX", 600], ["SET", "counter", 41, "EX", 3600], ["INCR", "counter"],
         ["GEOLRU.SET", "tagged", "value", "EX", 3600, "TAGS", "red", "blue"], ["GET", "plain"],
         ["SET", "row:1", "set", "EX", 3600], ["SET", "large", LARGE],
         ["HSET", "hash", *(word for field in HASH.items() for word in field)])
    follower = Follower(world, release, server.node_address(), ["--cluster", "shop"])
    for key, loader in (("loaded", "b'row', 3600, refresh_after=10"),
                        ("stale", "b'row', 10, stale_if_error=3600"),
                        ("lagging", "geolru.Loaded(b'row', as_of=time.time() - 2), 3600"),
                        ("absent", "None, 3600, empty_ttl=3600")):
        follower(f"cache.get_or_load({key!r}, lambda key: {loader})")
    follower.finish()


def record(world, release, folder):
    """Runs servers of a release, which leave their snapshots in `folder`."""
    def stop_when_in_step(server):
        marker = f"before {len(running)} servers"
        send(client, ["SELECT", 3], ["SET", marker, 1])
        reader = server.connect()
        eventually(lambda: reader.pipeline([["SELECT", 3], ["GET", marker]])[1], "the writes", PATIENCE)
        running.remove(server)
        server.stop()
        time.sleep(3)  # A value that is loaded within `max_drift` of a clear or a flush expires early.

    with both_versions(world, release) as (released, _):
        running = []
        for region in ("eu", "us", "ap"):
            running.append(start(released, region, folder, running))
        eu, us, ap = running
        for server in running:
            server.wait_for_links(2)
            server.wait_until_warm()
        client = eu.connect()
        send(client, ["SELECT", 2], ["SET", "cleared", "value"])
        stop_when_in_step(ap)
        send(client, ["FLUSHALL"], ["SELECT", 0], ["SET", "flushed", "value"],
             ["SELECT", 1], *(["SET", key, "ada", "EX", 3600] for key in ("saved", "renewed", "logged out")),
             ["SELECT", 2], ["SET", "other database", "value"], ["SET", "erased", "value"],
             ["GEOLRU.SET", "untagged", "value", "TAGS", "gone"])
        stop_when_in_step(us)
        send(client, ["SELECT", 0], ["FLUSHDB"], ["SELECT", 2], ["DEL", "erased"],
             ["GEOLRU.ERASETAG", "gone"], ["SELECT", 1], ["SET", "saved", "second", "EX", 3600],
             ["EXPIRE", "renewed", 7200], ["DEL", "logged out"])
        time.sleep(5)  # The source of the lagging load has the flush.
        write_what_lasts(world, release, eu)
        eu.stop()


def expect_values(client):
    for database, strings in STRINGS.items():
        client("SELECT", database)
        for key, (value, ttl) in strings.items():
            expect(client("GET", key) == value, f"the value of {key!r} is lost")
            left = client("TTL", key)
            expect(left == -1 if ttl == -1 else ttl - DOWNTIME_S - 200 < left <= ttl - DOWNTIME_S + 2,
                   f"{key!r} has a TTL of {left}, and had {ttl}")
    client("SELECT", 0)
    expect(client("HGETALL", "hash") == HASH, "the hash is lost")


def expect_removals(client, region):
    for database, keys in REMOVED.items():
        client("SELECT", database)
        back = [key for key in keys if client("EXISTS", key)]
        expect(not back, f"{region} serves the removed keys {back}")


def expect_loaded_entries(follower):
    """Checks the attributes that only a load can show. The two times of 10 s have passed in the downtime."""
    follower.expect("cache.get_or_load('absent', lambda key: b'loaded again')", None)
    follower.expect("[cache.fetch('stale'), cache.get_or_load('stale', lambda key: 1 / 0)]", [None, "row"])
    follower.wait_for("cache.get_or_load('loaded', lambda key: b'refreshed')", "refreshed")
    follower.finish()


@for_each_release("snapshot: today's servers open the recorded ones of {}, with every kind of entry")
def _(world, release):
    folder = shutil.copytree(release.kept / "snapshots", world.log_dir / "snapshots")
    for region, version in FORMATS[release.version].items():
        expect_format(folder / region, version)
        (folder / region).chmod(0o700)
    variables = clock_variables(world, written_at_s((folder / "eu/members").read_bytes()) + DOWNTIME_S)
    with both_versions(world, release) as (_, today):
        running = {}
        for region in ("ap", "us", "eu"):
            running[region] = start(today, region, folder, running.values(), variables)
        restored = {region: server.metric("entries_restored_total") for region, server in running.items()}
        expect(restored == RESTORED, f"the servers restored {restored} values")
        for region, server in running.items():
            eventually(lambda: "the snapshot is confirmed" in server.log(), f"{region} serves", PATIENCE)
            expect_removals(server.connect(), region)
        found = running["us"].connect().pipeline([["SELECT", 2], ["GET", "other database"]])[1]
        expect(found == b"value", "us has lost a value that nothing has removed")
        expect_values(running["eu"].connect(3))
        address = running["eu"].node_address()
        expect_loaded_entries(Follower(world, NEW, address, ["--cluster", "shop"], variables))
        client = running["eu"].connect()
        replies = client.pipeline([["GEOLRU.ERASETAG", "blue"], ["MGET", "tagged", "plain"]])
        expect(replies[1] == [None, b"value"], "the restored entry has lost its tags")
