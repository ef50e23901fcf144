"""What happens to the service. To add a scenario, write a function of a warm Cluster and decorate it."""
import dataclasses
import time
from collections.abc import Callable

from cluster import Cluster, Setup, Workload, wait_for
from rig import Failed

FULL = Setup(nodes_per_region=3, workload=Workload(rows=5000, reads_per_s=1000, writes_per_s=5),
             phase_seconds=15)
SHORT = Setup(nodes_per_region=2, workload=Workload(rows=300, reads_per_s=200, writes_per_s=2),
              phase_seconds=2)

Steps = Callable[[Cluster], None]


@dataclasses.dataclass(frozen=True)
class Scenario:
    steps: Steps
    short: bool  # Whether --short runs it by default.
    adjust: Callable[[Setup], Setup]
    # The ideal is one load for each version that is read anywhere. None: the loads are only reported.
    loads_per_ideal_max: float | None
    needs_room: bool  # Whether it needs nodes that hold every entry, so that --aged leaves it out.


SCENARIOS: dict[str, Scenario] = {}


def scenario(short: bool = False, adjust: Callable[[Setup], Setup] = lambda setup: setup,
             loads_per_ideal_max: float | None = 3.5, needs_room: bool = False) -> Callable[[Steps], Steps]:
    def register(steps: Steps) -> Steps:
        SCENARIOS[steps.__name__] = Scenario(steps, short, adjust, loads_per_ideal_max, needs_room)
        return steps
    return register


def recover(cluster: Cluster) -> None:
    cluster.serve()
    cluster.report(f"after {next(reversed(cluster.phases))}")


@scenario()
def steady(cluster: Cluster) -> None:
    """Nothing goes wrong."""
    cluster.serve(2)
    cluster.report("steady")


@scenario(short=True)
def deploy(cluster: Cluster) -> None:
    """Each process in turn is replaced by a new one at another address."""
    for process in cluster.random.sample(cluster.processes, len(cluster.processes)):
        cluster.stop(process)
        cluster.start(process.region)
        cluster.serve(0.2)
    cluster.report("deploy")
    recover(cluster)


@scenario(short=True)
def crash(cluster: Cluster) -> None:
    """A process is killed, and later starts again at the same address."""
    victim = cluster.random.choice(cluster.processes)
    cluster.crash(victim)
    cluster.serve()
    cluster.report("down")
    cluster.start(victim.region, victim.host)
    recover(cluster)


@scenario(short=True)
def freeze(cluster: Cluster) -> None:
    """A process stands still with its connections open, as in a long pause of its virtual machine."""
    with cluster.frozen(cluster.random.choice(cluster.processes)):
        cluster.serve(2)
    cluster.report("frozen")
    recover(cluster)


@scenario(short=True)
def cut(cluster: Cluster) -> None:
    """A region loses its links to the others. Both sides keep writing to the database."""
    with cluster.cut_off(cluster.random.choice(cluster.processes).region):
        cluster.serve(2)
        cluster.report("cut")
    recover(cluster)


def aged(setup: Setup) -> Setup:
    return dataclasses.replace(setup, is_aged=True, nodes_per_region=3)


def with_more_rows_than_room(setup: Setup) -> Setup:
    workload = dataclasses.replace(setup.workload, rows=6000, query_ms=2)
    return dataclasses.replace(aged(setup), workload=workload, regions=2)


def expect_reads_to_stay_in_their_region(cluster: Cluster, phase: str) -> None:
    before = cluster.counter("remote_fetches")
    cluster.serve_reads(3000)
    requests = cluster.counter("remote_fetches") - before
    cluster.report(phase)
    reads, loads, slow = (cluster.phases[phase][name] for name in ("reads", "loads", "slow_reads"))
    # Requests include those of the background, and slow reads those that a busy machine delayed.
    waits = min(requests, slow)
    cluster.findings.append(f"{phase}: of {reads} reads, {loads} loaded and {slow} took a round trip; "
                            f"{requests} requests went to another region")
    if cluster.phases[phase]["slow_queries"] > 0.01 * loads:
        # The cache rightly waits for another region in place of a slow loader.
        cluster.findings.append(f"{phase}: the waits are not judged, as a busy machine slowed the queries")
    elif waits > 0.02 * reads:
        raise Failed(f"{waits} of {reads} reads waited for another region")
    # So a read costs at most 0.7 queries. tests/bench/read_time.py measures the time itself.
    if not 0.1 * reads < loads <= 0.7 * reads:
        raise Failed(f"{loads} of {reads} reads ran the loader, instead of 10 to 70 %")


@scenario(short=True, adjust=with_more_rows_than_room, loads_per_ideal_max=None)
def aged_faults(cluster: Cluster) -> None:
    """An aged cluster goes through all four faults. Before and after, misses stay in their region."""
    expect_reads_to_stay_in_their_region(cluster, "aged")
    for fault in (crash, freeze, cut, deploy):
        fault(cluster)
    expect_reads_to_stay_in_their_region(cluster, "recovered")


def with_small_nodes(setup: Setup) -> Setup:
    entries = setup.workload.rows * 5 // (4 * setup.nodes_per_region)
    return dataclasses.replace(setup, options={"capacity_entries": str(entries)})


@scenario(adjust=with_small_nodes, loads_per_ideal_max=None)
def deploy_when_full(cluster: Cluster) -> None:
    """A deploy where the rows fit into a region, but not into one node."""
    deploy(cluster)


def with_half_full_regions(setup: Setup) -> Setup:
    entries = setup.workload.rows * 2 // setup.nodes_per_region
    return dataclasses.replace(setup, options={"capacity_entries": str(entries)})


@scenario(adjust=with_half_full_regions, loads_per_ideal_max=None)
def rolling_restart(cluster: Cluster) -> None:
    """Restarts in regions that are half full. Compare the loads per write with those of the steady phase."""
    cluster.serve()
    cluster.report("warming")
    cluster.serve()
    cluster.report("steady")
    for phase in ("new first", "old first"):
        for process in list(cluster.processes):
            if phase == "new first":
                cluster.start(process.region)
            cluster.stop(process)
            if phase == "old first":
                cluster.start(process.region, process.host)
            cluster.serve(0.2)
        cluster.report(phase)
    recover(cluster)


def with_hot_rows(setup: Setup) -> Setup:
    workload = dataclasses.replace(setup.workload, rows=20, absent_rows=1, query_ms=100, writes_per_s=1)
    return dataclasses.replace(setup, workload=workload)


@scenario(adjust=with_hot_rows, loads_per_ideal_max=None)
def hot_rows(cluster: Cluster) -> None:
    """All processes read and write a few slow rows, and the most popular row does not exist."""
    steady(cluster)


def with_refreshes(setup: Setup) -> Setup:
    workload = dataclasses.replace(setup.workload, rows=20, constant_rows=10, query_ms=100, owns_loader=True)
    ttl = max(setup.phase_seconds / 2, 3)
    return dataclasses.replace(setup, workload=workload,
                               options={"ttl": f"{ttl}s", "refresh_after": f"{ttl / 3}s"})


@scenario(adjust=with_refreshes, loads_per_ideal_max=None)
def refresh(cluster: Cluster) -> None:
    """Slow, hot rows outlive their TTL with `refresh_after`. No reader of them may wait for a query."""
    cluster.ask_all("read_constant_rows")
    cluster.report("warming")
    cluster.serve(3)
    cluster.report("refreshing")
    figures = cluster.phases["refreshing"]
    cluster.findings.append(f"{figures['constant_loads']} loads of the hot rows; "
                            f"{figures['constant_waits']} reads waited for one")
    if figures["constant_waits"]:
        raise Failed("readers of hot rows waited for the loader")
    if figures["constant_loads"] < cluster.setup.workload.constant_rows:
        raise Failed("the hot rows were not loaded again")


def with_stale_values(setup: Setup) -> Setup:
    workload = dataclasses.replace(setup.workload, rows=300, constant_rows=250)
    options = {"ttl": f"{setup.phase_seconds}s", "ttl_jitter": "0.5", "stale_if_error": "10min"}
    return dataclasses.replace(setup, workload=workload, options=options)


@scenario(adjust=with_stale_values, loads_per_ideal_max=None)
def outage(cluster: Cluster) -> None:
    """The database is down for twice the TTL. With `stale_if_error`, no read of a cached row may fail."""
    cluster.ask_all("read_constant_rows")
    cluster.report("warming")
    with cluster.database_down():
        cluster.serve(2)
        cluster.report("outage")
    figures = cluster.phases["outage"]
    stale = sum(audit["stale_served"] for audit in cluster.ask_all("audit"))
    cluster.findings.append(f"{stale} reads got an expired value; {figures['failed_reads']} failed, "
                            f"{figures['constant_failures']} of them of cached rows")
    if figures["constant_failures"]:
        raise Failed("reads of cached rows failed")
    if not stale:
        raise Failed("no row expired during the outage")
    recover(cluster)


def most_records_during(cluster: Cluster, step: Callable[[], None]) -> int:
    """Returns the largest number of records that a node receives while `step` runs."""
    before = cluster.ask_all("audit")
    step()
    return max(now["records_in"] - then["records_in"] for then, now in zip(before, cluster.ask_all("audit")))


def with_light_load(setup: Setup) -> Setup:
    workload = dataclasses.replace(setup.workload, reads_per_s=20, writes_per_s=1)
    return dataclasses.replace(setup, workload=workload, phase_seconds=2)


@scenario(adjust=with_light_load, loads_per_ideal_max=None, needs_room=True)
def erase_tag(cluster: Cluster) -> None:
    """One `erase_tag` removes 100,000 entries (6,000 with --short) from each node at once, by one record."""
    entries = 20 * cluster.setup.workload.rows
    writer, eraser = cluster.processes[0], cluster.processes[-1]
    writer.ask("set_tagged", entries)
    wait_for(lambda: all(node["tagged"] == entries for node in cluster.ask_all("count_tagged")),
             "the tagged entries to reach every node")
    # The burst may have overrun a stream, and the catch-up that follows repeats records.
    wait_for(lambda: most_records_during(cluster, lambda: time.sleep(1)) < entries // 50,
             "replication to settle")
    cluster.report("tagging")
    nodes: list[dict[str, int]] = []

    def erase() -> None:
        others = [process for process in cluster.processes if process is not eraser]
        for process in others:
            process.send("await_tag_erase")
        eraser.ask("erase_tag")
        nodes.extend([process.receive() for process in others] + [eraser.ask("count_tagged")])

    records = most_records_during(cluster, erase)
    cluster.report("erased")
    cluster.findings.append(f"the last node stopped serving the entries after "
                            f"{max(node.get('after_ms', 0) for node in nodes)} ms; "
                            f"no node received more than {records} records meanwhile")
    if any(node["tagged"] or not node.get("was_at_once", True) for node in nodes):
        raise Failed("a node still serves entries with the erased tag")
    if not all(node["has_bystander"] for node in nodes):
        raise Failed("an entry with another tag is gone")
    if records > entries // 10:
        raise Failed("the erase was sent entry by entry")
