"""The class TestCluster, whose caches are nodes that the library has opened."""
import functools
from collections.abc import Callable, Iterable
from typing import Any, Self

from . import _core, _options, _process
from ._cache import Cache
from ._codecs import Codec
from ._replica import Log, Replica, log_line


class _RegionCache(Cache):
    """A cache that has one node for its whole life."""

    def _adopt(self, options: _core.Options, node: _core.Node) -> None:
        self._options = options
        self._replica = Replica(options, self._codec, self._log, False, False, node)
        self._replica.process.close_at_exit(self)
        # The cluster counts as a `with` block, so an inner block or a lifespan leaves the cache open.
        self._use().blocks += 1

    def _open(self, is_closed: bool) -> Replica:
        raise RuntimeError("geolru: a cache of a TestCluster cannot be reopened, or used in a forked "
                           "process; make a new TestCluster")


class TestCluster:
    """Real caches in one process, one for each region, for tests of network partitions. Thread-safe.

        import geolru

        with geolru.TestCluster(["eu", "us"], ttl=600) as cluster:
            cluster["eu"].set("price", 3)
            cluster.cut("eu")
            cluster["us"].erase("price")
            assert cluster["eu"].get("price") == 3
            cluster.heal()
            assert cluster["eu"].get("price") is None

    The constructor returns when all caches are linked and ready. They listen on free ports of the loopback
    interface, and accept no node of another cluster, so any number of clusters can run in parallel. The
    `GEOLRU_` environment variables are ignored.

    The keyword arguments are those of `Cache`, and apply to all caches. `region` and `name` are replaced by
    each region's name, and `cluster` by a unique name. `listen`, `advertise`, `seeds`, `follow`,
    `snapshot_dir` and `clock` raise ValueError.
    """

    __test__ = False  # pytest would collect the class because of its name.

    def __init__(self, regions: Iterable[str], *, codec: str | Codec = "msgpack",
                 loader: Callable[[Any], Any] | None = None, log: Log | None = None, **options: Any) -> None:
        if isinstance(regions, (str, bytes)):
            raise TypeError('geolru: a TestCluster takes a list of regions, such as ["eu", "us"]')
        names = tuple(regions)
        template = _options.parse(options, from_env=False, is_checked=False)
        self._caches = {name: _RegionCache(codec=codec, loader=loader, log=log) for name in names}
        process = _process.current()
        self._cluster = _core.test_cluster(template, names, process.log.mailbox,
                                           functools.partial(log_line, log or _process.logger.log))
        template.set("listen", "127.0.0.1:0")  # The package tells a member from a local cache by this option.
        for name, cache in self._caches.items():
            cache._adopt(template, self._cluster.node(name))
        process.close_at_exit(self)

    def __getitem__(self, region: str) -> Cache:
        """Returns the region's cache. Raises KeyError if there is no such region."""
        if region not in self._caches:
            raise KeyError(f"geolru: the TestCluster has no region {region!r}; its regions are "
                           f"{', '.join(map(repr, self._caches))}")
        return self._caches[region]

    def cut(self, region: str) -> None:
        """Settles, and then separates `region` from all other regions until `heal`.

        So every earlier write has arrived, and no later one crosses. The caches are not told: their links
        fall silent, and calls that ask the other side time out. Several regions may be cut, and each is then
        alone. Raises KeyError if there is no such region.
        """
        self[region]
        self._cluster.cut(region)

    def heal(self) -> None:
        """Ends all cuts, and then settles."""
        self._cluster.heal()

    def settle(self) -> None:
        """Returns when every cache has every earlier write that can reach it, including large values.

        Regions that are cut, and caches that are closed, are left out. The callbacks of watches may still be
        running. Raises RuntimeError if replication makes no progress for 15 s.
        """
        self._cluster.settle()

    def close(self) -> None:
        """Closes all caches at once, without delivering their last writes. The end of `with` calls this."""
        if any(cache._opened() for cache in self._caches.values()):  # A forked child has none of the nodes.
            self._cluster.close()
        for cache in self._caches.values():
            cache.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
