"""Two servers: replication, WAIT, fetches from a neighbour, and client-side caching."""
import random

import pytest

from harness import encode
from rig import eventually


@pytest.fixture(scope="module")
def regions(shared_world):
    return shared_world.start_pair()


@pytest.fixture
def pair(regions):
    """A client of each region. Both speak RESP3, and the cluster is empty."""
    eu, us = (server.connect(3) for server in regions)
    # One flush could lose against a write that the other region made in the same millisecond.
    for client in (us, eu):
        replicated(client, "FLUSHALL")
    yield eu, us
    for server in regions:
        server.close_clients()


def replicated(client, *words):
    assert client.pipeline([words, ["WAIT", 1, 0]])[1] == 1


def test_writes_expiry_databases_and_tags_reach_the_other_region(pair):
    eu, us = pair
    eu.pipeline([["SET", "a", 1], ["GEOLRU.SET", "t", 1, "TAGS", "red"], ["SELECT", 4]])
    replicated(eu, "SET", "a", 2, "EX", 1000)
    assert us.pipeline([["GET", "a"], ["TTL", "a"], ["SELECT", 4], ["GET", "a"]]) == [b"1", -1, "OK", b"2"]
    assert 900 < us("TTL", "a") <= 1000
    us("GEOLRU.ERASETAG", "red")
    replicated(us, "FLUSHDB")
    assert eu.pipeline([["GET", "a"], ["SELECT", 0], ["MGET", "a", "t"]]) == [None, "OK", [b"1", None]]


def test_flushdb_in_database_zero_removes_evicted_keys_and_spares_the_sessions_of_another(world):
    servers = world.start_pair("--capacity", "2MiB", "--session-keys", "db2/", "--kept-keys", "db2/")
    eu, us = (server.connect() for server in servers)
    pages = [f"page:{number}" for number in range(2000)]
    eu.pipeline([["SELECT", 2], ["HSET", "ada", "cart", 1], ["SELECT", 0],
                 *(["SET", page, "p" * 2000] for page in pages)])
    replicated(eu, "FLUSHDB")
    assert us.pipeline([["EXISTS", *pages], ["KEYS", "*"], ["DEL", *pages]]) == [0, [], 0]
    assert us.pipeline([["SELECT", 2], ["HINCRBY", "ada", "cart", 1]]) == ["OK", 2]
    eventually(lambda: "database 0 was flushed" in servers[1].log())


def test_flushdb_spares_the_other_databases_after_a_restart_without_the_other_region(world):
    folder = world.folder / "eu"
    flags = ["--region", "eu", "--listen", "127.0.0.1:0", "--snapshot-dir", folder, "--connect-timeout", "1s"]
    server = world.start(*flags)
    far = world.start("--region", "america", "--listen", "127.0.0.1:0", "--seed", server.node_address())
    eventually(lambda: (folder / "members").exists() and b"america" in (folder / "members").read_bytes())
    for each in (server, far):
        each.kill()
    client = world.start(*flags).connect(3)
    eventually(lambda: "region_behind" in str(client("GEOLRU.HEALTH")))
    client.pipeline([["SELECT", 2], ["SET", "ada", "cart"], ["SELECT", 0], ["SET", "page", "old"]])
    client("FLUSHDB")
    assert client.pipeline([["GET", "page"], ["SELECT", 2], ["GET", "ada"]]) == [None, "OK", b"cart"]


def test_wait_for_a_write_that_a_neighbour_decided_needs_no_anti_entropy(world):
    flags = ("--gossip-interval", "1h", "--fetch-timeout", "20s")
    near = world.start_region(3, *flags)
    world.start("--region", "us", "--listen", "127.0.0.1:0", "--seed", near[0].node_address(), *flags)
    near[0].wait_for_links(3)
    client = near[0].connect()
    for number in range(20):
        assert client.pipeline([["INCR", f"counter:{number}"], ["WAIT", 1, 20_000]]) == [1, 1]


def test_wait_counts_regions_and_blocks_only_its_client(regions, pair):
    eu, other = pair[0], regions[0].connect()
    replicated(eu, "SET", "a", 1)
    assert eu("WAIT", 2, 50) == 1
    with regions[1].frozen():
        assert eu.pipeline([["SET", "a", 2], ["WAIT", 1, 50], ["MULTI"], ["WAIT", 1, 0], ["EXEC"]]) == [
            "OK", 0, "OK", "QUEUED", [0]]
        eu.send(encode("WAIT", 1, 0) + encode("PING"))
        assert other("GET", "a") == b"2"
    assert [eu.read(), eu.read()] == [1, "PONG"]


@pytest.mark.parametrize("write", [
    "GEOLRU.COUNT n 1 60000", "GEOLRU.ERASETAG t", "FLUSHDB", "MSET a 2 b 2", "DEL a", "INCR a", "GETDEL a",
    "EXPIRE a 100", "HSET h f 1", "RENAME a b", "EVAL redis.call('INCR',KEYS[1]) 1 a"])
def test_wait_covers_each_kind_of_write(regions, pair, write):
    eu = pair[0]
    replicated(eu, "SET", "a", 1)
    with regions[1].frozen():
        assert eu.pipeline([write.split(), ["WAIT", 1, 50]])[1] == 0
    assert eu("WAIT", 1, 0) == 1


def test_a_getdel_that_misses_writes_nothing(pair):
    eu = pair[0]
    assert eu("GETDEL", "never written") is None
    assert b"erased" not in eu("GEOLRU.WHY", "never written")


def test_our_commands_show_the_cluster(pair):
    eu, us = pair
    replicated(eu, "SET", "a", 1)
    assert b"served" in us("GEOLRU.WHY", "a") and b"(eu)" in us("GEOLRU.WHY", "a")
    assert {each["region"]: each["self"] for each in us("GEOLRU.MEMBERS")} == {b"eu": False, b"us": True}
    assert [each["region"] for each in us("GEOLRU.STALENESS")] == [b"eu"]
    assert us("GEOLRU.HEALTH")["ready"] is True


@pytest.mark.parametrize("mode", [[], ["BCAST"]], ids=["default", "BCAST"])
@pytest.mark.parametrize("change", [
    ["SET", "a", 2], ["DEL", "a"], ["INCR", "a"], ["EXPIRE", "a", 100], ["GEOLRU.ERASETAG", "red"],
    ["FLUSHALL"],
    ["FLUSHDB"],
], ids=lambda words: words[0])
@pytest.mark.parametrize("where", [0, 1], ids=["other region", "same server"])
def test_a_change_in_any_region_invalidates(regions, pair, mode, change, where):
    eu, us = pair
    replicated(eu, "GEOLRU.SET", "a", 1, "TAGS", "red")
    assert us.pipeline([["CLIENT", "TRACKING", "ON", *mode], ["GET", "a"]]) == ["OK", b"1"]
    regions[where].connect()(*change)
    assert us.invalidated() == (None if change in (["FLUSHALL"], ["FLUSHDB"]) else [b"a"])


def test_misses_expiry_and_other_databases_invalidate(pair):
    eu, us = pair
    us.pipeline([["CLIENT", "TRACKING", "ON"], ["SELECT", 2], ["MGET", "a"]])
    eu.pipeline([["SELECT", 2], ["SET", "a", 1]])
    assert us.invalidated() == [b"a"]
    # In a transaction, GET finds the key however long the server pauses after SET.
    assert us.pipeline([["MULTI"], ["SET", "brief", 1, "PX", 200], ["GET", "brief"], ["EXEC"]])[-1][1] == b"1"
    assert us.invalidated() == [b"brief"]


def test_only_the_chosen_keys_invalidate(regions, pair):
    writer = pair[1]
    options = {"read": [], "prefix": ["BCAST", "PREFIX", "p:"], "in": ["OPTIN"], "out": ["OPTOUT"]}
    clients = {name: regions[1].connect(3) for name in options}
    for name, client in clients.items():
        client.pipeline([["CLIENT", "TRACKING", "ON", "NOLOOP", *options[name]], ["GET", "p:own"],
                         ["SET", "p:own", 1] if name == "prefix" else ["PING"]])
    clients["read"]("GET", "a")
    clients["in"].pipeline([["CLIENT", "CACHING", "yes"], ["GET", "b"], ["GET", "a"]])
    clients["out"].pipeline([["CLIENT", "CACHING", "no"], ["GET", "b"], ["GET", "a"]])
    writer.pipeline([["MSET", "a", 1, "b", 1, "p:1", 1], ["SET", "a", 2]])
    for name, expected in {"read": [b"p:own", b"a"], "prefix": [b"p:1"], "in": [b"b"], "out": [b"a"]}.items():
        clients[name]("PING")
        assert [keys[0] for _, keys in clients[name].pushes] == expected, name


def test_an_invalidation_never_lands_inside_a_reply(pair):
    client = pair[0]
    replies = client.pipeline([["CLIENT", "TRACKING", "ON"], ["MULTI"], ["GET", "a"], ["SET", "a", 1],
                               ["DBSIZE"], ["EXEC"]])
    assert replies[-1] == [None, "OK", 1] and client.invalidated() == [b"a"]


def test_an_invalidation_reaches_a_client_that_is_in_wait(pair):
    eu, us = pair
    eu.pipeline([["CLIENT", "TRACKING", "ON"], ["GET", "a"], ["SET", "b", 1]])
    eu.send(encode("WAIT", 2, 0))
    us("SET", "a", 1)
    assert eu.invalidated() == [b"a"]


def test_tracking_is_refused_where_it_could_not_work(regions):
    assert "HELLO 3" in regions[0].connect()("CLIENT", "TRACKING", "ON")
    assert "no Pub/Sub" in regions[0].connect()("SUBSCRIBE", "__redis__:invalidate", "news")


def test_a_resp2_client_gets_its_invalidations_through_a_second_connection(regions, pair):
    reader, listener = regions[1].connect(), regions[1].connect()
    target = listener.pipeline([["CLIENT", "ID"], ["SUBSCRIBE", "__redis__:invalidate"]])[0]
    assert reader.pipeline([["CLIENT", "TRACKING", "ON", "REDIRECT", target], ["GET", "a"]]) == ["OK", None]
    for change, keys in ((["SET", "a", 1], [b"a"]), (["FLUSHALL"], None)):
        pair[0](*change)
        assert listener.read() == [b"message", b"__redis__:invalidate", keys]


def test_a_client_learns_that_the_receiver_of_its_invalidations_has_gone(server):
    reader, listener = server.connect(3), server.connect()
    target = listener("CLIENT", "ID")
    reader.pipeline([["CLIENT", "TRACKING", "ON", "REDIRECT", target], ["GET", "a"]])
    assert listener("QUIT") == "OK" and listener.is_closed()
    reader.pipeline([["SET", "a", 1], ["PING"]])
    assert reader.pushes == [[b"tracking-redir-broken", target]]


def test_too_many_invalidations_at_once_become_one_of_all_keys(world):
    server = world.start("--max-buffer-bytes", "64KiB")
    client = server.connect(3)
    client("CLIENT", "TRACKING", "ON", "BCAST")
    server.connect()("MSET", *(word for i in range(5000) for word in (i, 1)))
    assert client("PING") == "PONG"
    assert client.pushes[0] == [b"invalidate", None] and client.pushes[-1] == [b"invalidate", [b"4999"]]


def test_a_full_tracking_table_invalidates_what_it_forgets(world):
    client = world.start("--max-tracking-bytes", "64KiB").connect(3)
    keys = [b"key:%d" % i for i in range(2000)]
    client.pipeline([["CLIENT", "TRACKING", "ON"], *(["GET", key] for key in keys), ["PING"]])
    assert len(client.pushes) > 1000
    client.pipeline([["DEL", *keys], ["PING"]])
    assert sorted(names[0] for _, names in client.pushes) == sorted(keys)


# -- A region whose nodes are full, so that each holds only a part of the keys ----------------------------

KEYS = [b"key:%d" % i for i in range(1500)]


def value_of(key):
    return key.ljust(1000, b".")


def start_small_and_large(world):
    """Returns a node that is far too small for KEYS, and a neighbour that holds them all."""
    large = world.start("--listen", "127.0.0.1:0")
    small = world.start("--listen", "127.0.0.1:0", "--seed", large.node_address(), "--capacity", "512KiB",
                        "--fetch-timeout", "1m", "--confirm-writes=false")
    small.wait_for_links(1)
    large.connect().pipeline([["SET", key, value_of(key)] for key in KEYS])
    client = small.connect()
    for first in range(0, len(KEYS), 100):  # Writes of different keys may arrive in any order.
        questions = [["GEOLRU.WHY", key] for key in KEYS[first:first + 100]]
        eventually(lambda: all(b"(default)" in why for why in client.pipeline(questions)), "the writes")
    return small, large


def keys_elsewhere(client):
    states = client.pipeline([["GEOLRU.WHY", key] for key in KEYS])
    return [key for key, why in zip(KEYS, states) if not why.startswith(b"served")]


def test_a_full_region_that_stops_keeps_its_keys_in_its_snapshots(world):
    def start_both():
        flags = ["--listen", "127.0.0.1:0", "--capacity-entries", 1000, "--copies", 1]
        first = world.start(*flags, "--snapshot-dir", world.folder / "first")
        second = world.start(*flags, "--snapshot-dir", world.folder / "second",
                             "--seed", first.node_address())
        for server in (first, second):
            server.wait_for_links(1)
            server.wait_until_warm()  # A hand-over during the writes would reorder their uses.
        return first, second

    def keys_held():
        return len({key for client in clients for key in set(KEYS) - set(keys_elsewhere(client))})

    servers = start_both()
    clients = [server.connect() for server in servers]
    eventually(lambda: clients[0].pipeline([["SET", key, 1] for key in KEYS]) and keys_held() > 1400)
    for server in servers:
        server.stop()
    clients = [server.connect() for server in start_both()]
    eventually(lambda: all(client("DBSIZE") > 900 for client in clients))
    assert keys_held() > 1300


def test_a_count_that_was_evicted_comes_back_from_another_region(world):
    large = world.start("--listen", "127.0.0.1:0", "--region", "us")
    small = world.start("--listen", "127.0.0.1:0", "--region", "eu", "--capacity-entries", 100,
                        "--seed", large.node_address())
    small.wait_for_links(1)
    client = small.connect()
    assert client.pipeline([["GEOLRU.COUNT", "rate", 5, 86_400_000], ["SET", "a", 1], ["WAIT", 1, 0]])[0] == 5
    client.pipeline([words for key in KEYS[:150] for words in (["SET", key, 1], ["GET", key])])
    assert client("GEOLRU.COUNT", "rate", 1, 86_400_000) == 6


def test_commands_see_the_keys_that_only_a_neighbour_holds(world):
    client = start_small_and_large(world)[0].connect()
    a, b, c, d, e, *others = keys_elsewhere(client)
    assert client.pipeline([["EXISTS", a], ["SETNX", b, 1], ["TTL", c], ["EXPIRE", d, 100], ["DEL", e]]) == [
        1, 0, -1, 1, 1]
    assert len(others) > 500
    assert client.pipeline([["GET", key] for key in others]) == [value_of(key) for key in others]


def test_exists_and_del_count_keys_that_their_own_fetch_evicts(world):
    client = start_small_and_large(world)[0].connect()
    for command in ("EXISTS", "DEL"):
        keys = list(set(KEYS) - set(keys_elsewhere(client)[100:]))  # Those that are here, and 100 more.
        assert client(command, "missing", *keys) == len(keys)
    assert client("EXISTS", *keys) == 0


def test_a_get_that_waits_for_a_neighbour_blocks_nobody_else(world):
    small, large = start_small_and_large(world)
    waiting, other = small.connect(), small.connect()
    keys = keys_elsewhere(other)[:10]  # A hand-over may still bring one of them.
    with large.frozen():
        waiting.send(b"".join(encode("GET", key) for key in keys) + encode("PING"))
        eventually(lambda: b"flags=b" in other("CLIENT", "LIST"))
        assert other.pipeline([["SET", "mine", 1], ["GET", "mine"]]) == ["OK", b"1"]
    assert [waiting.read() for _ in range(11)] == [*map(value_of, keys), "PONG"]


def test_a_tracking_client_of_a_full_node_keeps_no_stale_value(world, pytestconfig):
    chance = random.Random(pytestconfig.getoption("seed"))
    small, large = start_small_and_large(world)
    reader, writer = small.connect(3), large.connect()
    reader("CLIENT", "TRACKING", "ON")
    cached = {}

    def apply_invalidations():
        for _, names in reader.pushes:
            for name in list(cached) if names is None else names:
                cached.pop(name, None)
        reader.pushes.clear()

    for step in range(1500):
        key = chance.choice(KEYS[:100] if step % 2 else KEYS)
        writer.send(encode(*chance.choice([["DEL", key], ["SET", key, value_of(b"%d" % step)], ["PING"]])))
        value = reader("GET", key)
        apply_invalidations()
        cached[key] = value
        writer.read()

    def stale_keys():
        reader("PING")
        apply_invalidations()
        # A cached miss may also stem from a fetch that failed.
        current = zip(cached, writer("MGET", *cached))
        return [key for key, value in current if cached[key] not in (value, None)]
    eventually(lambda: not stale_keys(), "the last invalidations")
    assert any(cached.values())


def test_sigterm_waits_for_the_neighbours_to_take_the_keys_but_not_beyond_the_timeout(world):
    leaving, staying = world.start_pair("--drain-timeout", "50ms", regions=("eu", "eu"))
    leaving.connect().pipeline([["SET", key, 1] for key in KEYS])
    with staying.frozen():
        leaving.stop()
    assert "drain_timeout" in leaving.log()


def test_max_ttl_caps_only_a_servers_own_writes(world):
    flags = ["--listen", "127.0.0.1:0", "--fetch-timeout", "30s"]
    servers = [world.start(*flags, "--max-ttl", "1h")]
    servers.append(world.start(*flags, "--seed", servers[0].node_address()))
    for server in servers:
        server.wait_for_links(1)
        server.wait_until_warm()
    capped, free = (server.connect() for server in servers)
    for key in (f"key:{number}" for number in range(16)):  # Each server decides some of the keys.
        assert [free("INCR", key), capped("INCR", key)] == [1, 2]
        assert [capped("TTL", key), free("TTL", key)] == [-1, -1]
        assert [free("EXPIRE", key, 20000), capped("INCR", key)] == [1, 3]
        assert capped("EXPIRE", key, 30000, "GT") == 0
        assert 19000 < capped("TTL", key) <= 20000
        assert capped("EXPIRE", key, 7200) == 1 and 3000 < free("TTL", key) <= 3600
        assert [free("PERSIST", key), capped("TTL", key)] == [1, -1]
