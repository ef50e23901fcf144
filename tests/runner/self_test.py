"""Checks the limits of the scheduler, and that the workflow runs every step."""
import contextlib
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(TOP / "tests/support"))

import time_limit  # noqa: E402
from scheduler import Job, Load, Scheduler  # noqa: E402
from steps import STEPS  # noqa: E402

time_limit.SECONDS_BETWEEN_SAMPLES = 0.1
SPIN = "while :; do :; done"
PINNED = ["taskset", "-c", str(min(os.sched_getaffinity(0)))]


def passes(command, seconds_max):
    with tempfile.TemporaryDirectory() as folder, contextlib.chdir(folder):
        [job] = Scheduler([Job("job", command, Load.ONE_CPU, seconds_max=seconds_max)]).run()
    return job.succeeded


class Runner(unittest.TestCase):
    def test_a_job_that_sleeps_is_ended(self):
        self.assertFalse(passes(["sleep", "30"], 0.3))

    def test_a_job_whose_child_spins_is_ended(self):
        self.assertFalse(passes(["bash", "-c", f"(ulimit -t 10; {SPIN}); true"], 0.3))

    def test_a_job_that_waits_for_a_cpu_goes_on(self):
        with subprocess.Popen([*PINNED, "sh", "-c", SPIN]) as rival:
            try:
                starved = [*PINNED, "nice", "bash", "-c", "until ((SECONDS > 2)); do :; done"]
                self.assertTrue(passes(starved, 1))
            finally:
                rival.kill()

    def test_the_workflow_runs_every_step_of_a_push(self):
        words = re.findall(r"[\w-]+", (TOP / ".github/workflows/tests.yml").read_text("utf-8"))
        self.assertLessEqual({name for name, step in STEPS.items() if step.group != "nightly"}, set(words))


unittest.main()
