"""Two regions with one geolru-server each, 80 ms apart."""
import contextlib
import time

from harness import World
from network import Network, routing_variables
from rig import Failed, eventually

NAMES = ("eu", "us")
HOSTS = ("127.0.1.1", "127.0.2.1")
# A region counts as lost after 3 s.
LONG_CUT_SECONDS = 5
# A write that arrives over 3 s late falls under other rules than one from the last moments of a cut.
CUT_TAILS = (0, LONG_CUT_SECONDS)
# Each scan of the sweep after a cut starts one period late, and is brief in such a small store.
SWEEP_SECONDS = 30
# This exceeds the recipes' period, so a value with a shortened life expires meanwhile.
HOLD_SECONDS = 6
CAPACITY_MIB = 16


class Regions:
    """`servers` has a Server of harness.py for each region. Closing `stack` stops them."""

    def __init__(self, stack, build, folder, settings):
        self._network = stack.enter_context(contextlib.closing(Network()))
        world = World(build, folder)
        stack.callback(world.stop)
        (folder / "geolru-server.toml").write_text(settings, "utf-8")
        addresses = [f"{host}:{self._network.port}" for host in HOSTS]
        self.servers = []
        for name, host, address in zip(NAMES, HOSTS, addresses):
            self._network.add_host(host)
            self.servers.append(world.start("--config", folder / "geolru-server.toml", "--region", name,
                                            "--listen", address, "--seeds", ",".join(addresses),
                                            "--capacity-bytes", f"{CAPACITY_MIB}MiB",
                                            environment=routing_variables(build, host)))
        self.wait_until_caught_up()

    def wait_until_caught_up(self):
        """Returns when each server has all writes that the other made before this call."""
        start = time.monotonic()

        def has_caught_up(server):
            elapsed_ms = (time.monotonic() - start) * 1000
            return any(each["linked"] and not each["self"] and each["lag_ms"] is not None
                       and each["lag_ms"] < elapsed_ms for each in server.members())
        eventually(lambda: all(map(has_caught_up, self.servers)), "the regions to catch up", every=0.1)

    @contextlib.contextmanager
    def cut(self, tail):
        """Separates the regions from before the block until `tail` s after it. Both keep the database."""
        self.wait_until_caught_up()
        with self._network.cut_off(2):
            time.sleep(LONG_CUT_SECONDS)
            yield
            time.sleep(tail)
        self.wait_until_caught_up()

    def flood(self):
        """Stores and reads three times as many bytes of other keys as a server holds."""
        clients, page = [server.connect() for server in self.servers], "p" * (1 << 16)
        for megabyte in range(3 * CAPACITY_MIB):
            for name, client in zip(NAMES, clients):
                keys = [f"flood:{name}:{megabyte}:{number}" for number in range(16)]
                client.pipeline([["SET", key, page] for key in keys] + [["GET", key] for key in keys] * 3)
        self.wait_until_caught_up()

    def replace_server(self, region):
        """Kills a region's server, and starts an empty one at the same address."""
        server = self.servers[region]
        server.kill()
        server.start()
        # A server holds commands on keys until it has caught up, or has given up on its seeds.
        server.connect()("EXISTS", "key")


def expect(what, seen, wanted):
    if seen != wanted:
        raise Failed(f"{what} is {seen!r}, but should be {wanted!r}")


def settles(what, look, sites, wanted, within):
    """Waits until `look` returns `wanted` for each region's site, and keeps doing so. Returns a remark."""
    def look_everywhere():
        # Requests that overlap the sweep can derive values from the rows that it has yet to erase.
        time.sleep(0.5 if seen in (None, everywhere) else 0)
        return {name: look(site) for name, site in zip(NAMES, sites)}

    everywhere, seen = dict.fromkeys(NAMES, wanted), None
    start = time.monotonic()
    while (seen := look_everywhere()) != everywhere and time.monotonic() < start + within:
        pass
    settled = time.monotonic()
    expect(f"after {settled - start:.0f} s, {what}", seen, everywhere)
    while time.monotonic() < settled + HOLD_SECONDS:
        expect(f"after it had settled, {what}", look_everywhere(), everywhere)
    return f"settled in {settled - start:.1f} s"
