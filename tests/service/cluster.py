"""A cluster of service processes: the steps that scenarios are made of, and the checks that end each one."""
import collections
import contextlib
import dataclasses
import functools
import json
import pathlib
import random
import secrets
import select
import subprocess
import time
from collections.abc import Iterator

from network import ONE_WAY_SECONDS, Network, region_of
from rig import Failed, Process, eventually

# The limit of every wait. It is far above what any step needs, so that a busy machine does not fail the run.
PATIENCE_SECONDS = 30
wait_for = functools.partial(eventually, within=PATIENCE_SECONDS, every=0.1)

AGED_CAPACITY_BYTES = 512 * 1024
# Stubs older than 10 s may take an eighth of the capacity, and each takes at least 11 bytes.
AGED_STUBS_MAX = AGED_CAPACITY_BYTES // 8 // 11


@dataclasses.dataclass(frozen=True)
class Workload:
    """What each process does. service.cpp reads the members from SERVICE_* variables."""
    rows: int
    reads_per_s: int
    writes_per_s: int
    query_ms: int = 5
    absent_rows: int = 0  # This many of the most popular rows do not exist.
    constant_rows: int = 0  # This many of the most popular rows are never written.
    owns_loader: bool = False  # Reads call `get` with Options::loader, instead of `get_or_load`.


@dataclasses.dataclass(frozen=True)
class Setup:
    nodes_per_region: int
    workload: Workload
    phase_seconds: float
    regions: int = 3
    options: dict[str, str] = dataclasses.field(default_factory=dict)  # Members of geolru::Options, as text.
    # The nodes are small and full, they have forgotten stubs, and one has restarted.
    is_aged: bool = False


class Service(Process):
    """A process of service.cpp, which answers each command with one line."""

    def __init__(self, program: pathlib.Path, number: int, host: str, variables: dict[str, str],
                 log: pathlib.Path) -> None:
        self.number = number
        self.host = host
        self.region = region_of(host)
        super().__init__([program], variables, log, text=False, bufsize=0, stdin=subprocess.PIPE,
                         stdout=subprocess.PIPE)

    def send(self, command: str, argument: int = 0) -> None:
        with contextlib.suppress(BrokenPipeError):  # receive() reports the exit.
            self.stdin.write(f"{command} {argument}\n".encode())

    def receive(self) -> dict[str, int]:
        if not select.select([self.stdout], [], [], PATIENCE_SECONDS)[0]:
            raise Failed(f"the process at {self.host} hangs")
        if not (line := self.stdout.readline()):
            raise Failed(f"the process at {self.host} ended with status {self.wait()}")
        answer: dict[str, int] = json.loads(line)
        return answer

    def ask(self, command: str, argument: int = 0) -> dict[str, int]:
        self.send(command, argument)
        return self.receive()


class Cluster:
    def __init__(self, program: pathlib.Path, folder: pathlib.Path, setup: Setup, seed: int) -> None:
        self.setup = setup
        self.random = random.Random(seed)
        self.processes: list[Service] = []
        self.phases: dict[str, dict[str, int]] = {}  # The figures of each phase, by its name.
        self.findings: list[str] = []  # What a scenario has measured besides.
        self._program = program
        self._folder = folder
        self._seed = seed
        self._started = 0
        self._network = Network()
        (folder / "secret").write_text(secrets.token_urlsafe(32) + "\n")

    def close(self) -> None:
        for process in self.processes:
            process.kill()
        self._network.close()

    # -- Steps of scenarios

    def start(self, region: int, host: str | None = None, is_stopped: bool = False) -> Service:
        """Starts a process, by default at a new address. Its seeds are the processes that are running."""
        self._started += 1
        host = host or f"127.0.{region}.{self._started}"
        port = self._network.port
        self._network.add_host(host)
        options = {"region": f"region-{region}", "name": host, "listen": f"{host}:{port}",
                   "seeds": ",".join(f"{other.host}:{port}" for other in self.processes),
                   "secret_file": self._folder / "secret", **self.setup.options}
        if self.setup.is_aged:
            options["capacity_bytes"] = AGED_CAPACITY_BYTES
        service = {"id": self._started, "seed": self._seed, "host": host, "is_stopped": is_stopped,
                   "round_trip_ms": round(2000 * ONE_WAY_SECONDS),
                   "database": self._folder / "database", **dataclasses.asdict(self.setup.workload)}
        variables = {f"{prefix}_{name.upper()}": str(value)
                     for prefix, values in (("GEOLRU", options), ("SERVICE", service))
                     for name, value in values.items()}
        log = self._folder / f"{self._started}-{host}.log"
        process = Service(self._program, self._started, host, variables, log)
        self.processes.append(process)
        wait_for(lambda: process.ask("audit")["members"] >= len(self.processes), f"{host} to join")
        wait_for(lambda: bool(process.ask("audit")["warm"]), f"{host} to get warm")
        return process

    def stop(self, process: Service) -> None:
        """Shuts a process down in good order."""
        process.stop(PATIENCE_SECONDS)
        self.processes.remove(process)

    def crash(self, process: Service) -> None:
        """Kills a process. Its last erases may die with it, so a survivor repeats them, as from an outbox."""
        process.kill()
        self.processes.remove(process)
        self.random.choice(self.processes).ask("repeat_erases_of", process.number)

    @contextlib.contextmanager
    def frozen(self, process: Service) -> Iterator[None]:
        with process.frozen(lambda: process.send("freeze")):
            yield
        process.receive()

    def cut_off(self, region: int) -> contextlib.AbstractContextManager[None]:
        return self._network.cut_off(region)

    @contextlib.contextmanager
    def database_down(self) -> Iterator[None]:
        self.processes[0].ask("set_database_down", 1)
        yield
        self.processes[0].ask("set_database_down", 0)

    def ask_all(self, command: str, argument: int = 0) -> list[dict[str, int]]:
        """Lets all processes execute a command at the same time."""
        for process in self.processes:
            process.send(command, argument)
        return [process.receive() for process in self.processes]

    def counter(self, name: str) -> int:
        """Returns the sum of a counter of geolru::Stats over the running processes."""
        return sum(counters[name] for counters in self.ask_all("counters"))

    def serve(self, phases: float = 1) -> None:
        """Lets the processes serve requests for a multiple of the setup's phase length."""
        time.sleep(phases * self.setup.phase_seconds)

    def serve_reads(self, count: int) -> None:
        """Lets the processes serve at least so many reads, however busy the machine is."""
        def reads() -> int:
            return sum(node["hits"] + node["misses"] for node in self.ask_all("counters"))
        began = reads()
        while (done := reads()) < began + count:
            time.sleep(0.5)
            wait_for(lambda: reads() > done, "the processes to serve reads")

    def report(self, phase: str) -> None:
        """Ends a phase: records the figures since the previous report. No process may be frozen."""
        self.phases[phase] = self.processes[0].ask("report")

    # -- The beginning and the end of every scenario

    def warm_up(self) -> None:
        for _ in range(self.setup.nodes_per_region):
            for region in range(1, self.setup.regions + 1):
                self.start(region, is_stopped=self.setup.is_aged)
        if self.setup.is_aged:
            self._age()
        self.serve()
        self.report("start")

    def _age(self) -> None:
        keys = AGED_STUBS_MAX // len(self.processes)
        self.ask_all("write_past", keys)
        restarting = self.random.choice(self.processes)
        self.stop(restarting)
        self.start(restarting.region, restarting.host, is_stopped=True)
        self.ask_all("write_past", keys // 2)
        wait_for(lambda: all(node["stubs_dropped"] for node in self.ask_all("counters")),
                 "the nodes to forget stubs")
        self.ask_all("start")

    def check(self, loads_per_ideal_max: float | None) -> None:
        """Stops the requests and checks the outcome. The checks compare counts, never speeds."""
        for process in self.processes:
            process.send("stop")
        for process in self.processes:
            process.receive()
        total = collections.Counter(self.processes[0].ask("report"))
        for figures in self.phases.values():
            total.update(figures)
        if not total["reads"] or not total["writes"]:
            raise Failed("the processes made no requests")
        if total["wrong_reads"]:
            raise Failed(f"{total['wrong_reads']} reads returned a wrong row, or one that their node erased")
        if loads_per_ideal_max and total["loads"] > loads_per_ideal_max * total["ideal_loads"]:
            raise Failed(f"{total['loads']} loads are more than {loads_per_ideal_max} times the ideal of "
                         f"{total['ideal_loads']}")
        wait_for(lambda: not any(self._audit("outdated")), "every node to drop the erased rows")
        wait_for(lambda: min(self._audit("members")) >= len(self.processes), "the nodes to reunite")
        if not all(self._audit("tls_handshakes")):
            raise Failed("a node has not used TLS")
        # The control: an audit that finds nothing now has proved nothing above.
        self.processes[0].ask("commit_without_erase")
        if not any(self._audit("outdated")):
            raise Failed("the nodes hold no rows to compare with the database")
        for process in list(self.processes):
            self.stop(process)

    def _audit(self, figure: str) -> list[int]:
        return [process.ask("audit")[figure] for process in self.processes]
