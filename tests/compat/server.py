"""The settings, commands and routes of geolru-server 0.2 still work, and servers of both versions agree."""
import contextlib
import importlib.util
import json
import re
import subprocess

from command_lines import expect_shape, flags_in, places_for, words_of
from harness import case, eventually, expect, poll
from release import TOP, V0_2

# The server's harness has the same module name as that of the end-to-end cases.
_spec = importlib.util.spec_from_file_location("server_harness", TOP / "tests/server/harness.py")
servers = importlib.util.module_from_spec(_spec)
_spec.loader.exec_module(servers)


@contextlib.contextmanager
def both_versions(world):
    """Yields a starter of servers for 0.2, and one for today's build. Their servers share a cluster name."""
    with contextlib.ExitStack() as stack:
        starters = []
        for name, build in (("old", V0_2.build), ("new", world.build)):
            folder = world.log_dir / name / world.log_dir.name
            folder.mkdir(parents=True)
            starters.append(servers.World(build, folder))
            stack.callback(starters[-1].stop)
        yield starters


@case("server: it takes the settings of 0.2 as flags, as variables and from a file")
def _(world):
    lines, places, file = V0_2.lines_of("server_flags.txt"), places_for(world), world.log_dir / "server.toml"
    with both_versions(world) as versions:
        usage = subprocess.check_output([versions[0].program, "--help"], text=True)
        unused = flags_in(usage) - flags_in(" ".join(lines))
        expect(unused == {"--help", "--version", "--config", "--check-config"}, f"no line has {unused}")
        for line in lines:
            words = words_of(line, world, **places)
            ways = [(words, {})]
            if line is not lines[-1]:
                settings = {flag[2:].replace("-", "_"): text for flag, text in zip(words[::2], words[1::2])}
                file.write_text("".join(f"{name} = {json.dumps(text)}\n" for name, text in settings.items()))
                ways += [([], {f"GEOLRU_{name.upper()}": text for name, text in settings.items()}),
                         (["--config", file], {}), ([], {"GEOLRU_CONFIG": str(file)})]
            for version in versions:
                for flags, variables in ways:
                    status, output = version.check(*flags, environment=variables)
                    expect(status == 0, f"{version.program} refuses {flags or variables}: {output}")


def fields_of(line, reply):
    """Returns the named fields of a reply that is a text, or that is a map which RESP2 has flattened."""
    if line.startswith(("INFO", "CLIENT INFO", "CLIENT LIST")):
        return set(re.findall(r"(?m)(?:^| )([a-z_-]+)[:=]", reply.decode()))
    return set(reply[::2]) if line in ("HELLO", "GEOLRU.HEALTH") and isinstance(reply, list) else set()


def add_commands(protocol):
    @case(f"server: it gives the replies of 0.2 in RESP{protocol}")
    def _(world):
        lines = V0_2.lines_of("server_commands.txt")
        with both_versions(world) as versions:
            old, new = (version.start().connect(protocol) for version in versions)
            known = {each[0].decode().upper() for each in old("COMMAND")}
            unused = known - {line.removeprefix("~ ").split()[0] for line in lines}
            expect(known and not unused, f"server_commands.txt lacks {unused}")
            for line in lines:
                command = line.removeprefix("~ ")
                for client in (old, new):
                    client.send(servers.encode(*command.split()))
                released, today = old.read_typed(), new.read_typed()
                is_alike = released[0] == today[0] and (line != command or released == today)
                expect(is_alike, f"{command}: {today}, once {released}")
                released, today = servers.plain_form(*released), servers.plain_form(*today)
                expect_shape(command, released, today)
                lost = fields_of(command, released) - fields_of(command, today)
                expect(not lost, f"{command} no longer has {lost}")


for each in (2, 3):
    add_commands(each)


@case("server: it answers the routes of 0.2, with every metric and label")
def _(world):
    def series(text):
        return {re.sub(r'="[^"]*"', "", line.rpartition(" ")[0]) for line in text.splitlines()
                if not line.startswith("#")}

    with both_versions(world) as versions:
        old, new = (version.start_pair("--http", "any")[0] for version in versions)
        for server in (old, new):
            eventually(lambda: server.http("/readyz")[0] == 200, "the server is ready", 30)
        for path, method in (("/healthz", "GET"), ("/readyz", "GET"), ("/healthz", "HEAD"),
                             ("/absent", "GET"), ("/metrics", "POST")):
            released, today = old.http(path, method), new.http(path, method)
            expect(released[0] == today[0], f"{method} {path}: {today}, once {released}")
        released = series(old.http("/metrics")[1])
        expect("geolru_hits_total" in released, "the release's metrics were not found")
        # The series of a region appear only after the first catch-up.
        poll(lambda: released <= series(new.http("/metrics")[1]), 30, every=0.2)
        lost = released - series(new.http("/metrics")[1])
        expect(not lost, f"/metrics no longer has {sorted(lost)}")


WRITES = [["SET", "persistent", 1], ["SET", "counter", 41, "EX", 1000], ["INCR", "counter"],
          ["SET", "lock", "mine", "NX"], ["SET", "session", "ada"], ["EXPIRE", "session", 500],
          ["SET", "token", 1], ["GETDEL", "token"], ["GEOLRU.SET", "tagged", 1, "TAGS", "red"]]


def write_in(client, database):
    replies = client.pipeline([["SELECT", database], *WRITES])
    expect(not any(isinstance(reply, servers.Error) for reply in replies), f"the writes gave {replies}")


def expect_writes(client, database):
    client("SELECT", database)
    wanted = {"persistent": b"1", "counter": b"42", "lock": b"mine", "session": b"ada", "token": None,
              "tagged": b"1"}
    eventually(lambda: client("MGET", *wanted) == list(wanted.values()), f"database {database} fills", 30)
    ttls = client.pipeline([["TTL", key] for key in ("persistent", "counter", "session")])
    expect(ttls[0] == -1 and 900 < ttls[1] <= 1001 and 400 < ttls[2] <= 501, f"the TTLs are {ttls}")
    replies = client.pipeline([["INCR", "counter"], ["SET", "lock", "other", "NX"], ["GETDEL", "session"],
                               ["GEOLRU.ERASETAG", "red"], ["GET", "tagged"]])
    expect(replies == [43, None, b"ada", "OK", None], f"the keys of database {database} gave {replies}")


def add_mixed_pair(region):
    @case(f"server: a server of 0.2 and today's share databases, TTLs, tags and counters in {region}")
    def _(world):
        with both_versions(world) as (released, today):
            old = released.start("--region", "one region", "--listen", "127.0.0.1:0")
            new = today.start("--region", region, "--listen", "127.0.0.1:0", "--seed", old.node_address())
            for server in (old, new):
                server.wait_for_links(1)
            for writer, reader, database in ((old, new, 0), (new, old, 3), (old, new, 4)):
                first, second = writer.connect(), reader.connect()
                write_in(first, database)
                expect_writes(second, database)
                eventually(lambda: first("MGET", "counter", "session", "tagged") == [b"43", None, None],
                           "the changes return", 30)
                second("FLUSHDB")
                eventually(lambda: first("DBSIZE") == 0, "the flush", 30)


for each in ("one region", "another region"):
    add_mixed_pair(each)


@case("server: it opens the snapshot of 0.2, with its databases, TTLs and tags")
def _(world):
    flags = ["--snapshot-dir", world.log_dir / "snapshot"]
    with both_versions(world) as (released, today):
        old = released.start(*flags)
        write_in(old.connect(), 3)
        old.stop()
        expect_writes(today.start(*flags).connect(), 3)
