"""The settings, commands and routes of the released versions of geolru-server still work."""
import contextlib
import importlib.util
import json
import re
import shlex
import subprocess

from command_lines import KEPT_KEYS, expect_shape, flags_in, for_each_release, places_for, words_of
from harness import eventually, expect, poll
from release import TOP


def import_as(name, path):
    """Imports a file whose own module name is taken by a file of the end-to-end cases or the demo."""
    spec = importlib.util.spec_from_file_location(name, TOP / path)
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


servers = import_as("server_harness", "tests/server/harness.py")


@contextlib.contextmanager
def both_versions(world, release):
    """Yields a starter of servers for a release, and one for today's build. They share a cluster name."""
    with contextlib.ExitStack() as stack:
        starters = []
        for name, build in (("old", release.build), ("new", world.build)):
            folder = world.log_dir / name / world.log_dir.name
            folder.mkdir(parents=True)
            starters.append(servers.World(build, folder))
            stack.callback(starters[-1].stop)
        yield starters


def has_only_settings(words):
    """Whether a command line consists of distinct flags, each followed by its value."""
    flags = words[::2]
    return len(words) == 2 * len(set(flags)) and all(re.fullmatch("--[a-z-]+", flag) for flag in flags)


@for_each_release("server: it takes the settings of {} as flags, as variables and from a file")
def _(world, release):
    lines = release.lines_of("server_flags.txt")
    places, file = places_for(world), world.log_dir / "server.toml"
    with both_versions(world, release) as versions:
        usage = subprocess.check_output([versions[0].program, "--help"], text=True)
        unused = flags_in(usage) - flags_in(" ".join(lines))
        expect(unused == {"--help", "--version", "--config", "--check-config"}, f"no line has {unused}")
        for line in lines:
            words = words_of(line, world, **places)
            ways = [(words, {})]
            if has_only_settings(words):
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
        return set(re.findall(r"(?m)(?:^| )([A-Za-z_-]+)[:=]", reply.decode()))
    is_map = line in ("HELLO", "GEOLRU.HEALTH", "GEOLRU.USAGE", "SENTINEL MASTER cache")
    return set(reply[::2]) if is_map and isinstance(reply, list) else set()


def add_commands(protocol):
    @for_each_release(f"server: it gives the replies of {{}} in RESP{protocol}")
    def _(world, release):
        lines = release.lines_of("server_commands.txt")
        flags = lines.pop(0).split()
        with both_versions(world, release) as versions:
            old, new = (version.start(*flags).connect(protocol) for version in versions)
            known = {each[0].decode().upper() for each in old("COMMAND")}
            unused = known - {line.removeprefix("~ ").split()[0] for line in lines}
            expect(known and not unused, f"server_commands.txt lacks {unused}")
            for line in lines:
                command = line.removeprefix("~ ")
                for client in (old, new):
                    client.send(servers.encode(*shlex.split(command, comments=True)))
                released, today = old.read_typed(), new.read_typed()
                is_alike = released[0] == today[0] and (line != command or released == today)
                expect(is_alike, f"{command}: {today}, once {released}")
                if released[0] == "-":
                    expect(line.endswith("# refused"), f"the release refuses {command}: {released}")
                released, today = servers.plain_form(*released), servers.plain_form(*today)
                expect_shape(command, released, today)
                lost = fields_of(command, released) - fields_of(command, today)
                expect(not lost, f"{command} no longer has {lost}")


for each in (2, 3):
    add_commands(each)


@for_each_release("server: it answers the routes of {}, with every metric and label")
def _(world, release):
    def series(text):
        return {re.sub(r'="[^"]*"', "", line.rpartition(" ")[0]) for line in text.splitlines()
                if not line.startswith("#")}

    with both_versions(world, release) as versions:
        old, new = (version.start_pair("--http", "any", *KEPT_KEYS)[0] for version in versions)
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
