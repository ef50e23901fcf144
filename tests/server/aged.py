"""An aged cluster of geolru-server processes.

A young cluster with room to spare never fetches, and so hides most faults of a miss. An aged one has three
nodes in each region and 80 ms between the regions. Its memory is full, its nodes have forgotten stubs, and
one node has restarted. Links within a region are direct. tests/service ages its processes likewise.

    with AgedServers(build, folder) as cluster:
        client = cluster.regions[0][1].connect()
        with cluster.counting("remote_fetches") as counted:
            client("DEL", "key")
        assert counted["remote_fetches"] == 0

It needs the targets server/geolru-server and tests/service/librouting.so, and takes about 15 s to age.
"""
import contextlib
import functools
import itertools
import re
import time

from harness import World
from network import Network, routing_variables
from rig import eventually

KIB = 1024
STUB_BYTES_MIN = 11
VALUE = b"." * 500
# The past lives in a database of its own, so that it is invisible to KEYS, SCAN and DBSIZE elsewhere.
PAST_DATABASE = 15
# Waits for a condition that is expensive to ask for.
slowly = functools.partial(eventually, every=0.2)


class AgedServers:
    """`regions[r][n]` is a Server of harness.py. Each region's `capacities` are in KiB."""

    def __init__(self, build, folder, capacities=((512,) * 3, (512,) * 3), flags=(), is_aged=True):
        self.world = World(build, folder)
        self.network = Network()
        self.regions = [[] for _ in capacities]
        self._capacities = capacities
        self._numbers = itertools.count()
        try:
            for region, of_region in enumerate(capacities):
                for capacity in of_region:
                    self.start(region, "--capacity-bytes", capacity * KIB, *flags)
            self.wait_until_warm()
            if is_aged:
                self.age()
        except BaseException:
            self.close()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()

    def close(self):
        """Stops the servers. A crash or a sanitizer's report raises AssertionError."""
        with contextlib.closing(self.network):
            self.world.stop()

    @property
    def servers(self):
        return [server for region in self.regions for server in region]

    def start(self, region, *flags):
        """Adds a server to a region, without waiting for it to join."""
        host = f"127.0.{region + 1}.{len(self.regions[region]) + 1}"
        address = f"{host}:{self.network.port}"
        self.network.add_host(host)
        # Like most deployments, all nodes have the same seeds, so that the first can restart too.
        seeds = [f"127.0.{number + 1}.1:{self.network.port}" for number in range(len(self.regions))]
        server = self.world.start("--region", f"region-{region + 1}", "--name", host, "--listen", address,
                                  "--seeds", ",".join(seeds), "--http", "any", *flags,
                                  environment=routing_variables(self.world.build, host))
        self.regions[region].append(server)
        return server

    def wait_until_warm(self):
        def is_warm(server):
            known = [each for each in server.members() if each["self"] or each["lag_ms"] is not None]
            return len({each["name"] for each in known}) == len(self.servers) and (
                server.http("/readyz")[0] == 200)
        for server in self.servers:
            slowly(lambda: is_warm(server), "the servers to join")

    def restart(self, server, is_crash=False):
        """Returns as soon as the new process takes clients."""
        if is_crash:
            server.close_clients()
            server.kill()
        else:
            server.stop()
        server.start()

    def fill(self, count):
        """Writes `count` new keys of 500 bytes, through all servers in turn."""
        with contextlib.ExitStack() as stack:
            clients = [stack.enter_context(contextlib.closing(each.connect())) for each in self.servers]
            for client in itertools.islice(itertools.cycle(clients), -(-count // 100)):
                writes = (["SET", f"past:{next(self._numbers)}", VALUE] for _ in range(100))
                client.pipeline([["SELECT", PAST_DATABASE], *writes])
                time.sleep(0.01)  # A larger burst would overrun the streams of such small nodes.
            for client in clients:
                assert client("WAIT", len(self.regions) - 1, 0) == len(self.regions) - 1

    def push_out(self):
        """Evicts every older value that is not being read, and leaves its stub or its fingerprint."""
        self.fill(max(map(sum, self._capacities)) * KIB // len(VALUE) * 5 // 4)

    def age(self):
        """Stubs older than 10 s may take an eighth of the capacity, so this writes more and waits."""
        writes = max(map(max, self._capacities)) * KIB // 8 // STUB_BYTES_MIN
        self.fill(writes)
        self.restart(self.servers[-1])
        self.wait_until_warm()
        self.fill(writes // 2)
        self.wait_until_stubs_are_forgotten(self.servers)
        assert all(self.counter("evictions", [server]) for server in self.servers)

    def wait_until_stubs_are_forgotten(self, servers):
        for server in servers:
            slowly(lambda: self.counter("stubs_dropped", [server]), "the servers to forget stubs")

    def counter(self, name, servers=None):
        """Returns the sum of the metric geolru_NAME_total, by default over all servers."""
        def of(server):
            found = re.findall(rf"(?m)^geolru_{name}_total(?:{{.*}})? (\S+)$", server.http("/metrics")[1])
            assert found, f"there is no metric geolru_{name}_total"
            return sum(map(float, found))
        return sum(map(of, servers or self.servers))

    @contextlib.contextmanager
    def counting(self, *names, servers=None):
        """Yields a dict that afterwards holds the increase of each counter."""
        counted = {name: -self.counter(name, servers) for name in names}
        yield counted
        for name in names:
            counted[name] += self.counter(name, servers)

    def cut_off(self, region):
        return self.network.cut_off(region + 1)
