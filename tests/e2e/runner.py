"""Runs the cases that were registered with `harness.case`, and reports on them."""
import argparse
import concurrent.futures
import os
import pathlib
import random
import shutil
import signal
import sys
import tempfile
import time
import traceback

import harness

sys.path.append(str(harness.TOP / "tests/support"))
from own_network import take_own_network  # noqa: E402


def parse_arguments(description):
    parser = argparse.ArgumentParser(description=description,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("build", type=pathlib.Path, help="a Meson build folder")
    parser.add_argument("words", nargs="*", help="run only cases whose claim holds one of these")
    parser.add_argument("--big", action="store_true", help="also what takes long: a million entries")
    parser.add_argument("--only", choices=("alone", "together"),
                        help="the cases that measure and run by themselves, or the others")
    parser.add_argument("--seed", type=int, help="of everything random in the cases",
                        default=os.environ.get("GEOLRU_TEST_SEED") or random.SystemRandom().randrange(10_000))
    parser.add_argument("-j", "--jobs", type=int, default=4, help="cases at the same time (4)")
    return parser.parse_intermixed_args()


def run_case(case, arguments, logs):
    """(verdict, seconds, what to say)"""
    began = time.monotonic()
    folder = pathlib.Path(tempfile.mkdtemp(dir=logs))
    verdict, said = "ok", []
    try:
        with harness.World(arguments.build, folder, arguments.seed) as world:
            case.run(world)
            said = world.notes
    except harness.Skipped as reason:
        verdict, said = "skipped", [str(reason)]
    except (harness.Failed, harness.NodeError) as problem:
        verdict, said = "FAILED", [str(problem), f"logs: {folder}"]
    except Exception:  # a broken case is a failed one
        verdict, said = "FAILED", [traceback.format_exc().strip(), f"logs: {folder}"]
    return verdict, time.monotonic() - began, said


def run_all(cases, arguments, logs):
    """Yields (case, outcome) in order; those that measure run by themselves."""
    # A node keeps dialling a stopped seed, whose port another case in the same network may get.
    pool = concurrent.futures.ThreadPoolExecutor(arguments.jobs, initializer=take_own_network)
    try:
        together = [(case, pool.submit(run_case, case, arguments, logs)) for case in cases if not case.alone]
        for case, future in together:
            yield case, future.result()
        for case in cases:
            if case.alone:
                yield case, run_case(case, arguments, logs)
    finally:
        pool.shutdown(cancel_futures=True)  # waits for those under way, so that their nodes end


def main(description, prepare=lambda: None):
    arguments = parse_arguments(description)
    prepare()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    cases = [case for case in harness.CASES if (arguments.big or not case.big)
             and arguments.only in (None, "alone" if case.alone else "together")
             and (not arguments.words or any(word in case.claim for word in arguments.words))]
    logs = pathlib.Path(tempfile.mkdtemp(prefix="geolru-e2e-"))
    print(f"{len(cases)} end-to-end cases, seed {arguments.seed}", flush=True)
    counts = {"ok": 0, "FAILED": 0, "skipped": 0}
    for case, (verdict, seconds, said) in run_all(cases, arguments, logs):
        counts[verdict] += 1
        print(f"{verdict:7} {seconds:5.1f} s  {case.claim}", *said, sep="\n                 ", flush=True)
    if not counts["FAILED"]:
        shutil.rmtree(logs, ignore_errors=True)
    if counts["skipped"]:
        print(f"{counts['skipped']} skipped")
    print(f"{counts['ok']} passed, {counts['FAILED']} failed")
    return 1 if counts["FAILED"] else 0
