"""FLUSHDB of database 0 removes its values from the nodes of both versions, and keeps the other databases."""
from command_lines import for_each_release
from harness import eventually, expect
from mixed_servers import join
from python import run_python
from server import both_versions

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


@for_each_release("flush: members of {} and of today apply each other's, and keep the other databases")
def _(world, release):
    with both_versions(world, release) as (released, today):
        old = join(released, [])
        pair = [old, join(today, [old])]
        for flusher in pair:
            fill(flusher)
            wait_for(pair, b"old", b"ada")
            flusher.connect()("FLUSHDB")
            wait_for(pair, None, b"ada")


@for_each_release("flush: a snapshot keeps it through an upgrade from {}")
def _(world, release):
    with both_versions(world, release) as (released, today):
        flags = ["--snapshot-dir", world.log_dir / "snapshot"]
        unaware, flusher = join(today, []), join(released, [], *flags)
        unaware.connect()("SET", "only there", "old")
        fill(flusher)
        expect(flusher.connect().pipeline([["WAIT", 1, 20], ["FLUSHDB"]])[1] == "OK", "the flush failed")
        flusher.stop()
        pair = [unaware, join(today, [unaware], *flags)]
        for client in (server.connect() for server in pair):
            eventually(lambda: client("GET", "only there") is None, "the restored flush applies", 30)
        wait_for(pair, None, b"ada")


@for_each_release("flush: followers of {} and of today drop their copies")
def _(world, release):
    with both_versions(world, release) as (_, today):
        server = join(today, [])
        port = server.connect().info("tcp_port")
        for package in (release.build, world.build):
            fill(server)
            run_python(release, package, FOLLOWER, world.log_dir.name, server.node_address(), str(port))
            wait_for([server], None, b"ada")
