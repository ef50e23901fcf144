"""A limit on the time of a process and its descendants, which a busy machine does not make stricter.

The limit counts their CPU time, and the time in which they all sleep. It leaves out the waits for a CPU.
"""
import collections
import glob
import os
import subprocess
import time

SECONDS_BETWEEN_SAMPLES = 2
TICKS_PER_SECOND = os.sysconf("SC_CLK_TCK")

Stat = collections.namedtuple("Stat", "pid state parent cpu_seconds")


def read_stats(pattern):
    for path in glob.glob(pattern):
        try:
            with open(path, "rb") as file:
                head, _, tail = file.read().rpartition(b")")
        except OSError:  # The process has ended.
            continue
        if fields := tail.split():
            ticks = sum(map(int, fields[11:15]))  # These include the children that were waited for.
            yield Stat(int(head.split()[0]), fields[0], int(fields[1]), ticks / TICKS_PER_SECOND)


def family_of(pid):
    everyone = list(read_stats("/proc/[0-9]*/stat"))
    family = [each for each in everyone if each.pid == pid]
    for member in family:
        family += [each for each in everyone if each.parent == member.pid]
    return family


class TimeLimit:
    def __init__(self, pid, seconds):
        self._pid, self._left = pid, seconds
        self._sampled, self._cpu_seconds = time.monotonic(), 0

    def is_exceeded(self):
        """Takes a sample if one is due. The caller must ask at least that often."""
        elapsed = time.monotonic() - self._sampled
        if elapsed >= SECONDS_BETWEEN_SAMPLES:
            family = family_of(self._pid)
            cpu_seconds = sum(each.cpu_seconds for each in family)
            used = min(max(cpu_seconds - self._cpu_seconds, 0), elapsed)
            wants_cpu = any(thread.state == b"R" for each in family
                            for thread in read_stats(f"/proc/{each.pid}/task/*/stat"))
            self._left -= used if wants_cpu else elapsed
            self._sampled, self._cpu_seconds = self._sampled + elapsed, cpu_seconds
        return self._left < 0


def communicate(process, seconds):
    """Works like `process.communicate(timeout=seconds)`, but with a TimeLimit."""
    limit = TimeLimit(process.pid, seconds)
    while True:
        try:
            return process.communicate(timeout=SECONDS_BETWEEN_SAMPLES)
        except subprocess.TimeoutExpired:
            if limit.is_exceeded():
                raise subprocess.TimeoutExpired(process.args, seconds) from None
