"""Plans the steps that tests/run is asked for, runs their jobs, and reports the failures and the times."""
import os
import pathlib
import signal
import subprocess
import sys
import time

sys.path.append(str(pathlib.Path(__file__).resolve().parents[1] / "support"))

from scheduler import Count, Job, Scheduler  # noqa: E402
from steps import STEPS, Plan  # noqa: E402

GROUPS = {"default": ["default"], "ci": ["default", "ci"], "nightly": ["nightly"]}


def steps_named(words: list[str]) -> list[str]:
    wanted = set()
    for word in words:
        if word in GROUPS:
            wanted |= {name for name, step in STEPS.items() if step.group in GROUPS[word]}
        elif word in STEPS:
            wanted.add(word)
        else:
            print(f"There is no step {word}: tests/run --list names them.", file=sys.stderr)
            sys.exit(2)
    return [name for name in STEPS if name in wanted]


def minutes(seconds: float) -> str:
    return "{}:{:02}".format(*divmod(round(seconds), 60))


def print_times(jobs: list[Job], wall_seconds: float) -> None:
    row = "{:14}{:>8}{:>8}".format
    print("\nA step's wall time is the sum over its jobs, which run side by side.")
    print(row("step", "wall", "CPU"))
    for step in dict.fromkeys(job.step for job in jobs):
        own = [job for job in jobs if job.step == step]
        print(row(step, minutes(sum(job.wall_seconds for job in own)),
                  minutes(sum(job.cpu_seconds for job in own))))
    print(row("whole run", minutes(wall_seconds), minutes(sum(job.cpu_seconds for job in jobs))))


def run(steps: list[str], plan: Plan, counts: list[Count], began: float) -> None:
    print("Looking for missing packages, and configuring the builds", flush=True)
    is_default = all(STEPS[name].group == "default" for name in steps)
    subprocess.run(["tools/deps", "tests" if is_default else "ci"], check=True)
    # Many tests compile programs. Debian's links in this folder send those compilers through ccache.
    os.environ["PATH"] = f"/usr/lib/ccache:{os.environ['PATH']}"
    for plan.step in steps:
        STEPS[plan.step].plan(plan)
    for number, job in enumerate(Scheduler(plan.jobs).run(), 1):
        counts.append(count := job.count(job, bool(job.succeeded)))
        if count.failed or count.skipped:
            print(job.output(), end="")
        print(f"{minutes(time.monotonic() - began):>6} [{number}/{len(plan.jobs)}] "
              f"{'FAILED' if count.failed else 'skip' if count.skipped else 'ok':6} {job.name} "
              f"({job.wall_seconds:.0f} s, {job.cpu_seconds:.0f} s of CPU)", flush=True)


def main() -> int:
    if sys.argv[1:] in (["--list"], ["--help"], ["-h"]):
        for name, step in STEPS.items():
            print(f"{name:17}{step.group:9}{step.plan.__doc__}")
        return 0
    steps = steps_named(sys.argv[1:] or ["ci" if os.environ.get("CI") else "default"])
    for number in (signal.SIGHUP, signal.SIGQUIT, signal.SIGTERM):
        signal.signal(number, signal.default_int_handler)
    plan, counts, began = Plan(), [], time.monotonic()
    try:
        run(steps, plan, counts, began)
    except (KeyboardInterrupt, subprocess.CalledProcessError) as problem:
        counts.append(Count(0, [f"tests/run itself: {str(problem) or 'interrupted'}"], 1))
    print_times(plan.jobs, time.monotonic() - began)
    # The failures come last, where they are seen first.
    print("", *(f"FAILED: {failure}" for count in counts for failure in count.failures), sep="\n")
    failed = sum(count.failed for count in counts)
    print(f"{sum(count.passed for count in counts)} passed, {failed} failed")
    return 1 if failed else 0


sys.exit(main())
