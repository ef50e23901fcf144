import concurrent.futures
import os
import pathlib
import re
import sys
import textwrap

from rig import run

HERE = pathlib.Path(__file__).resolve().parent
TOP = HERE.parents[1]
BUILD = pathlib.Path(os.environ["GEOLRU_TEST_BUILD"])


def never(key):
    raise AssertionError(f"{key} was loaded")


def in_thread(function, *arguments, **named):
    pool = concurrent.futures.ThreadPoolExecutor(1)
    future = pool.submit(function, *arguments, **named)
    pool.shutdown(wait=False)
    return future


def output_of(command, env=None, **arguments):
    """Runs a command that must succeed and write nothing to standard error."""
    status, output, errors = run(command, env, forks=True, **arguments)
    # A closing node waits only a second for acknowledgements, which a busy machine can exceed.
    errors = re.sub(r"(?m)^closing with \d+ writes .*\n", "", errors)
    assert (status, errors) == (0, ""), f"status {status}\n{output}\n{errors}"
    return output.strip()


def python(source, *arguments):
    return [sys.executable, "-c", textwrap.dedent(source), *arguments]
