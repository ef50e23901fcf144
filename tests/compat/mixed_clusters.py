"""Nodes of the releases and today's nodes form one cluster, and neither rejects a frame of the other."""
import itertools

from certificates import Authority
from command_lines import for_each_release
from harness import case, eventually, expect, holds, joined, lacks, let_clocks_pass
from processes import Node, ask_each
from release import RELEASES

PATIENCE = 30
NEW = None  # Stands for today's build where a release is expected.
SECURITY = {
    "plain": lambda world: [],
    "with a secret": lambda world: ["--secret", "a secret of more than sixteen bytes"],
    "with certificates": lambda world: certificate_flags(Authority(world.log_dir, "ca")),
}
# With the default interval, a case waits up to ten seconds for the first round of anti-entropy.
FREQUENT_AUDITS = ("--gossip-interval", "200ms")
FAILURES = ("rejected_frames", "rejected_garbled", "rejected_nonsense", "rejected_out_of_turn",
            "refused_handshakes", "refused_stamps", "tls_wrong_secret", "tls_wrong_certificate",
            "tls_malformed", "tls_refused_by_peers")


def certificate_flags(authority):
    return authority.issue("node.cache").flags(authority.file)


def name_of(version):
    return version.version if version else "new"


def start(world, version, region, flags=(), seeds=(), **how):
    """Starts a node of a release, or of today's build."""
    build = version.build if version else world.build
    name = f"{name_of(version)}-{len(world.nodes)}"
    flags = ["--log-level", "info", *flags, *(word for seed in seeds for word in ("--seed", seed.address))]
    node = Node(build / "demo/geolru-node", name, region, world.log_dir / f"{name}.log", flags,
                ready_within=PATIENCE, **how)
    world.nodes.append(node)
    return node


def everywhere(nodes, condition, what):
    for node in nodes:
        eventually(lambda: condition(node), f"{what} at {node.name}", PATIENCE)


def count(node, entries, prefix):
    return node.ask(f"count {entries} {prefix}")["here"]


def replicate_from(writer, nodes):
    """Makes every kind of write on one node, and waits for each on all."""
    key, regions = f"of-{writer.name}", len({node.region for node in nodes}) - 1
    neighbours = sum(node.region == writer.region for node in nodes) - 1
    writer.ask(f"set {key} first")
    expect(writer.ask(f"wait {regions} {PATIENCE}s {neighbours}", 2 * PATIENCE)["acknowledged"],
           f"{writer.name} gets no acknowledgement")
    everywhere(nodes, lambda node: holds(node, key, "first"), f"a set of {writer.name}")
    writer.ask(f"set {key} second 10m")
    everywhere(nodes, lambda node: holds(node, key, "second") and node.ask(f"ttl {key}")["ttl_ms"] <= 601_000,
               f"an overwrite of {writer.name}, with its TTL")
    writer.ask(f"erase {key}")
    everywhere(nodes, lambda node: lacks(node, key), f"an erase of {writer.name}")

    expect(writer.ask(f"load loaded-{key} value")["loaded"], f"the loader of {writer.name} did not run")
    everywhere(nodes, lambda node: holds(node, f"loaded-{key}", "value"), f"a load of {writer.name}")
    writer.ask(f"fill 1 1000000 large-{key}")
    everywhere(nodes, lambda node: count(node, 1, f"large-{key}") == 1, f"a large value of {writer.name}")


def clear_from(writer, nodes):
    for node in nodes:
        node.ask(f"fill 10 10 {node.name}-")
    everywhere(nodes, lambda node: all(count(node, 10, f"{n.name}-") == 10 for n in nodes), "all entries")
    writer.ask("clear")
    everywhere(nodes, lambda node: not any(count(node, 10, f"{n.name}-") for n in nodes),
               f"a clear of {writer.name}")
    let_clocks_pass()


def replicate_both_ways(nodes):
    eventually(lambda: joined(nodes), "the nodes find each other", PATIENCE)
    for writer in nodes:
        replicate_from(writer, nodes)
    # Anti-entropy has messages of its own.
    everywhere(nodes, lambda node: node.ask("stats")["audits"] > 0, "a round of anti-entropy")
    for writer in nodes:
        clear_from(writer, nodes)
    expect_no_rejections(nodes)


def expect_no_rejections(nodes):
    for node in nodes:
        stats = node.ask("stats")
        counted = {name: stats[name] for name in FAILURES if stats[name]}
        expect(not counted, f"{node.name} counted {counted}: {node.log_end()}")
        expect(stats["frames_in"] > 0, f"{node.name} received nothing")


def add_pair(dials, accepts, security, region):
    @case(f"cluster: the {name_of(dials)} node dials the {name_of(accepts)} one in {region}, {security}")
    def _(world):
        flags = [*SECURITY[security](world), *FREQUENT_AUDITS]
        listener = start(world, accepts, "one region", flags)
        # A node that does not listen cannot be dialled, so the link has the intended direction.
        dialer = start(world, dials, region, flags, [listener], listen="")
        replicate_both_ways([listener, dialer])


def add_upgrade(before, after):
    @case(f"cluster: entries survive when {name_of(after)} nodes replace {name_of(before)} ones in turn")
    def _(world):
        nodes = [start(world, before, "eu")]
        nodes += [start(world, before, region, seeds=nodes) for region in ("eu", "us")]
        nodes[0].ask("fill 500 100 kept-")
        everywhere(nodes, lambda node: count(node, 500, "kept-") == 500, "the entries")
        for _ in range(len(nodes)):
            expect_no_rejections(nodes)
            leaving = nodes.pop(0)
            expect(leaving.leave(PATIENCE) == 0, f"{leaving.name} did not end well")
            nodes.append(start(world, after, leaving.region, seeds=nodes))
            eventually(lambda: joined(nodes), "the new node joins", PATIENCE)
            everywhere(nodes, lambda node: count(node, 500, "kept-") == 500, "the entries")
        expect_no_rejections(nodes)


for first, second in (pair for each in RELEASES for pair in ((each, NEW), (NEW, each))):
    add_upgrade(first, second)
    for way, place in itertools.product(SECURITY, ("one region", "another region")):
        add_pair(first, second, way, place)


@case("cluster: two regions with nodes of all versions relay each other's writes")
def _(world):
    nodes = []
    for region, version in itertools.product(("eu", "us"), (*RELEASES, NEW)):
        nodes.append(start(world, version, region, seeds=nodes))
    replicate_both_ways(nodes)


def counts_in_both_versions(nodes, counter):
    return len({node.name[:3] for node in nodes if node.ask("stats")[counter]}) == 2


@for_each_release("cluster: full nodes of {} and new ones fetch from each other and share their loads")
def _(world, release):
    nodes = []
    for version in (release, NEW, release, NEW):
        nodes.append(start(world, version, "eu", ["--capacity-entries", "50"], nodes))
    eventually(lambda: joined(nodes), "the nodes find each other", PATIENCE)
    numbers = itertools.count()

    def load_at_once():
        number = next(numbers)
        answers = ask_each({node: f"load key-{number} value-{number} 1h 20ms" for node in nodes})
        expect(all(each["value"] == f"value-{number}" for each in answers.values()), f"loaded: {answers}")

    def write_and_read():
        """Writes more keys than one node holds, so that each node misses some that another holds."""
        prefix = f"batch-{next(numbers)}-"
        for number in range(80):
            nodes[number % len(nodes)].ask(f"set {prefix}{number} {number}")
        for number, node in itertools.product(range(80), nodes):
            node.ask(f"get {prefix}{number}")  # A miss starts a fetch.
            answer = node.ask(f"load {prefix}{number} {number}")
            expect(answer["value"] == str(number), f"{node.name} answered {answer}")

    for traffic, counter in ((load_at_once, "rights_given"), (load_at_once, "rights_waited"),
                             (write_and_read, "fetches_found"), (write_and_read, "values_out_by_fetch")):
        eventually(lambda: traffic() or counts_in_both_versions(nodes, counter),
                   f"nodes of both versions count {counter}", PATIENCE)
    expect_no_rejections(nodes)


@for_each_release("cluster: a node of {} relays the erase of a tag")
def _(world, release):
    old = start(world, release, "eu")
    # Neither new node listens, so everything between them passes through the old one.
    eraser, holder = (start(world, NEW, region, seeds=[old], listen="") for region in ("us", "eu"))
    holder.ask("set-tagged erased value group")
    holder.ask("set-tagged kept value other")
    holder.ask("set last value")
    everywhere([eraser], lambda node: holds(node, "last", "value"), "the writes before the erase")
    eraser.ask("erase-tag group")
    everywhere([holder], lambda node: lacks(node, "erased"), "the erase of the tag")
    expect(holds(holder, "kept", "value"), "an entry with another tag was erased")
    expect_no_rejections([old, eraser, holder])


def add_hand_over(drains, takes):
    @case(f"cluster: a {name_of(drains)} node hands tagged values over to a {name_of(takes)} one")
    def _(world):
        leaving = start(world, drains, "eu")
        leaving.ask("fill 200 100 tagged- group")
        staying = start(world, takes, "eu", seeds=[leaving])
        eventually(lambda: staying.ask("health")["warm"], "the second node gets its share", PATIENCE)
        expect(leaving.ask(f"drain {PATIENCE}s", 2 * PATIENCE)["drained"], "the hand-over does not end")
        expect(count(staying, 200, "tagged-") == 200, "values are missing")
        leaving.ask("erase-tag group")
        everywhere([staying], lambda node: count(node, 200, "tagged-") == 0, "the erase of the tag")
        expect_no_rejections([leaving, staying])


for each in RELEASES:
    add_hand_over(each, NEW)
    add_hand_over(NEW, each)
