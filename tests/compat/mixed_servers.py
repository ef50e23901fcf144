"""Servers of a release and of today's build share their data, atomic calls and snapshots."""
import concurrent.futures
import contextlib
import itertools
import re

from command_lines import for_each_release
from harness import eventually, expect
from python import run_python
from server import both_versions, servers
from stored_data import expect_format

# With the long timeout, a busy machine does not make a server skip its neighbour.
IN_REGION = ["--region", "eu", "--listen", "127.0.0.1:0", "--fetch-timeout", "30s", "--decide-alone", "false",
             "--http", "any"]
KEYS = 32  # Enough that each of two servers is the decider of some.
WRITES = [["SET", "persistent", 1], ["SET", "counter", 41, "EX", 1000], ["INCR", "counter"],
          ["SET", "lock", "mine", "NX"], ["SET", "session", "ada"], ["EXPIRE", "session", 500],
          ["SET", "token", 1], ["GETDEL", "token"], ["GEOLRU.SET", "tagged", 1, "TAGS", "red"]]


def write_in(client, database):
    replies = client.pipeline([["SELECT", database], *WRITES])
    expect(not any(isinstance(reply, servers.Error) for reply in replies), f"the writes gave {replies}")


def expect_writes(client, database, is_uncapped=False):
    """Without `max_ttl`, a key that 0.9 stored without a TTL shows its true expiry, which is in a day."""
    client("SELECT", database)
    wanted = {"persistent": b"1", "counter": b"42", "lock": b"mine", "session": b"ada", "token": None,
              "tagged": b"1"}
    eventually(lambda: client("MGET", *wanted) == list(wanted.values()), f"database {database} fills", 30)
    ttls = client.pipeline([["TTL", key] for key in ("persistent", "counter", "session")])
    is_first_right = 86_000 < ttls[0] <= 86_400 if is_uncapped else ttls[0] == -1
    expect(is_first_right and 900 < ttls[1] <= 1001 and 400 < ttls[2] <= 501, f"the TTLs are {ttls}")
    replies = client.pipeline([["INCR", "counter"], ["SET", "lock", "other", "NX"], ["GETDEL", "session"],
                               ["GEOLRU.ERASETAG", "red"], ["GET", "tagged"]])
    expect(replies == [43, None, b"ada", "OK", None], f"the keys of database {database} gave {replies}")


def add_mixed_pair(region):
    @for_each_release(f"server: one of {{}} and today's share databases, TTLs, tags and counters in {region}")
    def _(world, release):
        with both_versions(world, release) as (released, today):
            old = released.start("--region", "one region", "--listen", "127.0.0.1:0")
            new = today.start("--region", region, "--listen", "127.0.0.1:0", "--seed", old.node_address())
            for server in (old, new):
                server.wait_for_links(1)
            for writer, reader, database in ((old, new, 0), (new, old, 3), (old, new, 4)):
                first, second = writer.connect(), reader.connect()
                write_in(first, database)
                expect_writes(second, database)
                eventually(lambda: first("MGET", "counter", "session", "tagged") == [b"43", None, None],
                           "the changes return", 30)
                second("FLUSHDB")
                eventually(lambda: first("DBSIZE") == 0, "the flush", 30)


for each in ("one region", "another region"):
    add_mixed_pair(each)


@for_each_release("server: it opens the snapshot of {}, with its databases, TTLs and tags")
def _(world, release):
    flags = ["--snapshot-dir", world.log_dir / "snapshot"]
    with both_versions(world, release) as (released, today):
        old = released.start(*flags)
        write_in(old.connect(), 3)
        old.stop()
        expect_writes(today.start(*flags).connect(), 3, is_uncapped=True)


@for_each_release("server: it opens a snapshot of format 2, with the hashes of {}")
def _(world, release):
    folder = world.log_dir / "snapshot"
    with both_versions(world, release) as (released, today):
        old = released.start("--snapshot-dir", folder)
        client = old.connect()
        write_in(client, 3)
        client.pipeline([["HSET", "hash", "name", b"\xff\0", "visits", 41, "", ""], ["EXPIRE", "hash", 1000]])
        old.stop()
        expect_format(folder, 2)
        client = today.start("--snapshot-dir", folder).connect(3)
        expect_writes(client, 3, is_uncapped=True)
        replies = client.pipeline([["TYPE", "hash"], ["HINCRBY", "hash", "visits", 1], ["HGETALL", "hash"]])
        expect(replies == ["hash", 42, {"name": b"\xff\0", "visits": b"42", "": b""}], f"it gave {replies}")
        expect(500 < client("TTL", "hash") <= 1001, "the hash has lost its TTL")


@for_each_release("server: it remembers a region through crashes, an upgrade from {} and a rollback")
def _(world, release):
    folder = world.log_dir / "snapshot"
    flags = ["--region", "eu", "--listen", "127.0.0.1:0", "--snapshot-dir", folder]
    with both_versions(world, release) as (released, today):
        server = released.start(*flags)
        far = today.start("--region", "america", "--listen", "127.0.0.1:0", "--seed", server.node_address())
        eventually(lambda: b"america" in (folder / "members").read_bytes(), "the file names the region", 30)
        for each in server, far:
            each.kill()
        for starter in today, released:
            inherited = (folder / "members").read_bytes()
            server = starter.start(*flags)
            with contextlib.closing(server.connect(3)) as client:
                eventually(lambda: re.search("region_behind.*america", str(client("GEOLRU.HEALTH"))),
                           f"{server.program} misses the region", 30)
            eventually(lambda: (folder / "members").read_bytes() != inherited, "a file of this run", 30)
            server.kill()


def join(starter, others, *flags):
    """Starts a server in the region of `others`, and returns it once all are linked and warm."""
    seeds = [word for each in others for word in ("--seed", each.node_address())]
    server = starter.start(*IN_REGION, *seeds, *flags)
    for each in (*others, server):
        each.wait_for_links(len(others))
        with contextlib.closing(each.connect(3)) as client:
            eventually(lambda: client("GEOLRU.HEALTH")["warm"], "the warm-up", 60)
    return server


def race(clients, *command):
    """Sends a command for each of the keys through all clients at once. Returns the replies by key."""
    def send(client):
        return [client(*(str(word).format(key) for word in command)) for key in range(KEYS)]

    with concurrent.futures.ThreadPoolExecutor(len(clients)) as threads:
        return list(zip(*threads.map(send, clients)))


@for_each_release("server: atomic calls are atomic in a region with one of {} and today's")
def _(world, release):
    script = "local n = (redis.call('GET', KEYS[1]) or 0) + 1; redis.call('SET', KEYS[1], n); return n"
    with both_versions(world, release) as (released, today):
        old = join(released, [])
        new = join(today, [old])
        clients = [server.connect() for server in (old, new, old, new)]
        for wanted, *command in (([1, 2, 3, 4], "INCR", "counter-{}"),
                                 ([1, 2, 3, 4], "HINCRBY", "hash-{}", "field", 1),
                                 ([1, 2, 3, 4], "APPEND", "text-{}", "x"),
                                 ([1, 2, 3, 4], "EVAL", script, 1, "script-{}"),
                                 ([0, 0, 0, 1], "SETNX", "lock-{}", "mine"),
                                 ([0, 0, 0, 1], "EXPIRE", "lock-{}", 1000, "NX"),
                                 ([None, None, None, b"mine"], "GETDEL", "lock-{}")):
            for replies in race(clients, *command):
                expect(sorted(replies, key=str) == wanted, f"{command[0]} gave {replies}")
        # A window may end between two counts, which then begin again.
        eventually(lambda: all(sorted(replies) == list(range(min(replies), min(replies) + 4))
                               for replies in race(clients, "GEOLRU.COUNT", "rate-{}", 1, 3_600_000)),
                   "both versions count in the same cells", 30)
        for server in (old, new):
            expect(server.metric("decisions_total") > 0, f"{server.program} decided nothing")
            expect(server.metric("atomic_calls_unanswered_total") == 0, f"{server.program} got no answer")


@for_each_release("server: one of {} and today's confirm each other's writes")
def _(world, release):
    with both_versions(world, release) as (released, today):
        old = join(released, [])
        new = join(today, [old])
        for writer, reader in ((old, new), (new, old)):
            first, second = writer.connect(), reader.connect()
            for number in range(50):
                first("SET", "key", number)
                expect(second("GET", "key") == b"%d" % number, f"{reader.program} serves an old value")
            with reader.frozen():
                first.send(servers.encode("DEL", "key"))
                eventually(lambda: writer.connect()("GET", "key") is None, "the erase", 30)
                expect(not first.has_reply(), f"{writer.program} did not wait for its neighbour")
            expect(first.read() == 1 and second("GET", "key") is None, "the erased key is served")
            expect(writer.metric("confirmations_skipped_total") == 0, f"{writer.program} skipped a neighbour")


@for_each_release("server: counters and hashes survive an upgrade from {} and a rollback")
def _(world, release):
    with both_versions(world, release) as (released, today):
        region = [join(released, [])]
        for step, starter in enumerate((released, today, today, released, released), 1):
            region.append(join(starter, region))
            if len(region) > 2:
                region.pop(0).stop()
            for command in (("INCR", "counter-{}"), ("HINCRBY", "hash-{}", "field", 1)):
                for replies in race([server.connect() for server in region], *command):
                    expect(sorted(replies, key=str) == sorted([2 * step - 1, 2 * step], key=str),
                           f"in step {step}, {command[0]} gave {replies}")


@for_each_release("server: zones with one of {} and one of today's each hold the keys in use")
def _(world, release):
    """Upgrades one server in each zone of a full region, and then kills the first two, which are a zone."""
    sessions, pages = [f"session-{number}" for number in range(300)], itertools.count()

    def restart(starter, index):
        if region[index]:
            region[index].stop()
        others = [each for each in region[:index] + region[index + 1:] if each]
        flags = ["--name", f"n{index}", "--capacity", "2MiB", "--copies", "2",
                 "--zone", "ab"[index // 2], "--other-max-ttl", "30d"]
        region[index] = join(starter, others, *flags)

    def write_pages(count):
        region[0].connect().pipeline([["SET", f"page-{next(pages)}", "p" * 2000] for _ in range(count)])

    def expect_sessions(server, when):
        lost = server.connect()("MGET", *sessions).count(None)
        expect(lost == 0, f"{lost} sessions are lost {when}")

    with both_versions(world, release) as (released, today):
        region = [None] * 4
        for index in range(4):
            restart(released, index)
        write_pages(4000)
        region[0].connect().pipeline([["SET", key, "s" * 200] for key in sessions])
        for index in (1, 2):
            restart(today, index)
            write_pages(100)
            expect_sessions(region[0], f"in step {index}")
        for _ in range(12):  # The members that do not own a session evict it.
            write_pages(150)
            expect_sessions(region[0], "among new pages")
        for server in region[:2]:
            server.kill()
        expect_sessions(region[2], "with their zone")


@for_each_release("server: a full region with the default copies loses no key in an upgrade from {}")
def _(world, release):
    """The sessions take a tenth of the region's capacity, so it has room for two copies."""
    sessions, pages = [f"session-{number}" for number in range(2000)], itertools.count()

    def restart(starter, index):
        if region[index]:
            region[index].stop()
        others = [each for each in region[:index] + region[index + 1:] if each]
        region[index] = join(starter, others, "--name", f"n{index}", "--capacity", "2MiB")

    def expect_sessions_among_pages(count, when):
        for server in region:
            server.connect().pipeline([["SET", f"page-{next(pages)}", "p" * 2000] for _ in range(count)])
            lost = server.connect()("MGET", *sessions).count(None)
            expect(lost == 0, f"{server.program} misses {lost} sessions {when}")

    with both_versions(world, release) as (released, today):
        region = [None] * 4
        for index in range(4):
            restart(released, index)
        region[0].connect().pipeline([["SET", f"page-{next(pages)}", "p" * 2000] for _ in range(5000)])
        for index, server in enumerate(region):
            server.connect().pipeline([["SET", key, "s" * 300] for key in sessions[index::4]])
        expect_sessions_among_pages(50, "before the upgrade")
        for index in range(4):
            restart(today, index)
            expect_sessions_among_pages(50, f"in step {index}")


@for_each_release("server: one of {} and today's link after a change of max_ttl, and name their zones")
def _(world, release):
    with both_versions(world, release) as (released, today):
        old = join(released, [], "--zone", "a", "--max-ttl", "2d", "--other-max-ttl", "1d")
        new = join(today, [old], "--zone", "b", "--max-ttl", "2d", "--other-max-ttl", "1d")
        for writer, reader, database in ((old, new, 0), (new, old, 3)):
            write_in(writer.connect(), database)
            expect_writes(reader.connect(), database)
            zones = sorted(each["zone"] for each in reader.members())
            expect(zones == [b"a", b"b"], f"{reader.program} lists the zones {zones}")


@for_each_release("server: TTLs are cut as before until the upgrade from {} ends, and then only by max_ttl")
def _(world, release):
    day = 86_400

    def ttls_after_sets(writer, reader, key):
        writer.connect().pipeline([["SET", key, 1, "EX", 90 * day], ["SET", f"{key} for ever", 1]])
        return ttls(reader, key)

    def ttls(server, key):
        seconds, unlimited = server.connect().pipeline([["TTL", key], ["TTL", f"{key} for ever"]])
        return round(seconds / day), unlimited

    with both_versions(world, release) as (released, today):
        for flags, before, after in (([], 1, 90), (["--max-ttl", "14d"], 14, 14)):
            old = join(released, [], *flags)
            new = join(today, [old], *flags)
            for key, writer, reader in (("old", old, new), ("new", new, old), ("own", new, new)):
                found = ttls_after_sets(writer, reader, key)
                expect(found == (before, -1), f"beside {old.program}, the {key} keys have the TTLs {found}")
            for command in (("INCR", "n-{}"), ("EXPIRE", "n-{}", 90 * day), ("TTL", "n-{}")):
                replies = race([new.connect()], *command)
            expect(all(round(each / day) == before for each, in replies), f"EXPIRE gave the TTLs {replies}")
            old.stop()
            last = join(today, [new], *flags)
            eventually(lambda: ttls_after_sets(last, new, "later") == (after, -1), "the whole TTL", 30)
            for key in ("old", "new"):
                expect(ttls(last, key)[0] == before, f"the {key} key now has the TTLs {ttls(last, key)}")


@for_each_release("server: one of {} and today's each hold all kept keys in a full region")
def _(world, release):
    flags = ["--capacity", "2MiB", "--kept-keys", "lock:"]
    locks = [f"lock:{number}" for number in range(100)]
    with both_versions(world, release) as (released, today):
        staying = join(released, [], *flags)
        for number, starter in enumerate((today, released)):
            crashing, client = staying, staying.connect()
            client.pipeline([["SET", key, number] for key in locks[:50]])
            staying = join(starter, [crashing], *flags)
            client.pipeline([["SET", key, number] for key in locks[50:]])
            client.pipeline([["SET", f"page-{page}", "p" * 2000] for page in range(4000)])
            expect(staying.metric("evictions_total") > 0, f"{staying.program} is not full")
            crashing.kill()
            found = staying.connect()("MGET", *locks).count(b"%d" % number)
            expect(found == len(locks), f"{staying.program} holds only {found} kept keys")


@for_each_release("server: one of {} and today's show each other in /status")
def _(world, release):
    def shows_both(server):
        status, text = server.http("/status")
        expect(status == 200 and "geolru://" not in text, f"{server.program} answered {status}: {text}")
        return text.startswith("OK") and {"paris", "dublin"} <= set(text.split())

    with both_versions(world, release) as (released, today):
        old = join(released, [], "--name", "paris")
        for server in (old, join(today, [old], "--name", "dublin")):
            eventually(lambda: shows_both(server), f"{server.program} reports two healthy members", 30)


@for_each_release("server: workers of {} and of today take the URL in the other's GEOLRU.STATUS")
def _(world, release):
    code = ("import geolru, sys; cache = geolru.Cache.from_url(sys.argv[1], codec='raw'); "
            "assert cache.wait_ready(30); cache.set('key', b'value'); assert cache.drain(30)")
    with both_versions(world, release) as starters:
        for starter, package in zip(starters, (world.build, release.build)):
            client = join(starter, [], "--max-ttl", "14d").connect()
            url = re.search(r"geolru://\S+", client("GEOLRU.STATUS").decode())
            expect(url, f"{starter.program} names no URL")
            run_python(release, package, code, url[0])
            expect(client("GET", "key") == b"value", f"{starter.program} lacks the worker's set")
