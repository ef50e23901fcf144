"""Sessions, tokens and counters in an aged cluster of three regions.

GEOLRU_TEST_SCALE multiplies the number of rounds. Each round has its own keys, because the nodes are small.
"""
import collections
import concurrent.futures
import contextlib
import functools
import itertools
import os
import pathlib
import tempfile
import threading
import time

import pytest

from aged import AgedServers
from rig import eventually
from test_region import race

SCALE = int(os.environ.get("GEOLRU_TEST_SCALE", 1))
# The timeout is long, so that a busy machine changes no outcome. The long max_ttl allows a long window.
FLAGS = ("--fetch-timeout", "20s", "--max-ttl", "40d")


@pytest.fixture(scope="module")
def shared_cluster(pytestconfig):
    with tempfile.TemporaryDirectory(prefix="geolru-") as folder:
        shape = ((512,) * 3, (512,) * 3, (512,))
        with AgedServers(pytestconfig.getoption("build"), pathlib.Path(folder), shape, FLAGS) as made:
            yield made


@pytest.fixture
def cluster(shared_cluster):
    yield shared_cluster
    for server in shared_cluster.servers:
        server.close_clients()


def rounds(prefix, count):
    """Yields `count` new keys for each round."""
    for turn in range(SCALE):
        yield [f"{prefix}:{turn}:{number}" for number in range(count)]


def settle(cluster):
    """Waits until all writes have reached all regions. A server's last write covers its earlier decisions."""
    others = len(cluster.regions) - 1

    def wait(server):
        with contextlib.closing(server.connect()) as client:
            assert client.pipeline([["SET", "last", 1], ["WAIT", others, 0]]) == ["OK", others]
    at_once(*(functools.partial(wait, server) for server in cluster.servers))


def at_once(*jobs):
    with concurrent.futures.ThreadPoolExecutor(len(jobs)) as pool:
        return [future.result() for future in [pool.submit(job) for job in jobs]]


@pytest.mark.parametrize("region", [0, 1], ids=["within a region", "across regions"])
def test_a_sliding_expiry_undoes_no_logout(cluster, region):
    leaving, sliding = cluster.regions[0][0].connect(), cluster.regions[region][1].connect()
    readers = [server.connect() for server in cluster.servers]
    for keys in rounds(f"session:{region}", 50):
        leaving.pipeline([["SET", key, "Ada", "EX", 1000] for key in keys])
        settle(cluster)
        assert sliding("MGET", *keys) == [b"Ada"] * len(keys)
        slides = [["EXPIRE", key, 2000 + turn] for turn in range(3) for key in keys]
        # The cut makes every slide of the other region concurrent with the logout.
        with cluster.cut_off(0) if region else contextlib.nullcontext():
            _, slid = at_once(lambda: [leaving("DEL", key) for key in keys], lambda: sliding.pipeline(slides))
        assert set(slid) <= ({1} if region else {0, 1})
        settle(cluster)
        for reader in readers:
            eventually(lambda: reader("EXISTS", *keys) == 0, "the logouts to hold")


def test_keepttl_and_expire_in_one_pipeline_beat_an_earlier_write_of_another_region(cluster):
    near, far = cluster.regions[0][0].connect(), cluster.regions[1][0].connect()
    for keys in rounds("kept", 10):
        near.pipeline([["GEOLRU.SET", key, "first", "EX", 900, "TAGS", "shop"] for key in keys])
        settle(cluster)
        with cluster.cut_off(0):
            far.pipeline([["SET", key, "earlier"] for key in keys])
            time.sleep(0.01)
            near.pipeline([words for key in keys
                           for words in (["SET", key, "later", "KEEPTTL"], ["EXPIRE", key, 600])])
        settle(cluster)
        assert near("MGET", *keys) == [b"later"] * len(keys)
        near("GEOLRU.ERASETAG", "shop")
        assert near("EXISTS", *keys) == 0


def test_no_neighbour_serves_the_old_value_after_a_reply(cluster):
    clients = [server.connect() for server in cluster.regions[0]]
    for turn in range(250 * SCALE):
        key, value = f"profile:{turn % 7}", None if turn % 5 == 4 else b"%d" % turn
        clients[turn % 3](*(("SET", key, value) if value else ("DEL", key)))
        assert [clients[(turn + other) % 3]("GET", key) for other in (1, 2)] == [value] * 2


def test_each_token_is_added_once_and_taken_once(cluster):
    region = cluster.regions[1]
    for keys in rounds("token", 100):
        def winners(words, win):
            def work(client):
                replies = client.pipeline([[words[0], key, *words[1:]] for key in keys])
                assert set(replies) <= {win, None}
                return [key for key, reply in zip(keys, replies) if reply == win]
            return sorted(race(region, work, clients_each=1))
        assert winners(["SET", "t", "NX"], "OK") == sorted(keys)
        assert winners(["GETDEL"], b"t") == sorted(keys)
        for server in region:
            server.close_clients()


@pytest.mark.parametrize("regions", [1, 2], ids=["within a region", "across regions"])
def test_no_counter_is_left_without_a_ttl(cluster, regions):
    clients = [server.connect() for region in cluster.regions[:regions] for server in region]
    for keys in rounds(f"limit:{regions}", 25):
        def limit(client):
            for key in keys:
                if client("INCR", key) == 1:
                    assert client("EXPIRE", key, 1000) == 1
        at_once(*(functools.partial(limit, client) for client in clients))
        settle(cluster)
        for client in clients:
            eventually(lambda: min(client.pipeline([["TTL", key] for key in keys])) > 0, "all TTLs")


def test_a_count_over_three_regions_is_exact_after_a_cut_has_healed(cluster):
    clients = [[server.connect() for server in region] for region in cluster.regions]
    everyone = [client for region in clients for client in region]
    window = 40 * 86_400_000
    while window - time.time() * 1000 % window < 3_600_000:
        window -= 60_000

    def count(client, amount, times=1):
        return client.pipeline([["GEOLRU.COUNT", "hits", amount, window]] * times)[-1]

    def everyone_counts():
        at_once(*(functools.partial(count, client, 1, 20) for client in everyone))
        return 20 * len(everyone)

    def everyone_sees(total):
        eventually(lambda: all(count(client, 0) == total for client in everyone), f"a count of {total}")

    total = everyone_counts()
    everyone_sees(total)
    for region in itertools.islice(itertools.cycle(range(3)), 3 * SCALE):
        with cluster.cut_off(region):
            added = everyone_counts()
            assert {count(client, 0) for client in clients[region]} == {total + 20 * len(clients[region])}
        total += added
        everyone_sees(total)


def test_a_rolling_restart_loses_no_increment(cluster):
    region, keys = cluster.regions[0], [f"total:{number}" for number in range(20)]
    sums = collections.defaultdict(list)

    def increment(client, has_restarted):
        replies = []
        while len(replies) < 200 * SCALE or not has_restarted.is_set():
            replies += zip(keys, client.pipeline([["INCR", key] for key in keys]))
        return replies

    def restart(server, has_restarted):
        try:
            cluster.restart(server)
            cluster.wait_until_warm()
        finally:
            has_restarted.set()
        return []

    for server in region:
        # A client of the stopping server could not know whether its last command was applied.
        clients, event = [other.connect() for other in region if other is not server], threading.Event()
        jobs = [functools.partial(increment, client, event) for client in clients]
        for key, reply in itertools.chain(*at_once(functools.partial(restart, server, event), *jobs)):
            sums[key].append(reply)
    print(f"{sum(map(len, sums.values()))} increments")
    for key in keys:
        assert sorted(sums[key]) == list(range(1, len(sums[key]) + 1)), key
    for server in region:
        assert server.connect()("MGET", *keys) == [b"%d" % len(sums[key]) for key in keys]


def test_values_survive_a_crash_after_wait(cluster):
    writer, survivor = cluster.regions[0][:2]
    keys = [f"waited:{number}" for number in range(100)]
    replies = writer.connect().pipeline([*(["SET", key, "v" * 200] for key in keys), ["WAIT", 1, 0]])
    assert replies[-1] >= 1
    writer.kill()
    with cluster.cut_off(0):
        assert survivor.connect()("EXISTS", *keys) == len(keys)
    cluster.restart(writer, is_crash=True)
