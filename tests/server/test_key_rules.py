"""The three lists of keys, as Redis clients see them."""
import time

import pytest
from aged import AgedServers
from rig import eventually
from test_aged_region import settle

PERIOD = 3


def life_after_del(client, database, key):
    return client.pipeline([["SELECT", database], ["DEL", key], ["SET", key, 1, "EX", 60], ["TTL", key]])[-1]


def test_an_item_can_name_a_database(world):
    client = world.start("--database-keys", "db2/cache:, db0/*", "--session-keys", "db3/",
                         "--session-keys", "s:").connect()
    assert 0 < life_after_del(client, 2, "cache:1") <= PERIOD
    assert 0 < life_after_del(client, 0, "any") <= PERIOD
    assert life_after_del(client, 3, "any") == life_after_del(client, 0, "s:1") == -2
    assert life_after_del(client, 2, "s:1") == life_after_del(client, 1, "cache:1") == 60
    status, output = world.check("--database-keys", "db16/")
    assert status != 0 and "the last database is db15" in output


def test_commands_keep_their_answers(world):
    servers = world.start_region(2, "--http", "any", "--database-keys", "row:", "--session-keys", "s:")
    client = servers[0].connect()
    for key in "row:1", "s:1":
        assert client.pipeline([["SET", key, 1], ["SET", key, 2], ["TTL", key]]) == ["OK", "OK", -1]
        assert client.pipeline([["SET", key, 3, "EX", 60], ["SET", key, 4, "KEEPTTL"], ["TTL", key],
                                ["GETDEL", key]]) == ["OK", "OK", 60, b"4"]
    for command in ["SET", "s:1", 1], ["SETEX", "s:1", 60, 1], ["SET", "s:1", 1, "EXAT", 2 ** 31]:
        assert client(*command) == "OK"
    assert client.pipeline([["HSET", "s:1", "user", "ada"], ["EXISTS", "s:1"]]) == [1, 0]
    assert sum(server.metric("session_sets_dropped_total") for server in servers) == 4


@pytest.mark.parametrize("is_local", [True, False])
def test_the_first_dropped_save_is_logged_with_its_remedy_and_without_its_id(world, is_local):
    flags = "--session-keys", "s:", "--gossip-interval", "100ms"
    server = world.start(*flags) if is_local else world.start_region(2, *flags)[0]
    for key in "s:private1", "s:private2":
        assert life_after_del(server.connect(), 0, key) == -2
        eventually(lambda: "session.use_strict_mode = 1" in server.log(), "the warning")
    time.sleep(0.5)
    assert server.log().count("dropped a save") == 1 and "s:private" not in server.log()


def test_a_lock_under_a_session_prefix_has_one_holder_right_after_its_release(world):
    clients = [server.connect() for server in world.start_region(3, "--session-keys", "s:")]
    script = "redis.call('SET', KEYS[1], 1) return redis.call('SETNX', KEYS[2], 'mine')"
    takes = (["SET", "s:lock", "mine", "NX", "EX", 30], ["SETNX", "s:lock", "mine"],
             ["EVAL", "return redis.call('SETNX', KEYS[1], 'mine')", 1, "s:lock"],
             ["MSETNX", "a", 1, "s:lock", "mine"], ["EVAL", script, 2, "a", "s:lock"])
    for take in takes:
        for own, other in zip(clients, clients[1:] + clients[:1]):
            own("DEL", "a", "s:lock")
            assert own(*take) in ("OK", 1)
            assert other("SET", "s:lock", "rival", "NX") is None and other("GET", "s:lock") == b"mine"


@pytest.mark.parametrize("size", [1, 3])
def test_removing_the_last_field_is_no_logout(world, size):
    clients = [server.connect() for server in world.start_region(size, "--session-keys", "s:")]
    script = "redis.call('SET', 'a', 1) return redis.call('HDEL', 's:1', 'cart')"
    for remove in ["HDEL", "s:1", "cart"], ["EVAL", script, 0]:
        for client in clients:
            assert client("HSET", "s:1", "cart", 1) == 1 and client(*remove) == 1
            assert [each("EXISTS", "s:1") for each in clients] == [0] * size
    assert clients[0].pipeline([["DEL", "s:1"], ["HSET", "s:1", "cart", 1], ["EXISTS", "s:1"]]) == [0, 1, 0]


def transaction(client, *commands):
    return client.pipeline([["MULTI"], *commands, ["EXEC"]])[-1]


@pytest.mark.parametrize("size", [1, 3])
def test_an_erase_and_a_write_in_one_transaction_are_a_save(world, size):
    for number, server in enumerate(world.start_region(size, "--session-keys", "s:")):
        client, key = server.connect(), f"s:{number}"
        replace = ["DEL", key], ["HGETALL", key], ["HSET", key, "new", 1], ["EXPIRE", key, 60]
        assert transaction(client, *replace) == [0, [], 1, 1]
        client("HSET", key, "old", 1)
        assert transaction(client, *replace) == [1, [], 1, 1] and client("HKEYS", key) == [b"new"]
        assert transaction(client, ["UNLINK", key], ["DEL", key], ["SET", key, 2]) == [1, 0, "OK"]
        assert transaction(client, ["GETDEL", key], ["SET", key, 3]) == [b"2", "OK"]
        assert client("GET", key) == b"3"
        # These writes store nothing, so the erase is a logout after all.
        assert transaction(client, ["DEL", key], ["SET", key, 4, "XX"], ["EXPIRE", key, 60]) == [1, None, 0]
        assert transaction(client, *replace) == [0, [], 1, 1] and client("EXISTS", key) == 0


@pytest.mark.parametrize("size", [1, 3])
def test_an_atomic_erase_is_a_logout_if_its_transaction_cannot_create_the_key(world, size):
    client = world.start_region(size, "--session-keys", "s:")[0].connect()
    for number, (name, *rest) in enumerate([["EXPIRE", 60], ["SET", 1, "XX"], ["GETEX"], ["HDEL", "cart"]]):
        for key, erase in (f"s:a{number}", ["GETDEL"]), (f"s:b{number}", ["RENAME", "other"]):
            client("SET", key, "in")
            transaction(client, [erase[0], key, *erase[1:]], [name, key, *rest])
            assert client("SET", key, "late") == "OK" and client("GET", key) is None


def test_a_counter_under_a_session_prefix_counts_on_after_its_reset(world):
    client = world.start("--session-keys", "s:").connect()
    for count in (lambda: client("EVAL", "return redis.call('INCR', 's:n')", 0),
                  lambda: transaction(client, ["INCR", "s:n"], ["EXPIRE", "s:n", 60])[0],
                  lambda: client.pipeline([["INCR", "s:n"], ["EXPIRE", "s:n", 60]])[0]):
        client("DEL", "s:n")
        assert [count(), count(), count()] == [1, 2, 3]


def test_the_matches_of_each_item_are_counted(world):
    path = world.folder / "lists.toml"
    path.write_text('session_keys = ["[s]"]\nkept_keys = ["db2/a:, b:"]\n')
    server = world.start("--config", path, "--http", "any")
    client = server.connect()
    client.pipeline([["SET", "[s]1", 1], ["SET", "s1", 1], ["SELECT", 2], ["MSET", "a:1", 1, "a:2", 1]])
    assert [item[1::2] for item in client("GEOLRU.USAGE")[-1]] == [
        [b"session_keys", b"[s]", 0, 1], [b"kept_keys", b"a:", 2, 2], [b"kept_keys", b"b:", 0, 0]]
    assert server.metric('prefix_matches_total{list="kept_keys",prefix="b:"}') == 0


def test_a_cut_of_an_aged_cluster_costs_only_the_rows_that_were_set_in_it(pytestconfig, tmp_path):
    flags = "--database-keys", "row:", "--session-keys", "s:", "--copies", 2, "--fetch-timeout", "20s"
    with AgedServers(pytestconfig.getoption("build"), tmp_path, flags=flags) as cluster:
        near, far = (region[0].connect() for region in cluster.regions)
        rows, calm, ended, kept = ([f"{name}:{number}" for number in range(10)]
                                   for name in ("row", "row:calm", "s:ended", "s:kept"))
        near.pipeline([["SET", key, "kept"] for key in calm + ended + kept])
        settle(cluster)
        time.sleep(2)
        with cluster.cut_off(1):
            near("DEL", *rows, *ended)
            time.sleep(PERIOD + 2)
            far.pipeline([["SET", key, "old"] for key in rows] + [["SET", key, "in"] for key in ended + kept])
            transaction(far, ["DEL", ended[0]], ["HSET", ended[0], "cart", 1])
            for command in ["HDEL", ended[0], "cart"], ["HSET", ended[0], "cart", 2]:
                assert far(*command) == 1
            cluster.restart(cluster.regions[0][2], is_crash=True)
            with cluster.regions[1][2].frozen():
                time.sleep(2)
        eventually(lambda: far("EXISTS", *ended) == 0, "the logouts to arrive")
        far.pipeline([["SET", key, "in"] for key in ended])
        cluster.wait_until_warm()
        eventually(lambda: far("EXISTS", *rows) == near("EXISTS", *rows) == 0, "the sweep")
        for client in near, far:
            assert client("MGET", *ended, *kept, *calm) == [None] * 10 + [b"in"] * 10 + [b"kept"] * 10
