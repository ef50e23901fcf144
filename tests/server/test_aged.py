"""The server in an aged cluster: which commands ask another region, and other files' tests again."""
import itertools
import pathlib
import random
import tempfile
import time

import pytest

import test_cluster
import test_commands
import test_scripts
from aged import VALUE, AgedServers
from network import ONE_WAY_SECONDS
from rig import eventually


def make_cluster(config, **shape):
    with tempfile.TemporaryDirectory(prefix="geolru-") as folder:
        with AgedServers(config.getoption("build"), pathlib.Path(folder), **shape) as made:
            yield made


@pytest.fixture(scope="module")
def aged(pytestconfig):
    yield from make_cluster(pytestconfig)


@pytest.fixture
def aged_with_stubs(pytestconfig):
    """Even in a flood, a key that is evicted within `max_drift` of its write leaves a stub."""
    yield from make_cluster(pytestconfig, flags=("--max-drift", "9s"))


@pytest.fixture
def edge_and_centre(pytestconfig):
    yield from make_cluster(pytestconfig, capacities=((256, 256), (8192, 8192, 8192)), is_aged=False)


def keys_of(prefix, count):
    return [f"{prefix}:{number}" for number in range(count)]


def test_the_gets_of_a_cache_aside_client_stay_in_its_region(aged, pytestconfig):
    chance = random.Random(pytestconfig.getoption("seed"))
    keys = keys_of("row", 20_000)
    weights = list(itertools.accumulate(rank ** -0.9 for rank in range(1, len(keys) + 1)))
    clients = [server.connect() for server in aged.servers]

    def read(count):
        """Returns the numbers of misses, and of GETs that took as long as a round trip."""
        misses = slow = 0
        for client, key in zip(itertools.cycle(clients), chance.choices(keys, cum_weights=weights, k=count)):
            began = time.monotonic()
            value = client("GET", key)
            slow += time.monotonic() - began >= 2 * ONE_WAY_SECONDS
            if value is None:
                misses += 1
                client("SET", key, VALUE)
        return misses, slow

    # Keys that were read before leave stubs, for which a fetch begins optimistic.
    for first in range(0, 4000, 100):
        chance.choice(clients).pipeline([["SET", key, VALUE] for key in keys[first:first + 100]])
        time.sleep(0.01)
    aged.push_out()
    read(500)
    with aged.counting("remote_fetches") as counted:
        misses, slow = read(1000)
    # Requests include those of the background, and slow GETs those that a busy machine delayed.
    assert misses > 300 and min(counted["remote_fetches"], slow) <= 30, (misses, counted, slow)


def test_a_pipeline_of_dels_asks_no_other_region(aged_with_stubs):
    aged = aged_with_stubs
    client, evicted = aged.regions[0][0].connect(), keys_of("evicted", 50)
    writer = aged.regions[1][0].connect()
    assert writer.pipeline([*(["SET", key, VALUE] for key in evicted), ["WAIT", 1, 0]])[-1] == 1
    aged.push_out()
    whys = client.pipeline([["GEOLRU.WHY", key] for key in evicted])
    assert not any(why.startswith(b"served") for why in whys)
    with aged.counting("remote_fetches") as counted:
        assert client.pipeline([["DEL", key] for key in evicted]) == [1] * 50, whys
        assert client.pipeline([["UNLINK", key] for key in keys_of("unknown", 50)]) == [0] * 50
    assert counted["remote_fetches"] == 0


def test_dels_of_keys_with_fingerprints_ask_no_other_region(aged):
    client, writer = aged.regions[0][0].connect(), aged.regions[1][0].connect()
    floods = itertools.count()

    def keys_without_stubs():
        keys = keys_of(f"flooded{next(floods)}", 50)
        assert writer.pipeline([*(["SET", key, VALUE] for key in keys), ["WAIT", 1, 0]])[-1] == 1
        time.sleep(0.7)  # Longer than `max_drift` + 100 ms.
        aged.push_out()
        # With a stub, the answer would name the write.
        return [key for key in keys if client("GEOLRU.WHY", key) == b"evicted"]

    keys = eventually(keys_without_stubs)
    with aged.counting("remote_fetches") as counted:
        assert client.pipeline([*(["DEL", key] for key in keys), ["WAIT", 1, 0]])[-1] == 1
    assert counted["remote_fetches"] == 0
    assert all(writer("GEOLRU.WHY", key).startswith(b"erased") for key in keys)


@pytest.mark.parametrize("is_crash", [False, True], ids=["stop", "crash"])
def test_a_restarted_server_takes_no_held_key_for_absent(aged, is_crash):
    writer, server = aged.regions[0][0].connect(), aged.regions[1][1]
    # Each neighbour reads the keys, so that they survive the crash of their owner.
    test_cluster.replicated(writer, "MSET", "session", "Ada", "job", "first", "quota", 5000)
    wanted = [b"Ada", b"first", b"5000"]
    for neighbour in aged.regions[1]:
        reader = neighbour.connect()
        eventually(lambda: reader("MGET", "session", "job", "quota") == wanted)
    aged.restart(server, is_crash)
    commands = [["GET", "session"], ["SET", "job", "second", "NX"], ["INCR", "quota"]]
    assert server.connect().pipeline(commands) == [b"Ada", None, 5001]
    aged.wait_until_warm()


def test_a_small_region_finds_the_values_of_a_large_one_also_without_their_stubs(edge_and_centre):
    edge, centre = edge_and_centre.regions
    writer, keys = centre[0].connect(), keys_of("row", 5000)
    for first in range(0, len(keys), 100):
        writer.pipeline([["SET", key, VALUE] for key in keys[first:first + 100]])
        time.sleep(0.02)
    assert writer("WAIT", 1, 0) == 1
    edge_and_centre.wait_until_stubs_are_forgotten(edge)
    for server, part in zip(edge, (keys[::2], keys[1::2])):
        client = server.connect()

        def without_a_trace():
            whys = client.pipeline([["GEOLRU.WHY", key] for key in part[:100]])
            return [key for key, why in zip(part, whys) if b"(region-2)" not in why]
        eventually(lambda: len(without_a_trace()) == 100, "the oldest stubs to go", every=0.2)
        # Misses of keys that exist nowhere must not teach the region to stop asking.
        assert client("MGET", *keys_of("absent", 100)) == [None] * 100
        for some in (part[:100], part[-700:-600]):
            replies = [client("MGET", *some[first:first + 20]) for first in range(0, 100, 20)]
            assert sum(values.count(VALUE) for values in replies) >= 97


# -- The tests of other files, with these fixtures in place of theirs -------------------------------------

@pytest.fixture
def regions(aged):
    """A server of each region; the second has restarted. The cluster is full of the past and nothing else."""
    client = aged.servers[0].connect()
    for database in range(5):
        if keys := client.pipeline([["SELECT", database], ["KEYS", "*"]])[1]:
            assert client.pipeline([["DEL", *keys], ["WAIT", 1, 0]])[1] == 1
    for server in aged.servers:
        server.close_clients()
    return aged.regions[0][1], aged.regions[1][2]


@pytest.fixture
def pair(regions):
    return [server.connect(3) for server in regions]


@pytest.fixture
def server(regions):
    return regions[1]


# These need neither an empty server nor much room. The last one flushes, which ends the cluster's age.
AGAIN = [
    test_commands.test_incr_and_keepttl_keep_the_exact_expiry,
    test_commands.test_incr_is_atomic_among_the_clients_of_one_server,
    test_commands.test_randomkey_finds_the_keys_of_its_database,
    test_commands.test_a_copy_belongs_to_its_own_database_and_never_drops_tags,
    test_commands.test_tags_survive_expire_and_incr,
    test_commands.test_reset_and_quit,
    test_commands.test_requests_may_be_split_anywhere,
    test_scripts.test_scripts_use_the_database_of_their_client_and_keep_tags,
    test_cluster.test_writes_expiry_databases_and_tags_reach_the_other_region,
    test_cluster.test_a_getdel_that_misses_writes_nothing,
    test_cluster.test_misses_expiry_and_other_databases_invalidate,
    test_cluster.test_only_the_chosen_keys_invalidate,
    test_cluster.test_an_invalidation_never_lands_inside_a_reply,
    test_commands.test_flushdb_empties_one_database_and_flushall_all,
]
globals().update({test.__name__: test for test in AGAIN})
