"""FLUSHDB of database 0 removes its values from the nodes of every release.

Release 0.7 and later ones apply the flush, and keep the other databases. Earlier releases ignore it, so
today's nodes must protect them. Those cases run only with --all-releases.
"""
from command_lines import for_each_release
from harness import eventually, expect
from mixed_followers import WITH_FOLLOWERS
from mixed_servers import IN_REGION, WITH_ATOMIC_CALLS, join
from python import run_python
from release import RELEASES
from server import both_versions

BEFORE_FLUSHES = [each for each in WITH_ATOMIC_CALLS if each in RELEASES[:6]]
WITH_FLUSHES = [each for each in RELEASES[6:] if each.is_built]
FOLLOWER = r"""
import geolru, socket, sys, time
cache = geolru.Cache(cluster=sys.argv[1], region='eu', seeds=[sys.argv[2]], follow=True, codec='raw')
assert cache.wait_ready(30) and cache.fetch('page') == b'old' and cache.get('page') == b'old'
with socket.create_connection(('127.0.0.1', int(sys.argv[3]))) as server:
    server.sendall(b'FLUSHDB\r\n')
    assert server.recv(5) == b'+OK\r\n'
deadline = time.monotonic() + 30
while cache.get('page') is not None:
    assert time.monotonic() < deadline, 'the copy stays'
    time.sleep(0.01)
"""


def fill(server):
    server.connect().pipeline([["SET", "page", "old"], ["SELECT", 2], ["SET", "session", "ada"]])


def wait_for(servers, page, session):
    for server in servers:
        client = server.connect()
        reads = [["SELECT", 0], ["GET", "page"], ["SELECT", 2], ["GET", "session"]]
        eventually(lambda: client.pipeline(reads)[1::2] == [page, session],
                   f"{server.program} has {page} and {session}", 30)


@for_each_release("flush: members of {} and of today apply each other's, and keep the other databases",
                  WITH_FLUSHES)
def _(world, release):
    with both_versions(world, release) as (released, today):
        old = join(released, [])
        pair = [old, join(today, [old])]
        for flusher in pair:
            fill(flusher)
            wait_for(pair, b"old", b"ada")
            flusher.connect()("FLUSHDB")
            wait_for(pair, None, b"ada")


@for_each_release("flush: a snapshot keeps it through an upgrade from {} and a rollback", WITH_FLUSHES)
def _(world, release):
    with both_versions(world, release) as starters:
        for number, (before, after) in enumerate((starters, starters[::-1])):
            flags = ["--snapshot-dir", world.log_dir / f"snapshot-{number}"]
            unaware, flusher = join(after, []), join(before, [], *flags)
            unaware.connect()("SET", "only there", "old")
            fill(flusher)
            expect(flusher.connect().pipeline([["WAIT", 1, 20], ["FLUSHDB"]])[1] == "OK", "the flush failed")
            flusher.stop()
            pair = [unaware, join(after, [unaware], *flags)]
            for client in (server.connect() for server in pair):
                eventually(lambda: client("GET", "only there") is None, "the restored flush applies", 30)
            wait_for(pair, None, b"ada")
            for server in pair:
                server.stop()


@for_each_release("flush: beside a member of {}, it clears all databases and logs why", BEFORE_FLUSHES)
def _(world, release):
    with both_versions(world, release) as (released, today):
        old = join(released, [], "--name", "paris")
        new = join(today, [old])
        fill(new)
        wait_for([old], b"old", b"ada")
        new.connect()("FLUSHDB")
        wait_for([old, new], None, None)
        eventually(lambda: 'all databases, because the member "paris"' in new.log(), "the warning", 30)
        old.stop()
        fill(new)
        new.connect()("FLUSHDB")
        wait_for([new], None, b"ada")


@for_each_release("flush: a member of {} that links later drops only the flushed values", BEFORE_FLUSHES)
def _(world, release):
    with both_versions(world, release) as (released, today):
        old, new = join(released, []), join(today, [])
        old.connect()("SET", "page", "old")
        fill(new)
        old.connect()("SET", "only there", "old")
        expect(new.connect().pipeline([["WAIT", 1, 20], ["FLUSHDB"]])[1] == "OK", "the flush failed")
        servers = [old, new, join(today, [old, new])]
        for client in (server.connect() for server in servers):
            eventually(lambda: client("GET", "only there") is None, "the flush applies", 30)
        wait_for(servers, None, b"ada")


def roll_back(world, release, both):
    first, second = (["--name", name, "--snapshot-dir", world.log_dir / name] for name in ("paris", "dublin"))
    with both_versions(world, release) as (released, today):
        flusher = join(today, [], *first)
        other = join(today, [flusher], *second)
        fill(flusher)
        wait_for([other], b"old", b"ada")
        other.stop()
        flusher.connect()("FLUSHDB")
        if both:
            flusher.stop()
            flusher = released.start(*IN_REGION, *first)
        other = released.start(*IN_REGION, "--seed", flusher.node_address(), *second)
        clients = [other.connect(), flusher.connect()]

        def has_resynced():
            expect(all(each("GET", "page") is None for each in clients), "a flushed value is served")
            return "values in a resync" in other.log()

        eventually(has_resynced, "the resync", 30)
        wait_for([other, flusher], None, b"ada")


@for_each_release("flush: a member that missed it rolls back to {} with its snapshot", BEFORE_FLUSHES)
def _(world, release):
    roll_back(world, release, both=False)


@for_each_release("flush: its writer and a member that missed it both roll back to {}", BEFORE_FLUSHES)
def _(world, release):
    roll_back(world, release, both=True)


@for_each_release("flush: followers of {} and of today drop their copies", WITH_FOLLOWERS)
def _(world, release):
    with both_versions(world, release) as (_, today):
        server = join(today, [])
        port = server.connect().info("tcp_port")
        for package in (release.build, world.build):
            fill(server)
            run_python(release, package, FOLLOWER, world.log_dir.name, server.node_address(), str(port))
            wait_for([server], None, b"ada")
