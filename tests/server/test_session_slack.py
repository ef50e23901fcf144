"""The setting session_slack: which renewals are skipped, and what they cost."""
import contextlib
import os
import pathlib
import subprocess
import time

import pytest
from harness import World, encode
from rig import eventually

FLAGS = "--session-keys", "s:", "--session-slack", "1m", "--http", "any"
KEYS = [f"s:{number}" for number in range(30)]


def renewals(key, seconds):
    """Returns each form of a renewal as a pipeline, with its last reply if the key is there, and if not."""
    expire = ["EXPIRE", key, seconds]
    script = "return redis.call('EXPIRE', KEYS[1], ARGV[1])"
    return [([expire], 1, 0), ([["PEXPIRE", key, seconds * 1000]], 1, 0), ([[*expire, "XX"]], 1, 0),
            ([["GETEX", key, "EX", seconds]], b"in", None),
            ([["MULTI"], ["GET", key], expire, ["EXEC"]], [b"in", 1], [None, 0]),
            ([["EVAL", script, 1, key, seconds]], 1, 0)]


def messages(servers):
    return sum(server.metric("frames_out_total") for server in servers)


def wait_until_renewals_are_free(servers):
    """A server asks the decider until it is in step with its neighbours."""
    clients = [server.connect() for server in servers]

    def are_free():
        clients[0].pipeline([["SET", key, "in", "EX", 3590] for key in KEYS])
        before = messages(servers)
        replies = [client("EXPIRE", key, 3600) for client in clients for key in KEYS * 3]
        assert set(replies) == {1}
        return messages(servers) - before < len(replies) / 5
    eventually(are_free, "renewals without messages")
    return clients


def decisions(servers):
    return [server.metric("decisions_total") for server in servers]


class GatedRegion:
    """Two servers. The event loop of the first can be stopped between two commands of one pipeline."""

    def __init__(self, world):
        source, library = pathlib.Path(__file__).with_name("float_gate.c"), world.folder / "float_gate.so"
        subprocess.run(["cc", "-std=c23", "-shared", "-fPIC", "-o", library, source, "-ldl"], check=True)
        self.gate = world.folder / "gate"
        os.mkfifo(self.gate)
        flags = "--region", "eu", "--listen", "127.0.0.1:0", "--fetch-timeout", "1m", *FLAGS
        gated = world.start(*flags, environment={"LD_PRELOAD": str(library), "FLOAT_GATE": str(self.gate),
                                                 "ASAN_OPTIONS": "verify_asan_link_order=0"})
        self.servers = [gated, world.start(*flags, "--seed", gated.node_address())]
        for server in self.servers:
            server.wait_for_links(1)
            server.wait_until_warm()
        self.client, self.other = (server.connect() for server in self.servers)

    def open_gate_for_writing(self):
        """Returns None until the server waits at the gate."""
        with contextlib.suppress(OSError):
            return os.open(self.gate, os.O_WRONLY | os.O_NONBLOCK)

    def renew(self, key, meanwhile):
        """Calls `meanwhile` after the server has read the session, and before it answers the renewal."""
        # The second command fails, so it needs no decider.
        self.client.send(encode("EXPIRE", key, 3600) + encode("INCRBYFLOAT", "number", "gate"))
        gate = eventually(self.open_gate_for_writing, "the server at the gate", every=0.001)
        try:
            meanwhile()
        finally:
            os.close(gate)
        reply = self.client.read()
        assert "not a valid float" in self.client.read()
        return reply

    def log_in(self, key):
        """Returns once the first server renews the session without a decider."""
        def is_free():
            self.client("SET", key, "in", "EX", 3590)
            before = decisions(self.servers)
            assert self.renew(key, lambda: None) == 1
            return decisions(self.servers) == before
        eventually(is_free, "a renewal without a decider")


@pytest.mark.parametrize("key, held, wished, is_skipped", [
    ("s:1", 3550, 3600, True), ("s:1", 3539, 3600, False),  # The setting is the limit.
    ("s:1", 310, 320, True), ("s:1", 299, 320, False),  # A sixteenth is the limit.
    ("s:1", 3630, 3600, False), ("other", 3590, 3600, False)])
def test_only_a_slight_renewal_of_a_session_is_skipped(world, key, held, wished, is_skipped):
    client = world.start(*FLAGS).connect()
    for commands, reply, _ in renewals(key, wished):
        before = client.pipeline([["SET", key, "in", "EX", held], ["PEXPIRETIME", key]])[1]
        assert client.pipeline(commands)[-1] == reply
        assert (client("PEXPIRETIME", key) == before) == is_skipped, commands


def test_a_first_ttl_a_deadline_and_the_ttl_of_a_changed_value_are_exact(world):
    client = world.start(*FLAGS, "--max-ttl", "1h").connect()
    client("SET", "s:1", 1)
    time.sleep(0.01)
    assert client("EXPIRE", "s:1", 3600) == 1 and client("TTL", "s:1") > 0
    at = int(time.time()) + 1800
    for command in ["EXPIREAT", "s:1", at], ["GETEX", "s:1", "EXAT", at]:
        assert client.pipeline([["SET", "s:1", 1, "EX", 1790], command, ["EXPIRETIME", "s:1"]])[-1] == at
    for command in ["INCR", "s:1"], ["PERSIST", "s:1"], ["EXPIRE", "s:1", 3000]:
        client("SET", "s:1", 1, "EX", 1770)
        assert client.pipeline([command, ["EXPIRE", "s:1", 1800], ["TTL", "s:1"]])[-1] > 1770


def test_every_renewal_is_written_by_default(world):
    client = world.start("--session-keys", "s:").connect()
    client("SET", "s:1", "in", "EX", 3570)
    assert client("EXPIRE", "s:1", 3600) == 1 and client("TTL", "s:1") > 3570


@pytest.mark.parametrize("confirms", [True, False])
def test_a_skipped_renewal_finds_no_session_that_has_ended(world, confirms):
    servers = world.start_region(3, *FLAGS, "--fetch-timeout", "1m", f"--confirm-writes={confirms}")
    clients = wait_until_renewals_are_free(servers) if confirms else [each.connect() for each in servers]
    first, second = clients[:2]

    def await_copies(key, count):
        eventually(lambda: all(each("EXISTS", key) == count for each in clients), "the write to arrive")
    for form in range(len(renewals("", 0))):
        for number, end in enumerate((["DEL"], ["GETDEL"], ["PEXPIRE", 0], ["FLUSHALL"])):
            for is_own in True, False:
                key = f"s:{form}:{number}:{is_own}"
                commands, there, gone = renewals(key, 3600)[form]
                ending = end if end == ["FLUSHALL"] else [end[0], key, *end[1:]]
                first("SET", key, "in", "EX", 3590)
                await_copies(key, 1)
                assert first.pipeline(commands)[-1] == there
                if is_own and confirms:
                    commands = [ending, *commands]
                elif confirms or end == ["GETDEL"]:  # Without confirmations, only the decider knows at once.
                    second(*ending)
                else:
                    second(*ending)
                    await_copies(key, 0)
                assert first.pipeline(commands)[-1] == gone, (ending, commands)
    first("SET", "s:brief", "in", "PX", 50)
    time.sleep(0.06)
    assert second("PEXPIRE", "s:brief", 60_000) == 0


def test_a_server_that_a_logout_has_skipped_asks_the_decider(world):
    servers = world.start_region(3, *FLAGS)
    first = wait_until_renewals_are_free(servers)[0]
    late = [servers[2].connect() for _ in KEYS]
    assert all(client("PING") for client in late)
    with servers[2].frozen():
        # The logout waits behind these writes when the server resumes.
        first.pipeline([["SET", f"page:{number}", "x" * 1000] for number in range(3000)])
        assert first("DEL", *KEYS) == len(KEYS)
        for client, key in zip(late, KEYS):
            client.send(encode("EXPIRE", key, 3600))
    # The server is itself the decider of a third of the keys. For those it is as late without the setting.
    assert sum(client.read() for client in late) < len(KEYS) * 0.85


def test_a_logout_between_the_read_and_the_answer_ends_a_skipped_renewal(world):
    region = GatedRegion(world)
    # On a busy machine, the gate may count as a stall, which makes the server ask the decider anyway.
    for key in KEYS[:5]:
        region.log_in(key)
        assert region.renew(key, lambda: region.other("DEL", key)) == 0


def test_a_server_that_has_stalled_since_its_last_pulse_asks_the_decider(world):
    region = GatedRegion(world)
    region.log_in("s:1")
    before = sum(decisions(region.servers))
    assert region.renew("s:1", lambda: time.sleep(0.25)) == 1  # A stall begins at 200 ms.
    assert sum(decisions(region.servers)) == before + 1


@pytest.mark.parametrize("then", ["'GET', KEYS[2]", "'SET', KEYS[2], 1"])
def test_a_script_that_skips_a_renewal_first_asks_the_decider_of_the_session(world, then):
    def deciders(*command):
        before = decisions(servers)
        assert client(*command) == 1
        return [new > old for new, old in zip(decisions(servers), before)]

    servers = world.start_region(2, *FLAGS, "--fetch-timeout", "1m")
    client = servers[0].connect()
    script = f"local found = redis.call('EXPIRE', KEYS[1], 3600); redis.call({then}); return found"
    # Some sessions have another decider than the page.
    for key in KEYS:
        client("SET", key, "in", "EX", 1000)
        own = deciders("EXPIRE", key, 3590)
        expiry = client("PEXPIRETIME", key)
        assert deciders("EVAL", script, 2, key, "page")[own.index(True)]
        assert client("PEXPIRETIME", key) == expiry


def test_a_server_that_lacks_the_session_skips_its_renewal_too(world):
    large = world.start("--region", "eu", "--listen", "127.0.0.1:0", *FLAGS)
    small = world.start("--region", "eu", "--listen", "127.0.0.1:0", "--seed", large.node_address(),
                        "--capacity", "512KiB", *FLAGS)
    for server in large, small:
        server.wait_for_links(1)
        server.wait_until_warm()
    writer, client = large.connect(), small.connect()
    keys = [f"s:{number}" for number in range(300)]
    writer.pipeline([["SET", key, "x" * 3000, "EX", 3590] for key in keys])
    before = writer.pipeline([["PEXPIRETIME", key] for key in keys])
    assert client("DBSIZE") < len(keys)
    assert [client("EXPIRE", key, 3600) for key in keys] == [1] * len(keys)
    assert writer.pipeline([["PEXPIRETIME", key] for key in keys]) == before


def test_a_skipped_renewal_counts_as_a_use(world):
    server = world.start(*FLAGS, "--capacity", "1MiB", "--eviction", "lru")
    client = server.connect()
    client("SET", "s:1", "in", "EX", 3599)
    for turn in range(40):
        client.pipeline([["SET", f"page:{turn}:{number}", "x" * 2000] for number in range(50)])
        assert client("EXPIRE", "s:1", 3600) == 1
        time.sleep(0.01)


@pytest.mark.parametrize("seconds", [3600, 7200])
def test_a_renewal_that_max_ttl_keeps_from_adding_time_is_skipped(world: World, seconds: int) -> None:
    def values_sent() -> float:
        return sum(server.metric("values_out_total") for server in servers)

    servers = world.start_region(2, *FLAGS, "--max-ttl", "1h", "--session-slack", "50ms",
                                 "--fetch-timeout", "1m")
    client = servers[0].connect()
    client("SET", "s:1", "in", "EX", seconds)
    at = int(time.time()) + seconds + 1
    client("EXPIREAT", "s:1", at)  # The SET may have ended a millisecond short of the limit.
    time.sleep(0.1)
    before = values_sent()
    deadlines = [([["EXPIREAT", "s:1", at]], 1, 0), ([["GETEX", "s:1", "EXAT", at]], b"in", None)]
    for commands, reply, _ in renewals("s:1", seconds) + deadlines:
        assert client.pipeline(commands)[-1] == reply
        assert values_sent() == before, commands


@pytest.mark.parametrize("flags, age, reach_ms", [
    (["--max-ttl", "1h"], 0.1, 3_600_000 - 1),  # Without replication, every renewal gets its whole TTL.
    (["--max-ttl", "8s", "--listen", "127.0.0.1:0"], 0.6, 7_500 - 1)])
def test_a_renewal_near_max_ttl_is_written_once_it_adds_the_slack(world: World, flags: list[str], age: float,
                                                                  reach_ms: int) -> None:
    client = world.start(*flags, *FLAGS, "--session-slack", "50ms").connect()
    client("SET", "s:1", "in", "EX", 3600)
    time.sleep(age)
    asked_at_ms = int(time.time() * 1000)
    assert client("EXPIRE", "s:1", 3600) == 1
    assert client("PEXPIRETIME", "s:1") > asked_at_ms + reach_ms - 50
