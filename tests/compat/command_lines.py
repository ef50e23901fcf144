"""The command lines and commands of the releases still work, and their JSON still has every key and type.

Each line of the text files here runs with both versions. Today's answer may have more keys, but not fewer.
"""
import functools
import json
import re
import subprocess

from certificates import Authority
from harness import case, eventually, expect, joined
from processes import Node
from release import RELEASES, TOP

# Without a list of keys, a node's reports have no prefixes.
KEPT_KEYS = ["--kept-keys", "used:"]


def for_each_release(claim):
    """Registers a function of the world and a release as one case for each release."""
    def register(function):
        for release in RELEASES:
            case(claim.format(release.version))(functools.partial(function, release=release))
    return register


def places_for(world):
    """Creates the files that the kept lines name."""
    authority, secrets = Authority(world.log_dir, "ca"), world.log_dir / "secrets"
    files = authority.issue("a.cache")
    secrets.write_text("0123456789abcdef\n", "utf-8")
    return {"certificate": files.certificate, "key": files.key, "ca": authority.file, "secrets": secrets}


def words_of(line, world, **places):
    return [word.format(top=TOP, scratch=world.log_dir, **places) for word in line.split()]


def shape(value, path=""):
    """Returns the paths and types of all values in a JSON document, such as `.members[].name: str`."""
    if isinstance(value, dict):
        return {path}.union(*(shape(each, f"{path}.{key}") for key, each in value.items()))
    if isinstance(value, list):
        return {path}.union(*(shape(each, f"{path}[]") for each in value))
    return {f"{path}: {'number' if type(value) in (int, float) else type(value).__name__}"}


def expect_shape(what, released, today):
    lost = sorted(shape(released) - shape(today))
    expect(not lost, f"{what}: the JSON no longer has {', '.join(lost)}")


def run(build, tool, words, text=""):
    return subprocess.run([build / "demo" / tool, *words], input=text, capture_output=True, text=True,
                          timeout=300, check=False)


def run_both(world, release, tool, words, text=""):
    """Returns the output of the release and today's, after comparing their exit statuses."""
    released, today = (run(build, tool, words, text) for build in (release.build, world.build))
    what = f"{tool} {' '.join(words)}"
    expect(released.stdout, f"{what}: the release refuses this line: {released.stderr}")
    expect(today.stdout and today.returncode == released.returncode,
           f"{what}: status {today.returncode}, once {released.returncode}: {today.stderr}")
    return released.stdout, today.stdout


def flags_in(text):
    return set(re.findall(r"--[a-z][a-z-]*", text))


@for_each_release("command lines: the kept lines use every flag and every command of {}")
def _(world, release):
    known = flags_in(run(release.build, "geolru-node", ["--help"]).stdout)
    unused = known - flags_in(" ".join(release.lines_of("node_flags.txt"))) - {"--help", "--json"}
    expect(known and not unused, f"node_flags.txt lacks {unused}")
    usages = run(release.build, "geolru-node", [], "help\n").stdout.partition("commands: ")[2]
    commands = set(re.findall(r"(?:^|; )([a-z-]+)(?=[;:\n]| [A-Z\[])", usages))
    unused = commands - {line.split()[0] for line in release.lines_of("node_commands.txt")}
    expect(commands and not unused, f"node_commands.txt lacks {unused}")


@for_each_release("command lines: geolru-node takes the flags of {}")
def _(world, release):
    places, peer = places_for(world), world.node("peer")
    for line in release.lines_of("node_flags.txt"):
        words = words_of(line, world, peer=peer.address, **places)
        released, today = run_both(world, release, "geolru-node", ["--json", *words], "quit\n")
        expect_shape(line, json.loads(released.splitlines()[0]), json.loads(today.splitlines()[0]))


def answers_of(world, release, build):
    """Returns the answers to all kept commands, from a node that has a peer in another region."""
    binary = build / "demo/geolru-node"
    peer = Node(binary, "peer", "far", world.log_dir / "peer.log", KEPT_KEYS)
    world.nodes.append(peer)
    node = Node(binary, "node", "here", world.log_dir / "node.log", ["--seed", peer.address, *KEPT_KEYS])
    world.nodes.append(node)
    eventually(lambda: joined([node, peer]) and node.ask("staleness")["staleness_ms"], "nodes join", 30)
    peer.ask("watch probe 20ms")
    answers = []
    for line in release.lines_of("node_commands.txt"):
        if line == "latency":
            eventually(lambda: node.ask("latency")["latency"], "a mark of the peer arrives", 30)
        answers.append((line, node.ask(" ".join(words_of(line, world)), 60)))
    return answers


@for_each_release("command lines: geolru-node answers the commands of {} with the same keys")
def _(world, release):
    answers = (answers_of(world, release, build) for build in (release.build, world.build))
    for (line, released), (_, today) in zip(*answers):
        if line.startswith(("replay-s", "replay-w")):  # Their histograms are empty until a request is done.
            for answer in (released, today):
                answer["get"]["buckets"].append([0, 0])
                answer["set"]["buckets"].append([0, 0])
        if line == "latency":  # Likewise until the first sample.
            for histogram in (*released["latency"], *today["latency"]):
                histogram["buckets"].append([0, 0])
        expect_shape(line, released, today)
        for key in ("found", "value", "loaded", "here", "acknowledged", "served"):
            expect(released.get(key) == today.get(key), f"{line}: {key} is {today.get(key)}")


@for_each_release("command lines: geolru-node's plain answers are those of {}")
def _(world, release):
    commands = "set key value\nget key\nget absent\nload other value\nerase key\ncount 1\nclear\nquit\n"
    released, today = run_both(world, release, "geolru-node", ["--name", "node"], commands)
    expect(released == today, f"once:\n{released}\nnow:\n{today}")


def write_trace(world):
    requests = (f"key{i % 7} 100 60 {i * 100}\n" for i in range(41))
    (world.log_dir / "trace.txt").write_text("".join(requests), "utf-8")


@for_each_release("command lines: geolru-sim takes the flags of {}, and reports its kept keys and regions")
def _(world, release):
    write_trace(world)
    keys = set()
    for line in release.lines_of("sim_flags.txt"):
        today = run(world.build, "geolru-sim", words_of(line, world))
        status = 2 if "--shrink" in line else 0  # The seed of that line has no failure to shrink.
        expect(today.stdout and today.returncode == status, f"{line}: {today.stdout}{today.stderr}")
        if "--json" in line:
            keys |= shape(json.loads(today.stdout))
        elif line == "--list-regions":
            lost = set(release.lines_of("sim_regions.txt")) - set(today.stdout.split())
            expect(not lost, f"it no longer lists {sorted(lost)}")
    lost = set(release.lines_of("sim_keys.txt")) - keys
    expect(not lost, f"the JSON no longer has {sorted(lost)}")


@for_each_release("command lines: geolru-sim --with knows the names of {}")
def _(world, release):
    def refusal(build, name):
        """A value that is no number ends the run at once, with another message than an unknown name."""
        return run(build, "geolru-sim", ["--seed", "3", "--with", f"{name}=x"]).stderr

    names = release.lines_of("sim_names.txt")
    unknown = refusal(world.build, "unknown")
    lost = [name for name in names if refusal(world.build, name) == unknown.replace("unknown", name)]
    expect(not lost, f"it no longer knows {lost}")


@for_each_release("command lines: demo/run has the flags of {}")
def _(world, release):
    released, today = (flags_in(run(top, "run", ["--help"]).stdout) for top in (release.source, TOP))
    expect(released and released <= today, f"it lacks {released - today}")
