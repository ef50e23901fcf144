"""Finds out whether this process belongs to a web server, and how many workers that server runs."""
import gc
import signal
import sys
from typing import Any

_SERVERS_WITH_CONFIG = ("gunicorn", "uvicorn", "hypercorn")
_COUNTS_IN_MODULES = {"uwsgi": "numproc", "mod_wsgi": "maximum_processes"}


def _configs_of(server: str) -> list[Any]:
    """These servers do not tell an application their configuration, so it is found through its class.

    After `gc.freeze()` the collector no longer finds the configuration. A worker then still has it, and a
    worker's methods are the handlers of its signals.
    """
    kind = getattr(sys.modules.get(f"{server}.config"), "Config", None)
    if kind is None:
        return []
    workers = [getattr(signal.getsignal(number), "__self__", None) for number in signal.valid_signals()]
    of_workers = [getattr(worker, name, None) for worker in workers for name in ("cfg", "config")]
    return [each for each in (*gc.get_referrers(kind), *of_workers) if issubclass(type(each), kind)]


def worker_count() -> int:
    """Returns 0 in a process that belongs to no known server, such as a management command."""
    counts = [config.workers for server in _SERVERS_WITH_CONFIG for config in _configs_of(server)]
    counts += [getattr(sys.modules.get(module), name, 0) for module, name in _COUNTS_IN_MODULES.items()]
    return int(max(counts))
