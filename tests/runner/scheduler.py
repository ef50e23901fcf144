"""Runs jobs side by side, each as soon as the jobs that it needs have passed and the machine has room."""
import dataclasses
import enum
import os
import pathlib
import re
import signal
import subprocess
import time
from collections.abc import Callable, Iterator

from own_network import take_own_network
from time_limit import TimeLimit

CPUS = len(os.sched_getaffinity(0))
SECONDS_BETWEEN_SIGNS_OF_LIFE = 120
# Compilers and linters fill gigabytes with small objects, and run faster on a heap of huge pages.
HUGE_HEAP = {"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1:glibc.malloc.top_pad=33554432"}


class Load(enum.Enum):
    """How a job uses the machine."""

    ONE_CPU = enum.auto()
    ALL_CPUS = enum.auto()
    # Runs real processes and timers. It gets a network namespace, and the CPU before the jobs that compute.
    WAITS = enum.auto()
    # Judges times, so it runs at the end, and nothing runs beside it.
    ALONE = enum.auto()


@dataclasses.dataclass
class Count:
    passed: int = 0
    failures: list[str] = dataclasses.field(default_factory=list)
    failed: int = 0
    # The reason, if the job ran none of its tests.
    skipped: str = ""


def as_one_test(job: "Job", succeeded: bool) -> Count:
    return Count(1) if succeeded else Count(0, [job.name], 1)


def as_preparation(job: "Job", succeeded: bool) -> Count:
    return Count() if succeeded else Count(0, [job.name], 1)


def by_last_line(job: "Job", succeeded: bool) -> Count:
    """Counts a script that ends with "N passed, N failed", or whose only line is "SKIPPED: REASON"."""
    output = job.output()
    if succeeded and (skip := re.fullmatch(r"SKIPPED: (.+)\n", output)):
        return Count(skipped=skip[1])
    passed, failed = map(int, (re.findall(r"(?m)^(\d+) passed, (\d+) failed", output) or [(0, 0)])[-1])
    if succeeded and passed:
        return Count(passed)
    cases = re.findall(r"(?m)^(?:FAILED|ERROR) +(.+)", output)[:10]
    return Count(passed, ["\n  ".join([job.name, *cases])], max(failed, 1))


@dataclasses.dataclass(eq=False)
class Job:
    name: str
    command: list[str]
    load: Load
    needs: list["Job"] = dataclasses.field(default_factory=list)
    count: Callable[["Job", bool], Count] = as_one_test
    # The job is ended beyond this TimeLimit.
    seconds_max: float | None = None
    step: str = ""
    # The scheduler sets these. A job whose needs have failed is not run, and has not succeeded.
    succeeded: bool | None = None
    wall_seconds: float = 0
    cpu_seconds: float = 0

    @property
    def log(self) -> pathlib.Path:
        return pathlib.Path("build-logs") / (re.sub(r"[^\w.+]+", "-", self.name).strip("-") + ".log")

    def output(self) -> str:
        return self.log.read_text("utf-8", "replace")


def take_priority() -> bool:
    """Lets this process run before others. Returns whether that was allowed."""
    try:
        os.nice(-15)
    except PermissionError:
        return False
    return True


def is_allowed(attempt: Callable[[], bool]) -> bool:
    if (child := os.fork()) == 0:
        os._exit(0 if attempt() else 1)
    return os.waitpid(child, 0)[1] == 0


class Scheduler:
    """Earlier jobs in the list start first."""

    def __init__(self, jobs: list[Job]) -> None:
        self._queued = list(jobs)
        self._running: dict[int, tuple[Job, subprocess.Popen[bytes], float]] = {}
        # Suites in one network could dial each other's ports.
        self._waiting_max = CPUS + 1 if is_allowed(take_own_network) else 1
        # Jobs that compute lower their priority only if the others cannot raise theirs, and only a little,
        # because other programs on the machine would starve them.
        self._niceness = 0 if is_allowed(take_priority) else 5
        self._limits: dict[int, TimeLimit] = {}

    def run(self) -> Iterator[Job]:
        """Yields each job that has run, when it ends."""
        try:
            while self._queued or self._running:
                self._start_ready_jobs()
                if self._running:
                    yield self._wait_for_one()
        finally:
            for group in self._running:
                os.killpg(group, signal.SIGTERM)

    def _start_ready_jobs(self) -> None:
        for job in sorted(self._queued, key=lambda each: each.load is Load.ALONE):
            if any(each.succeeded is False for each in job.needs):
                job.succeeded = False
                self._queued.remove(job)
            elif all(each.succeeded for each in job.needs) and self._has_room_for(job.load):
                self._queued.remove(job)
                self._start(job)

    def _has_room_for(self, load: Load) -> bool:
        loads = [job.load for job, _, _ in self._running.values()]
        if load is Load.ALONE or Load.ALONE in loads:
            return not loads
        # A second wide job uses the CPUs that the first leaves idle, for instance while it links.
        return loads.count(load) < {Load.WAITS: self._waiting_max, Load.ONE_CPU: CPUS, Load.ALL_CPUS: 2}[load]

    def _start(self, job: Job) -> None:
        def enter() -> None:
            if job.load is Load.WAITS:
                take_own_network()
            # A job that runs alone without a limit may take hours, so it must not displace other programs.
            if job.load is Load.WAITS or job.load is Load.ALONE and job.seconds_max:
                take_priority()
            else:
                os.nice(self._niceness)

        job.log.parent.mkdir(exist_ok=True)
        environment = os.environ | (HUGE_HEAP if job.load is Load.ALL_CPUS else {})
        with open(job.log, "wb") as log:
            process = subprocess.Popen(job.command, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                       env=environment, process_group=0, preexec_fn=enter)
        self._running[process.pid] = (job, process, time.monotonic())
        if job.seconds_max:
            self._limits[process.pid] = TimeLimit(process.pid, job.seconds_max)

    def _end_overdue_jobs(self) -> None:
        for pid in [pid for pid, limit in self._limits.items() if limit.is_exceeded()]:
            job = self._running[pid][0]
            print(f"Ending {job.name}, which computed or slept for over {job.seconds_max} s.", flush=True)
            del self._limits[pid]
            os.killpg(pid, signal.SIGTERM)

    def _wait_for_one(self) -> Job:
        shown = time.monotonic()
        while True:
            pid, status, usage = os.wait4(-1, os.WNOHANG)
            if pid in self._running:
                break
            time.sleep(0.1)
            self._end_overdue_jobs()
            if time.monotonic() - shown > SECONDS_BETWEEN_SIGNS_OF_LIFE:
                shown = time.monotonic()
                print("Running:", "; ".join(job.name for job, _, _ in self._running.values()), flush=True)
        job, process, began = self._running.pop(pid)
        self._limits.pop(pid, None)
        process.returncode = os.waitstatus_to_exitcode(status)
        job.succeeded = process.returncode == 0
        if process.returncode < 0:
            with open(job.log, "a", encoding="utf-8") as log:
                print(f"The job was ended by a signal: {signal.strsignal(-process.returncode)}.", file=log)
        job.wall_seconds = time.monotonic() - began
        job.cpu_seconds = usage.ru_utime + usage.ru_stime
        return job
