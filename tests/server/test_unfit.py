"""What clients and probes see of a server that is copying, refused, withholding or cut off."""
import contextlib
import re
import time

import pytest

from harness import encode
from network import Network, routing_variables
from relay import Relay
from rig import eventually, reserved_port

FLAGS = "--sentinel-name", "cache", "--http", "any", "--session-keys", "session:"


def names_itself(server):
    with contextlib.suppress(EOFError):
        return bool(server.connect()("SENTINEL", "MASTERS"))
    return False


def test_a_long_copy_answers_loading_and_takes_invalidations(world):
    with reserved_port() as port, contextlib.closing(Relay(port, bytes_per_s=50_000)) as relay:
        source = world.start("--region", "us", "--listen", f"127.0.0.1:{port}", "--advertise", relay.address)
        filler = source.connect()
        filler.pipeline([["SET", f"page:{number}", "x" * 10_000] for number in range(2_000)])
        assert filler("MSET", "count", 7, "session:in", "Ada", "session:out", "Bob") == "OK"
        server = world.start(*FLAGS, "--region", "eu", "--seed", relay.address, "--connect-timeout", "2s")
        client = server.connect()
        for command in ["GET", "session:in"], ["INCR", "count"], ["SET", "count", 1, "NX"], ["DBSIZE"]:
            assert client(*command).startswith("LOADING")
        replies = client.pipeline([["MULTI"], ["DEL", "count"], ["SET", "count", 1], ["EXEC"]])
        assert replies[2].startswith("LOADING") and replies[3].startswith("EXECABORT")
        assert client("DEL", "session:out") in (0, 1)
        assert (server.http("/readyz")[0], names_itself(server), client.info("loading")) == (503, False, "1")
        eventually(lambda: float(client.info("loading_loaded_perc")) > 0, "progress")
        assert int(client.info("loading_eta_seconds")) > 0
        assert re.search(r"copying the data of the cluster: [1-9]\d? % done", server.http("/readyz")[1])
        relay.bytes_per_s = None
        eventually(lambda: server.http("/readyz")[0] == 200, "the copy")
        assert client.pipeline([["INCR", "count"], ["GET", "session:in"]]) == [8, b"Ada"]
        eventually(lambda: names_itself(server), "Sentinel's answer")
        eventually(lambda: filler("GET", "session:out") is None, "the logout")


@pytest.mark.parametrize("mistake", [["--max-drift", "1s"], ["--secret", "another secret of enough bytes"]])
def test_a_refused_server_is_not_ready_but_answers(world, mistake):
    secret = ["--secret", "a secret of enough bytes"]
    seed = world.start(*FLAGS, "--listen", "127.0.0.1:0", *secret)
    address = seed.node_address()
    server = world.start(*FLAGS, "--seed", address, "--connect-timeout", "1s",
                         *mistake, *secret * (mistake[0] != "--secret"))
    client = server.connect(3)
    eventually(lambda: client("GEOLRU.HEALTH")["ready"], "the end of the start")
    status, text = server.http("/readyz")
    assert status == 503 and f"these seeds refuse it: {address}" in text
    assert client("SET", "key", "value") == "OK"
    assert not names_itself(server)
    assert seed.http("/readyz")[0] == 200 and names_itself(seed)


def test_a_restored_server_is_not_ready_while_its_seed_is_silent(world):
    seed = world.start(*FLAGS, "--listen", "127.0.0.1:0")
    server = world.start(*FLAGS, "--seed", seed.node_address(), "--connect-timeout", "1s",
                         "--snapshot-dir", world.folder / "state")
    eventually(lambda: server.connect()("SET", "session:in", "Ada") == "OK", "the login")
    server.wait_for_links(1)
    server.stop()
    with seed.frozen():
        server.start()
        eventually(lambda: "seed_unreachable" in server.http("/readyz")[1], "the timeout")
        eventually(lambda: server.connect().info("loading") == "0", "the end of the start")
        status, text = server.http("/readyz")
        assert status == 503 and "for up to snapshot_max_age" in text and not names_itself(server)
    eventually(lambda: server.http("/readyz")[0] == 200 and names_itself(server), "the link")
    eventually(lambda: server.connect()("GET", "session:in") == b"Ada", "the confirmation")


def test_the_rollback_of_a_mistyped_region_leaves_no_absent_region(world):
    first, second = world.start_region(2, *FLAGS)
    with reserved_port() as port:
        flags = ["--listen", f"127.0.0.1:{port}", "--seed", first.node_address(), "--name", "third",
                 "--snapshot-dir", world.folder / "third"]
        for region in "ue", "eu":
            third = world.start(*flags, "--region", region)
            third.wait_for_links(1)
            time.sleep(2)
            if region == "ue":
                third.stop()
        time.sleep(10)  # A region is reported after 10 s.
        for server in first, second, third:
            assert server.connect(3)("GEOLRU.HEALTH")["problems"] == []


def test_a_withheld_key_is_unavailable_and_other_keys_work(world):
    with reserved_port() as one, reserved_port() as other:
        first, late = (world.start(*FLAGS, "--listen", f"127.0.0.1:{own}", "--seed", f"127.0.0.1:{seed}",
                                   "--snapshot-dir", world.folder / str(own), "--connect-timeout", "1s")
                       for own, seed in [(one, other), (other, one)])
        first.wait_for_links(1)
        late.wait_for_links(1)
        first.connect().pipeline([["MSET", "session:1", "Ada", "count", 7, "page", "old", "row", "old"],
                                  ["HSET", "cart", "tea", 1]])
        # The later server may write after the first has gone, so the first must wait for it.
        first.stop()
        late.stop()
        first.start()
        eventually(lambda: first.http("/readyz")[0] == 200, "readiness")
        client = first.connect()
        for command in (["GET", "session:1"], ["MGET", "page", "session:1"], ["EXISTS", "session:1"],
                        ["INCR", "count"], ["SET", "count", 1, "NX"], ["HSET", "cart", "milk", 1],
                        ["EXPIRE", "count", 9], ["RENAME", "count", "other"]):
            assert client(*command).startswith("TRYAGAIN"), command
        assert client.pipeline([["GET", "page"], ["SET", "page", "new"], ["DEL", "row"], ["GET", "session:2"],
                                ["INCR", "new"]]) == [None, "OK", 1, None, 1]
        late.start()
        eventually(lambda: client("GET", "session:1") == b"Ada", "the confirmation")
        assert client("MGET", "count", "page", "row") == [b"7", b"new", None]
        assert client("HLEN", "cart") == 1


def test_a_server_that_waits_for_a_late_member_is_not_ready_while_it_answers_loading(world):
    with reserved_port() as one, reserved_port() as two, reserved_port() as three:
        servers = [world.start(*FLAGS, "--listen", f"127.0.0.1:{own}", "--seed", f"127.0.0.1:{seed}",
                               "--snapshot-dir", world.folder / str(own), "--connect-timeout", "2s")
                   for own, seed in [(one, two), (two, one), (three, one)]]
        for server in servers:
            server.wait_for_links(2)
            eventually(lambda: server.http("/readyz")[0] == 200, "readiness")
            assert server.connect()("SET", "page", "old") == "OK"
        for server in servers:
            server.stop()
        first, second, _ = servers
        first.start()
        eventually(lambda: first.connect()("SET", "row", "new") == "OK", "a write to copy")
        with first.frozen():  # The second server's copy begins late, so its joining outlasts the timeout.
            second.start()
            time.sleep(1)
        eventually(lambda: second.http("/readyz")[0] == 200, "readiness")
        assert second.connect()("SET", "page", "new") == "OK"


def test_after_a_cut_linked_servers_publish_last_and_abandoned_sets_are_dropped(world):
    hosts = "127.0.1.1", "127.0.1.2", "127.0.2.1"
    with contextlib.closing(Network()) as network:
        for host in hosts:
            network.add_host(host)
        seeds = ",".join(f"{host}:{network.port}" for host in hosts)
        servers = [world.start(*FLAGS, "--listen", f"{host}:{network.port}", "--seeds", seeds,
                               environment=routing_variables(world.build, host)) for host in hosts]
        linked, _, lone = servers
        for server in servers:
            server.wait_for_links(2)
            server.wait_until_warm()
        time.sleep(0.5)  # The servers look at their neighbours four times a second.
        leaving, patient, moved = lone.connect(3), lone.connect(3), linked.connect()
        near, far = linked.connect(), lone.connect()
        for listener in near, far:
            listener("SUBSCRIBE", "+switch-master")
        assert moved("SET", "row", "old") == "OK"
        with network.cut_off(2):
            assert [far.read()[0], near.read()[0], near.read()[0]] == [b"message"] * 3
            assert moved("SET", "cart", "second") == "OK"
        leaving.send(encode("SET", "cart", "first") + encode("DEL", "row"))
        leaving.close()
        assert patient("SET", "awaited", "kept") == "OK"
        eventually(lambda: moved("MGET", "row", "awaited") == [None, b"kept"], "the two other writes")
        assert moved("GET", "cart") == b"second"


def test_a_server_with_a_changed_region_is_not_ready_until_the_former_one_has_left(world):
    former = world.start(*FLAGS, "--listen", "127.0.0.1:0", "--region", "eu")
    flags = [*FLAGS, "--seed", former.node_address(), "--snapshot-dir", world.folder / "moved"]
    server = world.start(*flags, "--region", "eu")
    server.wait_for_links(1)
    eventually(lambda: "there is none yet" in server.http("/status")[1], "the note on the file")
    server.stop()
    server = world.start(*flags, "--region", "ue")
    eventually(lambda: server.http("/readyz")[1].startswith("region changed\nregion_changed: "), "the hold")
    assert server.http("/readyz")[0] == 503
    eventually(lambda: not names_itself(server), "Sentinel's refusal")
    assert 'geolru_problem{code="region_changed"} 1' in server.http("/metrics")[1]
    assert re.search(r'it was written \d+ ms ago in region "eu"', server.http("/status")[1])
    assert server.connect()("SET", "key", "value") == "OK"
    former.stop()
    eventually(lambda: server.http("/readyz")[0] == 200 and names_itself(server), "the end of the hold")
