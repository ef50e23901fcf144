"""What an operator asks a server: its usage, its slow log, statistics of commands, and to drop a client."""
import pathlib
import re
import time

import pytest

from harness import Error, encode
from rig import eventually

SLOW_SCRIPT = "local n = 0 for i = 1, 3e6 do n = n + i end return 1"


def section(client, name):
    lines = [line.split(":", 1) for line in client("INFO", name).decode().split() if ":" in line]
    return {key: dict(pair.split("=") for pair in value.split(",")) for key, value in lines}


def as_dict(pairs):
    return dict(zip(pairs[::2], pairs[1::2]))


def address_of(client):
    return dict(word.split("=") for word in client("CLIENT", "INFO").decode().split())["addr"]


def is_closed(client):
    return client.has_reply() and client.socket.recv(1) == b""


def test_usage_names_the_hot_key_with_its_database_and_metrics_do_not(world):
    server = world.start("--http", "any")
    client = server.connect()
    client.pipeline([["SELECT", 2], ["SET", "page:carol", "v"]] + [["GET", "page:carol"]] * 3000
                    + [["GET", f"typo:{i}"] for i in range(300)])
    usage = as_dict(client("GEOLRU.USAGE"))
    hottest = as_dict(usage[b"hot_keys"][0])
    assert (hottest[b"key"], hottest[b"database"]) == (b"page:carol", 2)
    assert [(kind[b"name"], kind[b"hit_ratio"]) for kind in map(as_dict, usage[b"kinds"])] == [
        (b"page", b"1.00"), (b"typo", b"0.00")]
    metrics = server.http("/metrics")[1]
    assert 'geolru_kind_misses_total{kind="typo"}' in metrics and "carol" not in metrics


@pytest.mark.parametrize("name", ["alerts.yml", "dashboard.json"])
def test_the_monitoring_files_use_only_metrics_that_a_server_has(world, name):
    text = (pathlib.Path(__file__).resolve().parents[2] / "monitoring" / name).read_text("utf-8")
    exported = re.findall(r"^geolru_\w+", world.start("--http", "any").http("/metrics")[1], re.MULTILINE)
    assert set() < set(re.findall(r"geolru_server_\w+", text)) <= set(exported)


def test_refused_commands_leave_a_bounded_trace(world):
    server = world.start("--http", "any", "--allow-flush=false")
    client = server.connect()
    invented = [[f'hunter2"{i}'] for i in range(300)] + [["sadd scard"], ["CLIENT", "hunter2"]]
    client.pipeline([["SADD", "s", 1], ["sAdd", "s", 2], ["CONFIG", "SET", "a", "b"], ["FLUSHDB"], *invented,
                     ["EVAL", "return redis.pcall('PUBLISH', 'bus', 1)", 0], ["GET"], ["HGET", "h", "f"]])
    expected = {"sadd": 2, "config|set": 1, "flushdb": 1, "publish": 1, "other": 302}
    assert section(client, "refusedstats") == {f"refusedstat_{name}": {"count": str(count)}
                                               for name, count in expected.items()}
    status, metrics, log = server.http("/status")[1], server.http("/metrics")[1], server.log()
    for name, count in expected.items():
        assert f'geolru_server_refused_commands_total{{command="{name}"}} {count}\n' in metrics
        assert re.search(rf"(?m)^{re.escape(name)} +{count}$", status)
    assert log.count("a client has sent") == len(expected) and "hunter2" not in status + metrics + log


def test_a_script_learns_that_a_library_is_missing(client):
    assert "lacks this Lua library" in client("EVAL", "return cjson.encode({})", 0)
    assert "library" not in client("EVAL", "return typo", 0)


def test_every_path_of_a_command_counts_it_once(world):
    client = world.start().connect()
    client.pipeline([["SET", "a", 1], ["SETEX", "b", 9, "x"], ["EXPIRE", "a", 9], ["MSET", "c", 1],
                     ["GET", "a"], ["GET", "b"], ["INCR", "a"], ["INCR", "b"], ["HSET", "h", "f", 1],
                     ["GET", "h"], ["GET"], ["NOSUCH"], ["MULTI"], ["STRLEN", "a"], ["EXEC"], ["KEYS", "*"],
                     ["CLIENT", "ID"], ["EVAL", "return {err = 'OWN code'}", 0],
                     ["EVAL", "return {err = 'a:b\\r\\nc'}", 0]])
    counts = {name[8:]: [int(each[field]) for field in ("calls", "rejected_calls", "failed_calls")]
              for name, each in section(client, "commandstats").items()}
    once = "set setex expire mset hset multi strlen exec keys client|id".split()
    assert counts == {"get": [3, 1, 1], "incr": [2, 0, 1], "eval": [2, 0, 2],
                      **dict.fromkeys(once, [1, 0, 0])}
    assert section(client, "errorstats") == {
        "errorstat_ERR": {"count": "4"}, "errorstat_OWN": {"count": "1"},
        "errorstat_WRONGTYPE": {"count": "1"}}
    assert b"cmdstat_" not in client("INFO") and b"cmdstat_" in client("INFO", "all")


def test_the_slow_log_names_the_script_and_its_client(world):
    server = world.start("--script-timeout", "1m", "--slowlog-threshold", "1ms")
    client = server.connect()
    client.pipeline([["CLIENT", "SETNAME", "report"], ["EVAL", SLOW_SCRIPT, 0]])
    [entry] = [each for each in client("SLOWLOG", "GET", -1) if each[3][0] == b"EVAL"]
    assert entry[3:] == [[b"EVAL", SLOW_SCRIPT.encode(), b"0"], address_of(client).encode(), b"report"]
    assert abs(entry[1] - time.time()) < 600 and entry[2] >= 1000


def test_a_slow_transaction_of_fast_commands_is_logged(world):
    client = world.start("--slowlog-threshold", "5ms").connect()
    client.pipeline([["MULTI"], *[["EVAL", "for i = 1, 1e4 do end", 0]] * 1000, ["EXEC"]])
    assert [b"EXEC"] in [entry[3] for entry in client("SLOWLOG", "GET")]


def test_scripts_cannot_crowd_out_the_codes_of_the_server(world):
    client = world.start().connect()
    client.pipeline([["EVAL", f"return {{err = 'E{i} text'}}", 0] for i in range(200)])
    client.pipeline([["HSET", "h", "f", 1], ["GET", "h"]])
    codes = section(client, "errorstats")
    assert len(codes) == 130 and "errorstat_WRONGTYPE" in codes


def test_the_slow_log_is_bounded_short_and_free_of_passwords(world):
    client = world.start("--slowlog-threshold", "0", "--password", "hunter2").connect()
    client.pipeline([["AUTH", "hunter3"], ["HELLO", 2, "AUTH", "default", "hunter2"],
                     ["AUTH", "default", "hunter2"], ["CONFIG", "SET", "requirepass", "hunter2"]])
    client("SET", "k", "v" * 1000)
    client("DEL", *range(40))
    log = [entry[3] for entry in client("SLOWLOG", "GET", -1)]
    assert "hunter" not in str(log) and [b"AUTH", b"(redacted)"] in log
    assert log[0][30:] == [b"29", b"... (10 more arguments)"]
    assert log[1][2] == b"v" * 128 + b"... (872 more bytes)"
    client.pipeline([["PING"]] * 200)
    assert client("SLOWLOG", "LEN") == 128 and len(client("SLOWLOG", "GET")) == 10
    assert isinstance(client("SLOWLOG", "GET", -2), Error)
    assert client("SLOWLOG", "RESET") == "OK" and client("SLOWLOG", "LEN") == 1


@pytest.mark.parametrize("words", [["SET", "k", "1"], ["INCR", "k"],
                                   ["EVAL", "return redis.call('incr', 'k')", 0]])
def test_a_time_includes_the_wait_for_a_frozen_neighbour(world, words):
    first, second = world.start_region(2, "--fetch-timeout", "1m", "--slowlog-threshold", "200ms")
    client = first.connect()
    with second.frozen():
        client.send(encode(*words))
        time.sleep(0.4)
    client.read()
    assert [entry[3][0] for entry in client("SLOWLOG", "GET")].count(words[0].encode()) == 1
    counts = section(client, "commandstats")[f"cmdstat_{words[0].lower()}"]
    assert counts["calls"] == "1" and int(counts["usec"]) >= 200_000


def test_client_kill_ends_exactly_the_named_connections(world):
    server = world.start()
    operator, by_id, by_address, waiting, bystander = (server.connect() for _ in range(5))
    assert operator("CLIENT", "KILL", "ID", by_id("CLIENT", "ID"), "ADDR", address_of(bystander)) == 0
    number = by_id("CLIENT", "ID")
    kill = ["CLIENT", "KILL", "ID", number]
    assert operator.pipeline([kill, kill, ["CLIENT", "LIST", "ID", number]]) == [1, 0, b""]
    assert operator("CLIENT", "KILL", address_of(by_address)) == "OK"
    address = address_of(waiting)
    waiting.send(encode("WAIT", 1, 0))
    eventually(lambda: operator.info("blocked_clients") == "1", "the WAIT")
    assert operator("CLIENT", "KILL", "ADDR", address) == 1
    for client in (by_id, by_address, waiting):
        eventually(lambda: is_closed(client), "the end of the connection")
    assert operator("CLIENT", "KILL", "127.0.0.1:1") == "ERR No such client"
    for words in (["ID", 0], ["SKIPME", "no"], ["TYPE", "normal"], ["ID", 1, "ADDR"]):
        assert isinstance(operator("CLIENT", "KILL", *words), Error)
    own = operator("CLIENT", "ID")
    assert [operator("CLIENT", "KILL", "ID", own, *more) for more in ([], ["SKIPME", "no"])] == [0, 1]
    eventually(lambda: is_closed(operator), "the end of its own connection")
    assert bystander("PING") == "PONG"


def test_the_transaction_of_a_killed_client_is_counted_and_logged_with_its_address(world):
    first, second = world.start_region(2, "--fetch-timeout", "1m", "--slowlog-threshold", "200ms")
    client, operator = first.connect(), first.connect()
    address = address_of(client)
    client.pipeline([["MULTI"], *(["INCR", f"counter:{i}"] for i in range(40))])
    with second.frozen():
        client.send(encode("EXEC"))
        eventually(lambda: "cmdstat_exec" in section(operator, "commandstats"), "the transaction to begin")
        assert operator("CLIENT", "KILL", "ADDR", address) == 1
        time.sleep(0.4)
    entry = [[b"EXEC"], address.encode()]
    eventually(lambda: entry in [each[3:5] for each in operator("SLOWLOG", "GET", -1)], "the entry of EXEC")
    assert section(operator, "commandstats")["cmdstat_incr"]["calls"] == "40"
