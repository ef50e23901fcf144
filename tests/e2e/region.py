"""The nodes of a region are one cache: each key has a keeper among them, which also gives the right to load it."""
import concurrent.futures
import signal
import statistics
import time

from harness import case, closed_up_to, eventually, expect

import processes
from one_region import fill_in_slices, read_all

NAMES = "abcdefgh"


def one_region(world, *flags):
    """Eight nodes that know each other, long enough for each to count the others as keepers."""
    nodes = world.cluster(*(f"{name}@eu" for name in NAMES), flags=flags)
    time.sleep(0.3)
    return nodes


def all_is_known(nodes):
    wall_ms = time.time() * 1000
    eventually(lambda: closed_up_to(nodes, wall_ms), "all is known everywhere")


def load_all(node, keys):
    """Those of the keys for which this node ran its loader."""
    return [key for key in keys if node.ask(f"load {key} by-{node.name}")["loaded"]]


def all_loads(nodes):
    return sum(stats["loads"] for stats in processes.ask_each({node: "stats" for node in nodes}).values())


def load_times(node, keys):
    """The seconds that each load took its caller."""
    times = []
    for key in keys:
        began = time.monotonic()
        node.ask(f"load {key} by-{node.name}")
        times.append(time.monotonic() - began)
    return times


def load_times_at_once(keys_by_node):
    """{node: load_times}, while each node loads its own keys."""
    with concurrent.futures.ThreadPoolExecutor(len(keys_by_node)) as pool:
        running = {node: pool.submit(load_times, node, keys) for node, keys in keys_by_node.items()}
        return {node: times.result() for node, times in running.items()}


def is_linked(node, other):
    return any(member["name"] == other.name and member["linked"] for member in node.ask("members")["members"])


@case("region: of eight nodes that miss a key at once one runs its loader")
def one_loads(world):
    nodes = one_region(world)
    rounds = 8
    for n in range(rounds):
        answers = processes.ask_each({node: f"load key-{n} by-{node.name} 1h 200ms" for node in nodes})
        loaders = [node.name for node, answer in answers.items() if answer["loaded"]]
        expect(len(loaders) == 1, f"round {n}: {len(loaders)} nodes ran their loaders: {' '.join(loaders)}")
        values = {answer["value"] for answer in answers.values()}
        expect(values == {f"by-{loaders[0]}"}, f"round {n}: {loaders[0]} loaded, the answers are {values}")
    expect(all_loads(nodes) == rounds, f"{all_loads(nodes)} loads for {rounds} keys")


def keys_to_load(nodes, old, rounds):
    """{node: keys}, alternately one that some node may hold alone and one that nobody ever loaded. No key is another's."""
    return {node: [key for n in range(rounds) for key in (old[n * len(nodes) + at], f"new-{node.name}-{n}")]
            for at, node in enumerate(nodes)}


def check_waits(world, keeper, times, fetch_timeout):
    """One caller of each node has waited, and for one fetch_timeout at most. How many waited in all."""
    every = [took for of_node in times.values() for took in of_node]
    slow = {node.name: sum(took > fetch_timeout / 2 for took in of_node) for node, of_node in times.items()}
    world.note(f"{keeper}: {len(every)} loads, median {statistics.median(every) * 1000:.1f} ms, "
               f"slowest {max(every) * 1000:.0f} ms, {sum(slow.values())} waited")
    expect(max(every) < fetch_timeout * 1.5, f"{keeper}: a caller waited for {max(every):.2f} s")
    # On a busy machine it may have been the processor that one or two waited for.
    expect(sum(slow.values()) <= len(slow) + 2, f"{keeper}: callers that waited, by node: {slow}")
    expect(statistics.median(every) < 0.1, f"{keeper}: the median load took {statistics.median(every):.2f} s")
    return sum(slow.values())


@case("region: a keeper that is full, stopped or killed costs no caller more than one fetch_timeout, and readers of "
      "other keys nothing", alone=True)
def keeper_away(world):
    fetch_timeout = 0.8
    nodes = one_region(world, "--copies", "1", "--capacity-entries", "100", "--fetch-timeout", "800ms")
    *others, keeper = nodes
    old = fill_in_slices(others[0], 700, len(others), "old-")
    keys = keys_to_load(others, old, 90)
    part = {name: {node: each[at * 60:at * 60 + 60] for node, each in keys.items()}
            for at, name in enumerate(("full", "stopped", "killed"))}
    full = {node: node.ask("stats")["entries"] for node in nodes}
    expect(min(full.values()) >= 95, f"not all are full: {full.values()}")
    waited = check_waits(world, "full", load_times_at_once(part["full"]), fetch_timeout)
    expect(waited == 0, f"{waited} callers waited for a keeper that is full")
    keeper.process.send_signal(signal.SIGSTOP)
    try:
        waited = check_waits(world, "stopped", load_times_at_once(part["stopped"]), fetch_timeout)
    finally:
        keeper.process.send_signal(signal.SIGCONT)
    expect(waited > 0, "no caller asked the stopped node: this shows nothing")
    eventually(lambda: all(is_linked(node, keeper) for node in others), "all are linked with the keeper again")
    keeper.kill()
    check_waits(world, "killed", load_times_at_once(part["killed"]), fetch_timeout)


@case("region: when one of eight nodes is killed, what it kept is loaded again once and found afterwards")
def killed_keeper(world):
    nodes = one_region(world, "--copies", "1", "--capacity-entries", "100", "--fetch-timeout", "2s")
    keys = [f"k-{n}" for n in range(400)]
    first, second, third, *_, killed = nodes
    expect(len(load_all(first, keys)) == len(keys), "all is loaded at first")
    all_is_known(nodes)
    expect(not load_all(second, keys), "the region holds all of it")
    killed.kill()
    left = nodes[:-1]
    eventually(lambda: not any(is_linked(node, killed) for node in left), "the others know that it is gone")
    again = load_all(second, keys)
    all_is_known(left)
    later = load_all(third, keys)
    world.note(f"{len(again)} of {len(keys)} keys were loaded again, then {len(later)}")
    expect(0 < len(again) < len(keys) / 4, f"{len(again)} of {len(keys)} keys were loaded again")
    expect(not later, f"{len(later)} keys were loaded once more")


@case("region: eight small nodes together answer most of what one of them alone misses")
def one_cache(world):
    nodes = one_region(world, "--copies", "1", "--capacity-entries", "200")
    keys = fill_in_slices(nodes[0], 1000, len(nodes) - 1, "k-")
    reader = nodes[1]
    alone = reader.ask("stats")["entries"]
    expect(alone <= 200, f"one node holds {alone} values")
    found = read_all(reader, keys)
    world.note(f"{found} of {len(keys)} reads answered in the region; alone it would have been {alone} at most")
    missed = len(keys) - alone
    expect(found - alone > missed * 0.9, f"of {missed} values that one node misses {found - alone} came")
