"""Turns the targets and the tests of a Meson build folder into jobs."""
import json
import os
import subprocess
from collections.abc import Callable

from scheduler import Count, Job, Load, as_preparation


def load_of(labels: set[str]) -> Load:
    """tests/meson.build explains the labels."""
    return Load.ALONE if "alone" in labels else Load.WAITS if "waits" in labels else Load.ONE_CPU


class Folder:
    """A folder of tools/build. Its targets are built in the order in which they are asked for."""

    def __init__(self, name: str, add: Callable[[Job], Job]) -> None:
        self.name = name
        self._add = add
        self._built: dict[str, Job] = {}
        self._latest: list[Job] = []  # It is changed in place, because `_rest` has it as its needs.
        self._rest: Job | None = None
        subprocess.run(["tools/build", name, "build.ninja"], check=True)

    def build(self, *targets: str, purpose: str = "") -> list[Job]:
        """Returns the jobs after which the targets exist. Without targets, everything is built, last."""
        if not targets:
            self._rest = self._rest or self._compile("the rest", [], self._latest)
            return [self._rest]
        if missing := [each for each in targets if each not in self._built]:
            job = self._compile(f"for {purpose or os.path.basename(missing[0])}", missing, list(self._latest))
            self._latest[:] = [job]
            self._built |= dict.fromkeys(missing, job)
        return list({self._built[each] for each in targets})

    def _compile(self, what: str, targets: list[str], needs: list[Job]) -> Job:
        return self._add(Job(f"{self.name}: compile {what}", ["tools/build", self.name, *targets],
                             Load.ALL_CPUS, needs, as_preparation))

    def test(self, is_wanted: Callable[[set[str]], bool] = lambda labels: True) -> None:
        """Adds the tests whose labels are wanted. Those that take longest are built and run first."""
        files = {target["id"]: [os.path.relpath(path, self.name) for path in target["filename"]]
                 for target in self._introspect("targets")}
        tests = [(test, {label.partition(":")[2] for label in test["suite"]})
                 for test in self._introspect("tests")]
        tests.sort(key=lambda each: ("long" not in each[1], "waits" not in each[1]))
        for test, labels in tests:
            if not is_wanted(labels):
                continue
            targets = [path for each in test["depends"] for path in files[each]]
            needs = self.build(*targets, purpose=test["name"]) if targets else []
            self._add_test(test["name"], load_of(labels), needs, test["timeout"])

    def _add_test(self, name: str, load: Load, needs: list[Job], seconds_max: float) -> None:
        def count(job: Job, succeeded: bool) -> Count:
            done = subprocess.run(["tools/count-tests", self.name, name], stdout=subprocess.PIPE, text=True,
                                  check=False)
            if done.returncode != 0:
                return Count(0, [f"{job.name}: no report"], 1)
            totals, _, cases = done.stdout.strip().partition("\n")
            passed, failed = map(int, totals.split())
            if not succeeded and not failed:
                return Count(passed, [f"{job.name}: ended early"], 1)
            return Count(passed, [f"{self.name}: {cases}"] if failed else [], failed)

        report = f"{self.name}/meson-logs/{name}.json"
        if os.path.exists(report):
            os.remove(report)
        command = ["meson", "test", "-C", self.name, "--no-rebuild", "--print-errorlogs", "--logbase", name,
                   "--timeout-multiplier=0", name]  # Meson would limit the wall time.
        self._add(Job(f"{self.name}: {name}", command, load, needs, count, seconds_max))

    def _introspect(self, what: str) -> list[dict]:
        with open(f"{self.name}/meson-info/intro-{what}.json", encoding="utf-8") as file:
            return json.load(file)
