"""The command lines and commands of the release still work, and their JSON still has every key and type.

Each line of the text files here runs with both versions. Today's answer may have more keys, but not fewer.
"""
import json
import pathlib
import re
import subprocess

import release
from certificates import Authority
from harness import case, eventually, expect, joined
from processes import Node

HERE = pathlib.Path(__file__).parent


def lines_of(name):
    return [line for line in (HERE / name).read_text("utf-8").splitlines() if not line.startswith("#")]


def words_of(line, world, **places):
    return [word.format(top=release.TOP, scratch=world.log_dir, **places) for word in line.split()]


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


def run_both(world, tool, words, text=""):
    """Returns the output of the release and today's, after comparing their exit statuses."""
    released, today = (run(build, tool, words, text) for build in (release.BUILD, world.build))
    what = f"{tool} {' '.join(words)}"
    expect(released.stdout, f"{what}: the release refuses this line: {released.stderr}")
    expect(today.stdout and today.returncode == released.returncode,
           f"{what}: status {today.returncode}, once {released.returncode}: {today.stderr}")
    return released.stdout, today.stdout


def flags_in(text):
    return set(re.findall(r"--[a-z][a-z-]*", text))


@case("command lines: the kept lines use every flag and every command of the release")
def _(world):
    for tool, helps, kept in (("geolru-node", [["--help"]], "node_flags.txt"),
                              ("geolru-sim", [["--help"], ["swarm", "--help"]], "sim_flags.txt")):
        known = flags_in(" ".join(run(release.BUILD, tool, words).stdout for words in helps))
        unused = known - flags_in(" ".join(lines_of(kept))) - {"--help", "--json"}
        expect(known and not unused, f"{kept} lacks {unused}")
    usages = run(release.BUILD, "geolru-node", [], "help\n").stdout.partition("commands: ")[2]
    commands = set(re.findall(r"(?:^|; )([a-z-]+)(?=[;:\n]| [A-Z\[])", usages))
    unused = commands - {line.split()[0] for line in lines_of("node_commands.txt")}
    expect(commands and not unused, f"node_commands.txt lacks {unused}")


@case("command lines: geolru-node takes the release's flags")
def _(world):
    authority = Authority(world.log_dir, "ca")
    files, peer = authority.issue("a.cache"), world.node("peer")
    for line in lines_of("node_flags.txt"):
        words = words_of(line, world, certificate=files.certificate, key=files.key, ca=authority.file,
                         peer=peer.address)
        released, today = run_both(world, "geolru-node", ["--json", *words], "quit\n")
        expect_shape(line, json.loads(released.splitlines()[0]), json.loads(today.splitlines()[0]))


def answers_of(world, build):
    """Returns the answers to all kept commands, from a node that has a peer in another region."""
    binary = build / "demo/geolru-node"
    peer = Node(binary, "peer", "far", world.log_dir / "peer.log")
    world.nodes.append(peer)
    node = Node(binary, "node", "here", world.log_dir / "node.log", ["--seed", peer.address])
    world.nodes.append(node)
    eventually(lambda: joined([node, peer]) and node.ask("staleness")["staleness_ms"], "nodes join", 30)
    peer.ask("watch probe 20ms")
    answers = []
    for line in lines_of("node_commands.txt"):
        if line == "latency":
            eventually(lambda: node.ask("latency")["latency"], "a mark of the peer arrives", 30)
        answers.append((line, node.ask(" ".join(words_of(line, world)), 60)))
    return answers


@case("command lines: geolru-node answers the release's commands with the same keys")
def _(world):
    for (line, released), (_, today) in zip(answers_of(world, release.BUILD), answers_of(world, world.build)):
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


@case("command lines: geolru-node's plain answers are those of the release")
def _(world):
    commands = "set key value\nget key\nget absent\nload other value\nerase key\ncount 1\nclear\nquit\n"
    released, today = run_both(world, "geolru-node", ["--name", "node"], commands)
    expect(released == today, f"once:\n{released}\nnow:\n{today}")


@case("command lines: geolru-sim takes the release's flags, and reports the same keys")
def _(world):
    requests = (f"key{i % 7} 100 60 {i * 100}\n" for i in range(41))
    (world.log_dir / "trace.txt").write_text("".join(requests), "utf-8")
    for line in lines_of("sim_flags.txt"):
        released, today = run_both(world, "geolru-sim", words_of(line, world))
        if "--json" in line:
            expect_shape(line, json.loads(released), json.loads(today))
        elif line == "--list-regions":
            expect(set(released.split()) <= set(today.split()), f"regions are missing in: {today}")


@case("command lines: geolru-sim --with knows the release's names")
def _(world):
    def refusal(build, name):
        """A value that is no number ends the run at once, with another message than an unknown name."""
        return run(build, "geolru-sim", ["--seed", "3", "--with", f"{name}=x"]).stderr

    names = refusal(release.BUILD, "unknown").partition("there are ")[2].split()
    expect(names, "the release lists no names")
    unknown = refusal(world.build, "unknown")
    lost = [name for name in names if refusal(world.build, name) == unknown.replace("unknown", name)]
    expect(not lost, f"it no longer knows {lost}")


@case("command lines: demo/run has the release's flags")
def _(world):
    released, today = (flags_in(run(top, "run", ["--help"]).stdout) for top in (release.SOURCE, release.TOP))
    expect(released and released <= today, f"it lacks {released - today}")
