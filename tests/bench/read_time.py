#!/usr/bin/env python3
"""Measures the time of a read as its caller sees it: with geolru, without a cache, and with one Valkey.

    tools/deps bench server && tools/build build python tests/service/librouting.so
    tests/bench/read_time.py build

Two regions are 80 ms apart. Each has three Python services and a database. geolru's cluster is aged: its
nodes are full and have forgotten stubs, and one has restarted. Valkey has the memory of one region, and runs
in the second. It is found as in server.py. A tenth of all requests go straight to the database, so each ratio
compares times of the same moments.
"""
import argparse
import contextlib
import json
import os
import pathlib
import shutil
import signal
import statistics
import subprocess
import sys
import tempfile

from server import find_peer

HERE = pathlib.Path(__file__).resolve().parent
sys.path.append(str(HERE.parent / "support"))

from network import ONE_WAY_SECONDS, Network, routing_variables  # noqa: E402
from rig import Process, eventually  # noqa: E402

HOSTS = [f"127.0.{region}.{node}" for region in (1, 2) for node in (1, 2, 3)]
VALKEY_HOST = "127.0.2.9"
NODE_BYTES = 1 << 20
# Debian's packages belong to Debian's Python, which need not be the first on the PATH.
PYTHON = os.environ.get("PYTHON") or shutil.which("python3", path=f"/usr/bin:{os.environ['PATH']}")


class Services:
    """The six processes. `stack` ends them."""

    def __init__(self, stack, arguments):
        self.network = stack.enter_context(contextlib.closing(Network()))
        self.processes = {}
        self._stack, self._arguments, self._started = stack, arguments, 0

    def start(self, host, **subject):
        self._started += 1
        given = self._arguments
        settings = {"seed": f"{given.seed}:{self._started}", "keys": given.keys, "zipf": given.zipf,
                    "query_ms": given.query_ms, **subject}
        variables = {**routing_variables(given.build, host),
                     "PYTHONPATH": str(given.build / "bindings/python")}
        self.processes[host] = self._stack.enter_context(Process(
            [PYTHON, HERE / "read_time_service.py", json.dumps(settings)], variables,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE))

    def ask(self, *command, hosts=HOSTS):
        for host in hosts:
            print(json.dumps(command), file=self.processes[host].stdin, flush=True)
        lines = [self.processes[host].stdout.readline() for host in hosts]
        return [json.loads(line or sys.exit("A service has ended.")) for line in lines]

    def wait_for(self, condition, what):
        eventually(lambda: all(map(condition, self.ask("state"))), f"the nodes to {what}", 120, every=0.5)


def measure_geolru(stack, arguments, reach):
    services = Services(stack, arguments)
    port = services.network.port

    def start(host):
        services.network.add_host(host)
        services.start(host, cache={"region": host.split(".")[2], "name": host, "listen": f"{host}:{port}",
                                    "seeds": [f"{HOSTS[0]}:{port}"], "capacity_bytes": NODE_BYTES,
                                    "reach": reach})

    def join_and_fill():
        services.wait_for(lambda node: node["warm"] and node["members"] == len(HOSTS), "join")
        services.ask("fill", 80)

    for host in HOSTS:
        start(host)
    join_and_fill()
    services.processes[HOSTS[-1]].stop()
    start(HOSTS[-1])
    join_and_fill()
    services.ask("serve", arguments.seconds, arguments.rate)
    services.wait_for(lambda node: node["stubs_dropped"], "forget stubs; use more --keys")
    return services.ask("serve", arguments.seconds, arguments.rate)


def measure_valkey(stack, arguments, program, folder):
    services = Services(stack, arguments)
    port = services.network.port
    services.network.add_host(VALKEY_HOST)
    # Protected mode admits 127.0.0.1 alone, and not the other loopback addresses.
    valkey = stack.enter_context(Process(
        [program, "--bind", VALKEY_HOST, "--port", str(port), "--protected-mode", "no", "--save", "",
         "--maxmemory-policy", "allkeys-lru"], cwd=folder, stdout=subprocess.DEVNULL))

    def cli(*words):
        return subprocess.run(["redis-cli", "-h", VALKEY_HOST, "-p", str(port), *map(str, words)], text=True,
                              capture_output=True, check=False).stdout
    eventually(lambda: valkey.poll() is not None or cli("PING"), "Valkey", every=0.1)
    for host in HOSTS:
        services.start(host, valkey=(VALKEY_HOST, port))
    # The buffers of its clients and its own tables come on top of a region's memory.
    services.ask("serve", 2, arguments.rate)
    cli("FLUSHALL")
    overhead = int(cli("INFO", "memory").partition("used_memory:")[2].split()[0])
    cli("CONFIG", "SET", "maxmemory", overhead + 3 * NODE_BYTES)
    services.ask("fill", 160, hosts=HOSTS[3:])
    services.ask("serve", arguments.seconds, arguments.rate)
    return services.ask("serve", arguments.seconds, arguments.rate)


def print_row(name, answers, times="reads"):
    """Returns the loads per read."""
    taken, baseline = ([ms for answer in answers for ms in answer[kind]] for kind in (times, "baseline"))
    mean, percentiles = statistics.mean(taken), statistics.quantiles(taken, n=100)
    slow = sum(ms >= 2000 * ONE_WAY_SECONDS for ms in taken) / len(taken)
    loads = sum(answer["loads"] for answer in answers) / len(taken) if times == "reads" else 1
    print(f"| {name} | {mean:.2f} | {percentiles[49]:.2f} | {percentiles[98]:.1f} | "
          f"{mean / statistics.mean(baseline):.2f} | {100 * slow:.1f} % | {100 * loads:.1f} % |", flush=True)
    return loads


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("build", type=lambda text: pathlib.Path(text).resolve(), help="a Meson build folder")
    parser.add_argument("--peer", type=pathlib.Path, help="path of valkey-server or redis-server")
    parser.add_argument("--keys", type=int, default=40_000)
    parser.add_argument("--zipf", type=float, default=0.9)
    parser.add_argument("--query-ms", type=float, default=2)
    parser.add_argument("--rate", type=float, default=100, help="requests per second of each service")
    parser.add_argument("--seconds", type=float, default=30, help="of the warm-up, and of the measurement")
    parser.add_argument("--seed", type=int, default=1)
    arguments = parser.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # Unwinds, which ends the processes.

    def run(measure, *how):
        with contextlib.ExitStack() as stack:
            return measure(stack, arguments, *how)

    with tempfile.TemporaryDirectory() as folder:
        peer = str(arguments.peer.absolute()) if arguments.peer else find_peer(arguments.build, folder)
        subprocess.run([peer, "--version"], check=True)
        print(f"seed {arguments.seed}; the machine's load is {os.getloadavg()[0]:.1f}\n")
        print("| a read | mean, ms | p50, ms | p99, ms | mean ÷ no cache | reads of 80 ms or more | loads |")
        print("| --- " * 7 + "|", flush=True)
        automatic = run(measure_geolru, "automatic")
        print_row("Without a cache", automatic, "baseline")
        loads = print_row("geolru", automatic)
        loads /= print_row("geolru with the reach `everywhere`", run(measure_geolru, "everywhere"))
        valkey = run(measure_valkey, peer, folder)
        print_row("One Valkey, in the other region", valkey[:3])
        print_row("The same Valkey, from its own region", valkey[3:])
        print(f"\nThe reach `automatic` makes {loads:.2f} times the loads of `everywhere`.")


if __name__ == "__main__":
    main()
