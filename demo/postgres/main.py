"""Runs geolru in front of a PostgreSQL primary and a delayed replica. demo/postgres/run runs this."""
import argparse
import contextlib
import signal
import sys

import django_rows
import odd_changes
import old_rows
import verification
from rig import Databases, Link


def main() -> int:
    parser = argparse.ArgumentParser(prog="demo/postgres/run [--build BUILD]", description=__doc__)
    parser.add_argument("--brief", action="store_true", help="use fewer rows, nodes and checks")
    parser.add_argument("--only", choices=["rows", "verify"], help="run one of the two parts")
    arguments = parser.parse_args()
    rows, nodes, checks = (10, 4, 200) if arguments.brief else (40, 24, 10_000)
    for each in (signal.SIGTERM, signal.SIGHUP):  # The databases must be stopped and removed then, too.
        signal.signal(each, lambda number, _frame: sys.exit(128 + number))

    passed = True
    with contextlib.ExitStack() as stack:
        print("== Starting a primary and a delayed replica")
        link = Link()
        databases = Databases(stack, link)
        if arguments.only != "verify":
            passed &= old_rows.show(databases, link, rows)
            passed &= django_rows.show(databases, link, rows)
        if arguments.only != "rows":
            passed &= verification.show(databases, nodes, checks)
        if arguments.only != "verify":
            passed &= odd_changes.show(databases, link)
    print("Passed." if passed else "FAILED: an old row has outlived its erase, or a verification was wrong.")
    return 0 if passed else 1


if __name__ == "__main__":
    sys.exit(main())
