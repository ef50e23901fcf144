#!/usr/bin/env python3
"""Measures geolru-server's CPU time for each request, and its memory, beside Valkey or Redis.

    tools/deps server && tools/build build-server && tests/bench/server.py build-server

The peer is --peer, else valkey-server on PATH, else Valkey from conda-forge if micromamba is installed, else
Debian's Redis. Both servers replicate to a second process, whose time is not counted. They take turns, and
the table has the medians of the rounds.
"""
import argparse
import contextlib
import dataclasses
import pathlib
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "support"))

from rig import Process, eventually, reserved_port  # noqa: E402

VALUE_BYTES = 100
IDLE_CLIENTS = 900


@dataclasses.dataclass
class Subject:
    """A running server."""
    pid: int
    port: int

    def cpu_seconds(self) -> float:
        """Returns the CPU time of all threads, from the clock that clock_getcpuclockid(3) would name."""
        return time.clock_gettime(~self.pid << 3 | 2)

    def resident_bytes(self) -> int:
        status = pathlib.Path(f"/proc/{self.pid}/status").read_text("utf-8")
        return int(status.partition("VmRSS:")[2].split()[0]) * 1024

    def cli(self, *words: str, data: bytes = b"") -> str:
        return subprocess.run(["redis-cli", "-h", "127.0.0.1", "-p", str(self.port), *words], input=data,
                              capture_output=True, check=False).stdout.decode().strip()

    def settle(self) -> None:
        """Waits until the second process has all writes."""
        if not self.cli(data=b"SET settled 1\nWAIT 1 120000\n").endswith("1"):
            sys.exit(f"The server on port {self.port} does not replicate.")


@contextlib.contextmanager
def running(program: str, folder: str, *flags: str) -> Iterator[Subject]:
    with reserved_port() as port, Process([program, "--bind", "127.0.0.1", "--port", port, *flags],
                                          cwd=folder, stdout=subprocess.DEVNULL) as process:
        subject = Subject(process.pid, port)
        time.sleep(0.2)
        eventually(lambda: process.poll() is not None or subject.cli("PING"), program, every=0.1)
        if process.poll() is not None:
            sys.exit(f"{program} did not start.")
        yield subject


def find_peer(build: pathlib.Path, folder: str) -> str:
    from_conda = build / "valkey/bin/valkey-server"
    if on_path := shutil.which("valkey-server"):
        return on_path
    if not from_conda.exists() and shutil.which("micromamba"):
        subprocess.run(["micromamba", "create", "-qy", "-p", str(build / "valkey"), "-c", "conda-forge",
                        "valkey-server>=9"], check=False)
    if from_conda.exists():
        return str(from_conda)
    # In Debian's redis-tools, this is the server under another name.
    link = pathlib.Path(folder, "redis-server")
    link.symlink_to(shutil.which("redis-check-rdb") or sys.exit("There is no peer; run tools/deps server."))
    return str(link)


def fill(subject: Subject, keys: int) -> float:
    """Sets the keys that redis-benchmark reads, with a TTL. Returns the resident memory in MiB."""
    request = b"*5\r\n$3\r\nSET\r\n$16\r\nkey:%%012d\r\n$%d\r\n%s\r\n$2\r\nEX\r\n$4\r\n7200\r\n" % (
        VALUE_BYTES, b"x" * VALUE_BYTES)
    for first in range(0, keys, 50_000):
        subject.cli("--pipe", data=b"".join(request % i for i in range(first, min(first + 50_000, keys))))
        subject.settle()
    if int(subject.cli("DBSIZE")) != keys + 1:
        sys.exit(f"The server on port {subject.port} does not hold all keys.")
    return subject.resident_bytes() / 2**20


def idle_client(subject: Subject) -> float:
    """Returns the growth of the resident memory in KiB for each client that has made one request."""
    before = subject.resident_bytes()
    with contextlib.ExitStack() as clients:
        for _ in range(IDLE_CLIENTS):
            client = clients.enter_context(socket.create_connection(("127.0.0.1", subject.port)))
            client.sendall(b"PING\r\n")
            client.recv(16)
        after = subject.resident_bytes()
    return (after - before) / IDLE_CLIENTS / 1024


def request_time(command: str, pipeline: int, keys: int) -> Callable[[Subject], float]:
    requests = max(keys // (20 if pipeline == 1 else 3) // 3200, 1) * 3200  # Whole pipelines of 50 clients.

    def measure(subject: Subject) -> float:
        before = subject.cpu_seconds()
        subprocess.run(["redis-benchmark", "-h", "127.0.0.1", "-p", str(subject.port), "-q", "-t", command,
                        "-r", str(keys), "-d", str(VALUE_BYTES), "-P", str(pipeline), "-n", str(requests)],
                       check=True, stdout=subprocess.DEVNULL)
        subject.settle()
        return (subject.cpu_seconds() - before) / requests * 1e9
    return measure


def compare(subjects: list[Subject], keys: int, rounds: int) -> None:
    for subject in subjects:
        subject.settle()
    print("| measure | geolru-server | peer | ratio |\n| --- | --- | --- | --- |")
    print_row("An idle client, KiB", idle_client, subjects, 1)
    print_row(f"Resident with {keys:,} keys, MiB", lambda each: fill(each, keys), subjects, 1)
    for command in ("GET", "SET"):
        for pipeline in (1, 16, 64):
            print_row(f"{command}, pipeline of {pipeline}, ns", request_time(command, pipeline, keys),
                      subjects, rounds)


def print_row(name: str, measure: Callable[[Subject], float], subjects: list[Subject], rounds: int) -> None:
    results: dict[int, list[float]] = {subject.pid: [] for subject in subjects}
    for turn in range(rounds):
        for subject in subjects[::-1] if turn % 2 else subjects:
            results[subject.pid].append(measure(subject))
    ours, theirs = (statistics.median(each) for each in results.values())
    ratio = f"{ours / theirs:.2f}" if theirs > 0 else ""
    print(f"| {name} | {ours:,.1f} | {theirs:,.1f} | {ratio} |", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("build", type=pathlib.Path, help="an optimised Meson build folder")
    parser.add_argument("--peer", type=pathlib.Path, help="path of valkey-server or redis-server")
    parser.add_argument("--keys", type=int, default=1_000_000)
    parser.add_argument("--rounds", type=int, default=5)
    arguments = parser.parse_args()
    build = arguments.build.resolve()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # Unwinds, which ends the servers.
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        def start(program: str, *flags: str) -> Subject:
            return stack.enter_context(running(program, folder, *flags))

        peer = str(arguments.peer.absolute()) if arguments.peer else find_peer(build, folder)
        subprocess.run([peer, "--version"], check=True)
        geolru = [str(build / "server/geolru-server"), "--capacity", "1GiB", "--log-level", "error"]
        link = f"127.0.0.1:{stack.enter_context(reserved_port())}"
        ours = start(*geolru, "--region", "eu", "--listen", link)
        theirs = start(peer, "--save", "", "--repl-diskless-sync-delay", "0", "--dbfilename", "primary")
        start(*geolru, "--region", "us", "--listen", "127.0.0.1:0", "--seed", link)
        start(peer, "--save", "", "--replicaof", "127.0.0.1", str(theirs.port))
        compare([ours, theirs], arguments.keys, arguments.rounds)


if __name__ == "__main__":
    main()
