"""The two sides of a comparison, as the driver sees them."""
import subprocess
import time

from rig import Process

# The kernel adds a thread's latest CPU time to its process's clock only once the thread sleeps.
TIME_TO_FALL_ASLEEP = 0.0002


class Subject:
    """A cache with its calls. `calls` maps their names to their works, and `servers` holds process ids."""

    least_calls = 4

    def __init__(self, calls, servers, is_replicated):
        self.calls, self.servers, self.is_replicated = calls, servers, is_replicated

    def call_for(self, work):
        """Returns the name of the first call that does `work`, or None."""
        return next((name for name, its_work in self.calls.items() if its_work == work), None)

    def peer_of(self, name, work):
        """Returns the name of the call to compare with geolru's call `name`, or None."""
        return self.call_for(work)

    def run(self, name, keys, width, writes):
        """Makes the calls. Returns the CPU time of all processes in ns, and the sum of the results."""
        before = self._server_time()
        own_time, counted = self._call(name, keys, width, waits=writes and self.is_replicated)
        if self.servers:
            time.sleep(TIME_TO_FALL_ASLEEP)
        return own_time + self._server_time() - before, counted

    def _call(self, name, keys, width, waits):
        raise NotImplementedError

    def _server_time(self):
        # This is the clock that clock_getcpuclockid(3) returns.
        return sum(time.clock_gettime_ns(~pid << 3 | 2) for pid in self.servers)


class Worker(Subject):
    """A process that makes the calls: bench-wide or python_worker.py.

    The process first prints a line with the name and the work of each call, and then an empty line. A
    request has the call's name, the keys per call, the name of a call that waits for replication or nothing,
    and the keys with blanks between them. Tabs separate these fields. The answer is the process's CPU time
    in ns and the sum of the results.
    """

    def __init__(self, stack, command, variables=None, servers=()):
        self._process = stack.enter_context(
            Process(command, variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        calls = dict(line.split("\t") for line in iter(self._read_line, ""))
        super().__init__(calls, servers, is_replicated=bool(servers))

    def _call(self, name, keys, width, waits):
        wait = self.call_for("wait") if waits else ""
        self._process.stdin.write(f"{name}\t{width}\t{wait}\t{' '.join(keys)}\n")
        self._process.stdin.flush()
        own_time, counted = map(int, self._read_line().split())
        return own_time, counted

    def _read_line(self):
        if not (line := self._process.stdout.readline()):
            raise EOFError(f"{' '.join(self._process.args)} has ended")
        return line.rstrip("\n")
