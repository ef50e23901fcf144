"""Runs a lasting member for followers. The GEOLRU_ variables configure it, except for GEOLRU_FOLLOW.

On SIGTERM or SIGINT, the member hands its keys to its neighbours and exits.
"""
import argparse
import logging
import os
import signal
import sys
import time

from ._cache import Cache

_STOP_SIGNALS = {signal.SIGTERM, signal.SIGINT}
_DRAINING_SECONDS_MAX = 20
_POLL_SECONDS = 0.1


def main() -> None:
    """Never exits with status 3 or 4, at which the master of gunicorn would halt."""
    parser = argparse.ArgumentParser(prog="python -m geolru", description=__doc__)
    parser.add_argument("--parent", type=int, metavar="PID", help="also stop when this parent has ended")
    parent = parser.parse_args().parent
    if not os.environ.get("GEOLRU_LISTEN", "").strip():
        sys.exit("geolru: followers need an address to dial; set GEOLRU_LISTEN, such as 127.0.0.1:7400")
    os.environ.update(GEOLRU_FOLLOW="false", GEOLRU_SERVE_FOLLOWERS="true")
    logging.basicConfig(level=logging.INFO, format="[%(asctime)s] [geolru] [%(levelname)s] %(message)s")
    signal.pthread_sigmask(signal.SIG_BLOCK, _STOP_SIGNALS)  # The cache's threads inherit the mask.
    try:
        with Cache.from_env(codec="raw") as cache:
            while parent in (None, os.getppid()) and not _STOP_SIGNALS & signal.sigpending():
                time.sleep(_POLL_SECONDS)
            cache.drain(_DRAINING_SECONDS_MAX)
    except (ValueError, OSError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main()
