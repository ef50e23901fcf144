"""Processes, waits and ports for the tests of the service, the server and Python. network.py has the proxy.

    with reserved_port() as port, Process([program, "--port", port], log=folder / "log") as server:
        eventually(lambda: "is serving" in server.log(), "the start")
        with server.frozen():
            ...
        server.stop()
"""
import contextlib
import os
import signal
import socket
import subprocess
import time

# The limit of a wait in seconds. It is far above what a step needs, so that a busy machine fails no test.
PATIENCE = 60


class Failed(AssertionError):
    """A process did not behave as the test expects."""


def eventually(condition, what="the condition", within=PATIENCE, every=0.01):
    """Returns the first true result of `condition`."""
    deadline = time.monotonic() + within
    while not (result := condition()):
        if time.monotonic() > deadline:
            raise Failed(f"waited {within} s in vain for {what}")
        time.sleep(every)
    return result


@contextlib.contextmanager
def reserved_port():
    """Yields a port that refuses connections. During the block, only a server that names it can get it."""
    with socket.socket() as holder:
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        # The holder never listens. It takes the port at all addresses, since nodes use all of 127.0.0.0/8,
        # and the system would otherwise give that port to their outgoing connections.
        holder.bind(("0.0.0.0", 0))
        yield holder.getsockname()[1]


def freeze(pid, ask=None):
    """Returns when a child has stopped. `ask` replaces SIGSTOP for a child that must choose the moment."""
    if ask:
        ask()
    else:
        os.kill(pid, signal.SIGSTOP)
    changes = os.WSTOPPED | os.WEXITED | os.WNOWAIT | os.WNOHANG
    if eventually(lambda: os.waitid(os.P_PID, pid, changes), "the freeze").si_code != os.CLD_STOPPED:
        raise Failed(f"process {pid} ended instead of freezing")


class Process(subprocess.Popen):
    """A child that the end of a `with` block kills. Its pipes carry text by default.

    The child gets `variables`, and inherits none that configure geolru or Redis. Its standard error is
    appended to the file `log`. A child that `forks` gets a process group, which is killed with the child.
    """

    def __init__(self, command, variables=None, log=None, forks=False, **how):
        self._log, self._has_group = log, forks
        inherited = {name: value for name, value in os.environ.items()
                     if not name.startswith(("GEOLRU_", "REDIS"))}
        with contextlib.ExitStack() as stack:
            if log:
                how["stderr"] = stack.enter_context(open(log, "ab"))
                self._log_start = how["stderr"].tell()
            super().__init__([str(word) for word in command], env=inherited | (variables or {}),
                             start_new_session=forks, **{"text": True, **how})

    def __exit__(self, *problem):
        self.kill()
        with contextlib.suppress(BrokenPipeError):
            super().__exit__(*problem)

    def log(self):
        """Returns the part of the log that this process wrote."""
        return self._log.read_bytes()[self._log_start:].decode() if self._log else ""

    @contextlib.contextmanager
    def frozen(self, ask=None):
        try:
            freeze(self.pid, ask)
            yield
        finally:
            self.send_signal(signal.SIGCONT)

    def kill(self):
        """Returns when the process is dead."""
        if self._has_group:
            self._has_group = False
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self.pid, signal.SIGKILL)
        super().kill()
        self.wait()

    def stop(self, within=PATIENCE):
        """Closes the input pipe, or sends SIGTERM if there is none. Fails unless the status is then 0."""
        if not self.stdin:
            self.terminate()
        try:
            self.communicate(timeout=within)
        except subprocess.TimeoutExpired:
            self.kill()
            raise Failed(f"{self.args[0]} does not shut down\n{self.log()}") from None
        if self.returncode != 0:
            raise Failed(f"{self.args[0]} shut down with status {self.returncode}\n{self.log()}")


def run(command, variables=None, lines=None, **how):
    """Runs a Process to its end with the input `lines`. Returns the status, the output and the errors."""
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    with Process(command, variables, **pipes | how) as process:
        output, errors = process.communicate(lines, PATIENCE)
    return process.returncode, output, errors
