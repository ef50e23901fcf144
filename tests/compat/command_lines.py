"""The command lines and commands of the releases still work, and their JSON still has every key and type.

Each line of the text files here runs with both versions. Today's answer may have more keys, but not fewer.
The files of 0.9 are complete. Those of another release hold only its additions, so its cases also run the
lines of the releases before it.
"""
import functools
import json
import re
import subprocess

from certificates import Authority
from harness import case, eventually, expect, joined
from processes import Node
from release import RELEASES, TOP, V0_1, V0_5, builds_all, built, lines_up_to


def for_each_release(claim, releases=built):
    """Registers a function of the world and a release as one case for each release, by default if built."""
    def register(function):
        assert releases or not builds_all(), f"no release is left for the case {claim!r}"
        for release in releases:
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
    tools = [("geolru-node", [["--help"]], "node_flags.txt")]
    if release is V0_1:
        tools.append(("geolru-sim", [["--help"], ["swarm", "--help"]], "sim_flags.txt"))
    for tool, helps, kept in tools:
        known = flags_in(" ".join(run(release.build, tool, words).stdout for words in helps))
        unused = known - flags_in(" ".join(lines_up_to(release, kept))) - {"--help", "--json"}
        if release is V0_5:  # Its geolru-node mistakes these flags for --tls-allow.
            unused -= {"--database-keys", "--session-keys"}
        expect(known and not unused, f"{kept} lacks {unused}")
    usages = run(release.build, "geolru-node", [], "help\n").stdout.partition("commands: ")[2]
    commands = set(re.findall(r"(?:^|; )([a-z-]+)(?=[;:\n]| [A-Z\[])", usages))
    unused = commands - {line.split()[0] for line in lines_up_to(release, "node_commands.txt")}
    expect(commands and not unused, f"node_commands.txt lacks {unused}")


@for_each_release("command lines: geolru-node takes the flags of {}")
def _(world, release):
    places, peer = places_for(world), world.node("peer")
    for line in lines_up_to(release, "node_flags.txt"):
        words = words_of(line, world, peer=peer.address, **places)
        released, today = run_both(world, release, "geolru-node", ["--json", *words], "quit\n")
        expect_shape(line, json.loads(released.splitlines()[0]), json.loads(today.splitlines()[0]))


def kept_keys_for(release):
    """Returns the flags for a list of keys, without which a node's reports have no prefixes."""
    return ["--kept-keys", "used:"] if release in RELEASES[5:] else []


def answers_of(world, release, build):
    """Returns the answers to all kept commands, from a node that has a peer in another region."""
    binary = build / "demo/geolru-node"
    lists = kept_keys_for(release)
    peer = Node(binary, "peer", "far", world.log_dir / "peer.log", lists)
    world.nodes.append(peer)
    node = Node(binary, "node", "here", world.log_dir / "node.log", ["--seed", peer.address, *lists])
    world.nodes.append(node)
    eventually(lambda: joined([node, peer]) and node.ask("staleness")["staleness_ms"], "nodes join", 30)
    peer.ask("watch probe 20ms")
    answers = []
    for line in lines_up_to(release, "node_commands.txt"):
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


@case("command lines: geolru-sim takes the releases' flags, and reports their kept keys and regions")
def _(world):
    write_trace(world)
    keys = set()
    for line in lines_up_to(RELEASES[-1], "sim_flags.txt"):
        today = run(world.build, "geolru-sim", words_of(line, world))
        status = 2 if "--shrink" in line else 0  # The seed of that line has no failure to shrink.
        expect(today.stdout and today.returncode == status, f"{line}: {today.stdout}{today.stderr}")
        if "--json" in line:
            keys |= shape(json.loads(today.stdout))
        elif line == "--list-regions":
            lost = set(lines_up_to(RELEASES[-1], "sim_regions.txt")) - set(today.stdout.split())
            expect(not lost, f"it no longer lists {sorted(lost)}")
    lost = set(lines_up_to(RELEASES[-1], "sim_keys.txt")) - keys
    expect(not lost, f"the JSON no longer has {sorted(lost)}")


@for_each_release("command lines: geolru-sim reports the keys and regions of {}", set(built) & {V0_1})
def _(world, release):
    write_trace(world)
    for line in release.lines_of("sim_flags.txt"):
        released, today = run_both(world, release, "geolru-sim", words_of(line, world))
        if "--json" in line:
            expect_shape(line, json.loads(released), json.loads(today))
        elif line == "--list-regions":
            expect(set(released.split()) <= set(today.split()), f"regions are missing in: {today}")


@case("command lines: geolru-sim --with knows the releases' names")
def _(world):
    def refusal(build, name):
        """A value that is no number ends the run at once, with another message than an unknown name."""
        return run(build, "geolru-sim", ["--seed", "3", "--with", f"{name}=x"]).stderr

    names = lines_up_to(RELEASES[-1], "sim_names.txt")
    if V0_1.is_built:
        listed = refusal(V0_1.build, "unknown").partition("there are ")[2].split()
        expect(listed, "the release lists no names")
        names += listed
    unknown = refusal(world.build, "unknown")
    lost = [name for name in names if refusal(world.build, name) == unknown.replace("unknown", name)]
    expect(not lost, f"it no longer knows {lost}")


@for_each_release("command lines: demo/run has the flags of {}", RELEASES)
def _(world, release):
    released, today = (flags_in(run(top, "run", ["--help"]).stdout) for top in (release.source, TOP))
    expect(released and released <= today, f"it lacks {released - today}")
