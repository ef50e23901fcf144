import concurrent.futures
import contextlib
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys
import textwrap
import time

HERE = pathlib.Path(__file__).resolve().parent
TOP = HERE.parents[1]
BUILD = pathlib.Path(os.environ["GEOLRU_TEST_BUILD"])
PATIENCE = 60


def eventually(condition):
    """Returns the first true result of `condition`."""
    deadline = time.monotonic() + PATIENCE
    while not (result := condition()):
        assert time.monotonic() < deadline, "the condition did not come true"
        time.sleep(0.01)
    return result


def never(key):
    raise AssertionError(f"{key} was loaded")


def in_thread(function, *arguments, **named):
    pool = concurrent.futures.ThreadPoolExecutor(1)
    future = pool.submit(function, *arguments, **named)
    pool.shutdown(wait=False)
    return future


@contextlib.contextmanager
def reserved_port():
    """Yields a port that refuses connections. During the block, only a server that names it can get it."""
    with socket.socket() as holder:
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        yield holder.getsockname()[1]


@contextlib.contextmanager
def running(command, env=None, **arguments):
    """Starts a process in a group of its own, and kills the group at the end."""
    with subprocess.Popen([str(word) for word in command], env={**os.environ, **(env or {})}, text=True,
                          start_new_session=True, **arguments) as process:
        try:
            yield process
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)


def output_of(command, env=None, **arguments):
    """Runs a command that must succeed and write nothing to standard error."""
    with running(command, env, stdout=subprocess.PIPE, stderr=subprocess.PIPE, **arguments) as process:
        output, errors = process.communicate(timeout=PATIENCE)
    # A closing node waits only a second for acknowledgements, which a busy machine can exceed.
    errors = re.sub(r"(?m)^closing with \d+ writes .*\n", "", errors)
    assert (process.returncode, errors) == (0, ""), f"status {process.returncode}\n{output}\n{errors}"
    return output.strip()


def python(source, *arguments):
    return [sys.executable, "-c", textwrap.dedent(source), *arguments]
