"""What happens to the service. To add a scenario, write a function of a warm Cluster and decorate it."""
import dataclasses
from collections.abc import Callable

from cluster import Cluster, Setup, Workload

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


SCENARIOS: dict[str, Scenario] = {}


def scenario(short: bool = False, adjust: Callable[[Setup], Setup] = lambda setup: setup,
             loads_per_ideal_max: float | None = 3.5) -> Callable[[Steps], Steps]:
    def register(steps: Steps) -> Steps:
        SCENARIOS[steps.__name__] = Scenario(steps, short, adjust, loads_per_ideal_max)
        return steps
    return register


def recover(cluster: Cluster) -> None:
    cluster.serve()
    cluster.report("afterwards")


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
