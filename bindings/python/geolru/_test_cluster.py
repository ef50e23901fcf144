"""The class TestCluster, whose caches are nodes that the library has opened."""
import functools
import threading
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
        self._replica = Replica(options, self._codec, self._log, False, self._snapshots, node)
        self._replica.process.close_at_exit(self)
        # The cluster counts as a `with` block, so an inner block or a lifespan leaves the cache open.
        self._use().blocks += 1

    def _open(self, is_closed: bool) -> Replica:
        raise RuntimeError("geolru: a cache of a TestCluster cannot be reopened, or used in a forked "
                           "process; make a new TestCluster")


class TestCluster:
    """Real caches in one process, one for each region, for tests of partitions and outages. Thread-safe.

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
        self._new_cache = functools.partial(_RegionCache, codec=codec, loader=loader, log=log)
        self._options = options
        self._caches = {name: self._new_cache() for name in names}
        self._workers: dict[str, _RegionCache] = {}
        self._workers_lock = threading.Lock()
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

    def worker(self, region: str) -> Cache:
        """Returns a follower of the region's member. The first call starts it, and waits until it is ready.

        The worker has the cluster's options, but ignores `fallback_regions`. A `cut` leaves it with its
        member. Raises KeyError if there is no such region. The first call raises RuntimeError if the member
        is closed.
        """
        self[region]
        with self._workers_lock:
            if region not in self._workers:
                options = _options.parse({**self._options, "follow": True, "listen": "127.0.0.1:0",
                                          "serve_followers": False, "fallback_regions": None},
                                         from_env=False, is_checked=False)
                cache = self._new_cache()
                cache._adopt(options, self._cluster.worker(region))
                self._workers[region] = cache
            return self._workers[region]

    def cut(self, region: str) -> None:
        """Settles, and then separates `region` from all other regions until `heal`.

        So every earlier write has arrived, and no later one crosses. The caches are not told: their links
        fall silent, and calls that ask the other side time out. Several regions may be cut, and each is then
        alone. Raises KeyError if there is no such region.
        """
        self[region]
        self._cluster.cut(region)

    def cut_worker(self, region: str) -> None:
        """Settles, and then separates the region's worker from its member until `heal`.

        On return, the worker is as in a long outage: it has no copies, its fetches with a `timeout` and its
        atomic calls raise Unreachable, and its writes are queued. Starts the worker if necessary, and raises
        like `worker`.
        """
        self.worker(region)
        self._cluster.cut_worker(region)

    def heal(self) -> None:
        """Ends all cuts, and then settles. So the workers are attached, and have delivered their writes."""
        self._cluster.heal()

    def settle(self) -> None:
        """Returns when every cache has every earlier write that can reach it, including large values.

        No worker then has a copy that such a write replaces. No write crosses a cut, and closed caches are
        left out. The callbacks of watches may still be running. Raises RuntimeError if replication makes no
        progress for 15 s.
        """
        self._cluster.settle()

    def close(self) -> None:
        """Closes all caches at once, without delivering their last writes. The end of `with` calls this."""
        if any(cache._opened() for cache in self._caches.values()):  # A forked child has none of the nodes.
            self._cluster.close()
        for cache in (*self._workers.values(), *self._caches.values()):
            cache.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()
