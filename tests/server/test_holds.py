"""Commands on several keys, and the count of a DEL, are atomic over the servers of a region."""
import collections
import concurrent.futures
import contextlib
import random
import socket
import threading
import time

import pytest

from aged import AgedServers
from harness import Error, encode
from rig import eventually, reserved_port
from test_commits import repeating
from test_region import race

TRANSFER = "for i, key in ipairs(KEYS) do redis.call('INCRBY', key, ARGV[i]) end return 'moved'"
ACCOUNTS = [f"account:{i}" for i in range(6)]


@pytest.fixture(scope="module")
def region(shared_world):
    return shared_world.start_region(3)


class Door:
    """Relays the connections to a node's port, and can reset them all."""

    def __init__(self, stack):
        self.target = stack.enter_context(reserved_port())
        self.listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        self.address = f"127.0.0.1:{self.listener.getsockname()[1]}"
        self.open, self.delay = [], 0
        stack.callback(self.listener.shutdown, socket.SHUT_RDWR)
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        with contextlib.suppress(OSError):
            while near := self.listener.accept()[0]:
                threading.Thread(target=self.relay, args=[near], daemon=True).start()

    def relay(self, near):
        with near, contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", self.target)) as far:
            self.open.append(near)
            threading.Thread(target=self.carry, args=[far, near], daemon=True).start()
            self.carry(near, far)

    def carry(self, source, sink):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(1 << 16):
                time.sleep(self.delay)
                sink.sendall(data)
            sink.shutdown(socket.SHUT_RDWR)

    def reset(self):
        while self.open:
            with contextlib.suppress(OSError):
                self.open.pop().shutdown(socket.SHUT_RDWR)


@contextlib.contextmanager
def transferring(servers, seed, moved):
    """Clients move amounts between accounts by scripts and transactions, and add them to `moved`."""
    lock = threading.Lock()

    def transfer(client, dice):
        keys = dice.sample(ACCOUNTS, dice.randint(2, 4))
        amounts = [1 - len(keys)] + [1] * (len(keys) - 1)
        if dice.random() < 0.5:
            assert client("EVAL", TRANSFER, len(keys), *keys, *amounts) == b"moved"
        else:
            changes = (["INCRBY", *each] for each in zip(keys, amounts))
            replies = client.pipeline([["MULTI"], *changes, ["EXEC"]])[-1]
            assert all(isinstance(each, int) for each in replies), replies
        with lock:
            moved.update(dict(zip(keys, amounts)))

    with contextlib.ExitStack() as stack:
        for number, server in enumerate(servers * 2):
            arguments = server.connect(), random.Random(f"{seed} {number}")
            stack.enter_context(repeating(lambda own=arguments: transfer(*own), 0.001))
        yield


def check_balances(servers, moved):
    expected = [b"%d" % moved[key] for key in ACCOUNTS]
    for client in (server.connect() for server in servers):
        eventually(lambda: client("MGET", *ACCOUNTS) == expected, "the balances")


def start_behind(world, doors):
    servers = [world.start("--region", "eu", "--listen", f"127.0.0.1:{door.target}", "--advertise",
                           door.address, "--seeds", ",".join(each.address for each in doors))
               for door in doors]
    for server in servers:
        server.wait_for_links(len(doors) - 1)
        server.wait_until_warm()
    return servers


def test_transfers_stay_whole_through_joins_stops_and_resets(world, pytestconfig):
    seed, moved = pytestconfig.getoption("seed"), collections.Counter()
    with contextlib.ExitStack() as stack:
        doors = [Door(stack) for _ in range(3)]
        servers = start_behind(world, doors)
        with transferring(servers[:2], seed, moved):
            for restarts in random.Random(seed).sample([True, False] * 3, 6):
                time.sleep(0.3)
                if restarts:
                    servers[2].stop()
                    servers[2].start()
                    servers[2].wait_until_warm()
                    continue
                for door in doors:
                    door.reset()
        check_balances(servers, moved)
        world.stop()


def test_a_transaction_is_split_if_its_deciders_are_too_slow_for_holds(world):
    with contextlib.ExitStack() as stack:
        doors = [Door(stack) for _ in range(2)]
        servers = start_behind(world, doors)
        for door in doors:
            door.delay = 0.26
        steps = [["MULTI"], *(["INCR", key] for key in ACCOUNTS), ["EXEC"]]
        replies = race(servers, lambda client: client.pipeline(steps)[-1], clients_each=1)
        assert sorted(replies) == [1] * 6 + [2] * 6
        world.stop()


def test_the_release_of_a_lock_spares_a_set_that_crosses_it(world):
    release = "if redis.call('GET', KEYS[1]) == 'old' then redis.call('DEL', KEYS[1]) end " \
              "return redis.call('INCR', KEYS[2])"
    with contextlib.ExitStack() as stack:
        doors = [Door(stack) for _ in range(2)]
        here = start_behind(world, doors)[0]
        releasing, setting = here.connect(), here.connect()
        keys = [f"lock:{i}" for i in range(16)]
        setting.pipeline([["SET", key, "old"] for key in keys])
        for door in doors:
            door.delay = 0.01
        for number, key in enumerate(keys):
            releasing.send(encode("EVAL", release, 2, key, f"releases:{key}"))
            time.sleep(0.025 if number % 2 else 0.005)  # During the writes, or during the holds.
            setting("SET", key, "new")
            assert releasing.read() == 1
        assert setting("MGET", *keys) == [b"new"] * len(keys)
        world.stop()


def test_transfers_stay_whole_while_another_region_increments(world, pytestconfig):
    moved, added = collections.Counter(), collections.Counter()
    with AgedServers(world.build, world.folder, ((4096,) * 3, (4096,)), is_aged=False) as cluster:
        other = cluster.regions[1][0].connect()

        def add():
            other.pipeline([["INCR", key] for key in ACCOUNTS])
            added.update(ACCOUNTS)
        with repeating(add, 0.001), transferring(cluster.regions[0], pytestconfig.getoption("seed"), moved):
            time.sleep(2)
        moved.update(added)
        check_balances(cluster.servers, moved)


@pytest.mark.parametrize("database", [0, 3])
def test_no_transaction_sees_half_of_another(region, database):
    def work(client):
        client("SELECT", database)
        steps = [["MULTI"], ["HINCRBY", "stock", "n", -1], ["INCR", "sold"], ["EXEC"]]
        return [tuple(client.pipeline(steps)[-1]) for _ in range(40)]
    assert sorted(race(region, work), reverse=True) == [(-n, n) for n in range(1, 241)]


def test_one_of_two_msetnx_with_a_common_key_wins(region):
    clients = [each.connect() for each in region[:2]]
    for turn in range(100):
        for client, own in zip(clients, "ab"):
            client.send(encode("MSETNX", f"{own}:{turn}", 1, f"common:{turn}", own))
        assert sorted(each.read() for each in clients) == [0, 1]


@pytest.mark.parametrize("size", [1, 300_000])
def test_one_del_redeems_a_token(region, size):
    clients = [each.connect() for each in region]
    for turn in range(20):
        clients[0]("SET", f"token:{turn}", "v" * size)
        eventually(lambda: all(each("EXISTS", f"token:{turn}") for each in clients))
        for client in clients:
            client.send(encode("DEL", f"token:{turn}"))
        assert sorted(each.read() for each in clients) == [0, 0, 1]


def test_many_long_transactions_finish_together(region):
    def work(client):
        name = client("CLIENT", "ID"), client.socket.getpeername()
        changes = (["HINCRBY", f"{name}:{i}", "n", 1] for i in range(600))
        return client.pipeline([["MULTI"], *changes, ["EXEC"]])[-1]
    assert race(region, work, clients_each=10) == [1] * 18_000


def test_a_script_that_only_reads_goes_round_a_frozen_decider(world):
    here, there = world.start_region(2, "--session-keys", "session:", "--fetch-timeout", "1m")
    keys = [f"session:{i}" for i in range(20)]
    client = here.connect()
    client.pipeline([["SET", key, 1, "EX", 100] for key in keys])
    with there.frozen():
        assert client("EVAL", "return redis.call('EXISTS', unpack(KEYS))", len(keys), *keys) == len(keys)
        assert [each["state"] for each in here.members()] == [b"alive"] * 2


def test_a_del_does_not_wait_for_a_frozen_decider(world):
    here, there = world.start_region(2, "--session-keys", "session:", "--decide-alone=false")
    sessions, plain = ([f"{prefix}:{i}" for i in range(12)] for prefix in ("session", "plain"))
    client, reader = here.connect(), here.connect()
    client.pipeline([["SET", key, 1] for key in sessions + plain])
    with there.frozen(), concurrent.futures.ThreadPoolExecutor(1) as pool:
        assert [client("DEL", key) for key in plain] == [1] * len(plain)
        counts = (["INCR", f"count:{i}"] for i in range(20))
        running = pool.submit(client.pipeline, [["MULTI"], ["DEL", *sessions], *counts, ["EXEC"]])
        eventually(lambda: reader("KEYS", "session:*") == [] or running.done())
        assert reader("DBSIZE") in (0, 20)
        assert not isinstance(running.result()[-1], Error)
        assert reader("EXISTS", *sessions, *plain) == 0
