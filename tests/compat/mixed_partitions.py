"""Servers of a release and of today's build agree on the sessions that both sides of a partition changed.

Each side is a region with one server of either version. Releases may choose different versions for their
amendments, so the cases accept either side's value and TTL, as long as all servers have the same.
"""
import contextlib
import dataclasses
import itertools

from command_lines import for_each_release
from harness import eventually, expect, let_clocks_pass, poll
from mixed_clusters import FAILURES, PATIENCE
from server import both_versions, import_as, servers

relay = import_as("region_relay", "tests/support/network.py")

# With `reach`, a read cannot repair a difference between the regions. With the long timeout, a busy machine
# does not make a server skip its neighbour.
FLAGS = ["--session-keys", "session:", "--kept-keys", "session:", "--reach", "region", "--http", "any",
         "--fetch-timeout", "30s", "--decide-alone", "false"]
# What one side does to a session. The sides have different numbers, so their values and TTLs differ.
SAVE, TOUCH = "SET {key} {number} EX {number}", "EXPIRE {key} {number}"
READ_EXPIRY = "PEXPIRETIME {key}"
HISTORIES = {
    "save": [SAVE],
    "saves": [SAVE] * 3,
    "touch": [TOUCH],
    "touches": [TOUCH, READ_EXPIRY] * 9,
    "touch+save": [TOUCH, READ_EXPIRY, SAVE],
    "shorten": ["PEXPIRE {key} {number}00"],
    "expire": ["PEXPIRE {key} 1"],
    "increment": ["INCRBY {key} {number}"],
    "erase": ["DEL {key}"],
}
NUMBERS = (2000, 3000)


@dataclasses.dataclass(frozen=True)
class Session:
    histories: tuple[str, str]  # For each side.
    writers: tuple[int, int]  # For each side, the index of the server that gets the commands.
    first_side: int

    @property
    def key(self):
        sides = (f"{history}@{('old', 'new')[at]}" for history, at in zip(self.histories, self.writers))
        return f"session:{':'.join(sides)}:{self.first_side}"

    def commands(self, side):
        history = HISTORIES[self.histories[side]]
        return [each.format(key=self.key, number=NUMBERS[side]).split() for each in history]


SESSIONS = [Session(*each) for each in itertools.product(
    itertools.product(HISTORIES, repeat=2), itertools.product((0, 1), repeat=2), (0, 1))]


def peers_of(server):
    return [each for each in server.members() if not each["self"]]


def start_sides(world, starters, network):
    """Returns two regions, each with the release's server and then today's."""
    def start(starter, region, number):
        host = f"127.0.{region}.{number}"
        network.add_host(host)
        return starter.start(*FLAGS, "--region", f"region-{region}", "--listen", f"{host}:{network.port}",
                             "--seed", f"127.0.1.1:{network.port}",
                             environment=relay.routing_variables(world.build, host))

    sides = [[start(starter, region, number) for number, starter in enumerate(starters, 1)]
             for region in (1, 2)]
    for server in itertools.chain(*sides):
        eventually(lambda: sum(each["lag_ms"] is not None for each in peers_of(server)) == 3,
                   "the servers find each other", PATIENCE)
        server.wait_until_warm()
    return sides


def send(client, commands):
    replies = client.pipeline(commands)
    errors = [(*each, reply) for each, reply in zip(commands, replies) if isinstance(reply, servers.Error)]
    expect(not errors, f"commands failed: {errors[:3]}")
    return replies


def exchange_writes(clients, marker):
    """Returns once each server has the writes that the others have made so far."""
    keys = [f"{marker}:{number}" for number in range(len(clients))]
    for client, key in zip(clients, keys):
        client.send(servers.encode("SET", key, 1) + servers.encode("WAIT", 1, PATIENCE * 1000))
    for client in clients:
        expect([client.read(), client.read()] == ["OK", 1], "the other region does not acknowledge a write")
    for client in clients:
        eventually(lambda: all(client("MGET", *keys)), f"the markers {keys} arrive", PATIENCE)


def state_of(client):
    """Returns the value and the expiry time of each session."""
    values, *expiries = send(client, [["MGET", *(each.key for each in SESSIONS)],
                                      *(["PEXPIRETIME", each.key] for each in SESSIONS)])
    return dict(zip(SESSIONS, zip(values, expiries)))


def change_sessions(clients):
    """Returns (key, expiry time) for each touch that another write may follow."""
    touched = set()
    for is_first, side, writer in itertools.product((True, False), (0, 1), (0, 1)):
        due = [each for each in SESSIONS
               if (each.first_side == side) == is_first and each.writers[side] == writer]
        commands = [command for each in due for command in each.commands(side)]
        replies = send(clients[2 * side + writer], commands)
        touched |= {(key, reply) for (name, key, *_), reply in zip(commands, replies)
                    if name == "PEXPIRETIME"}
    return touched


def differences(clients):
    states = [state_of(client) for client in clients]
    return [f"{each.key}: {[state[each] for state in states]}" for each in SESSIONS
            if len({state[each] for state in states}) > 1]


def expect_outcomes(healed, apart, touched):
    """Checks that an erase has won, and that every other session has the value and expiry of some side.

    Where today's servers decide, increments add up. A touch of a number then merges too, so it may hold
    although the writes behind it have lost.
    """
    for session, (value, expiry) in healed.items():
        values, expiries = zip(*(state[session] for state in apart))
        if session.histories == ("increment", "increment"):
            values += (b"%d" % (1 + sum(NUMBERS)),)
        if "erase" in session.histories:
            expect(value is None, f"the erased {session.key} is back with {value}")
        else:
            expect(value in values and (expiry in expiries or (session.key, expiry) in touched),
                   f"{session.key} has {value, expiry}, but the sides had {values} and {expiries}")


def partition_and_heal(world, release, breaks_links):
    with both_versions(world, release) as starters, contextlib.closing(relay.Network()) as network:
        everyone = list(itertools.chain(*start_sides(world, starters, network)))
        clients = [server.connect() for server in everyone]
        for number, client in enumerate(clients):
            send(client, [["SET", each.key, 1, "EX", 1000] for each in SESSIONS[number::len(clients)]])
        exchange_writes(clients, "logged in")
        with network.cut_off(2):
            touched = change_sessions(clients)
            let_clocks_pass()  # The TTLs of a millisecond end.
            apart = [state_of(client) for client in clients[::2]]
            saved = Session(("save", "erase"), (0, 0), 1)
            expect([state[saved][0] for state in apart] == [b"2000", None], "the sides were not partitioned")
            if breaks_links:
                for server in everyone:
                    eventually(lambda: sum(each["linked"] for each in peers_of(server)) == 1,
                               "the links between the sides end", 2 * PATIENCE)
        exchange_writes(clients, "healed")
        poll(lambda: not differences(clients), PATIENCE)
        exchange_writes(clients, "settled")
        differing = differences(clients)
        expect(not differing, f"the servers differ on {len(differing)} sessions, such as {differing[:3]}")
        expect_outcomes(state_of(clients[0]), apart, touched)
        for server in everyone:
            counted = [name for name in FAILURES if server.metric(f"{name}_total")]
            expect(not counted, f"{server.program} counted {counted}")
            expect(server.metric("decisions_total") > 0, f"{server.program} decided nothing")
        for server in everyone:
            server.stop()


@for_each_release("partition: servers of {} and today's agree on the sessions that both sides have changed")
def _(world, release):
    partition_and_heal(world, release, breaks_links=False)


# After a short partition, the streams deliver the delayed writes. This one ends in catch-ups instead.
@for_each_release("partition: servers of {} and today's agree on their sessions after their links ended")
def _(world, release):
    partition_and_heal(world, release, breaks_links=True)
