"""The part of Cache that holds its options, and opens and closes each process's node."""
import threading
import weakref
from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar

from . import _codecs, _core, _errors, _options, _process, _warnings
from ._decorator._typed import Typed
from ._options import Key
from ._replica import Log, Replica
from ._snapshots import Directories
from ._watch import Subscription

K = TypeVar("K", bound=Key)
B = TypeVar("B", bound="Base")
Tags = Key | Iterable[Key]

caches: "weakref.WeakValueDictionary[int, Base]" = weakref.WeakValueDictionary()
"""All caches, also those that this process has inherited and not opened, for `open_all`."""


def as_keys(keys: Iterable[K]) -> tuple[K, ...]:
    if isinstance(keys, (str, bytes)):
        raise TypeError("geolru: this call takes several keys; put a single key into a list")
    return tuple(keys)


class Use:
    """How one process uses a cache. The lock is held while the cache closes or reopens."""

    def __init__(self) -> None:
        self.lock = threading.RLock()
        self.is_closed = False
        self.blocks = 0  # The `with` blocks that are running.
        self.follows_lifespans = False  # A lifespan has had the cache open, and no `close` has ended that.


class Base(_core.Reader):
    _reads_environment = False
    _url: str | None = None  # Set if the cache was made from one, and so does not use gunicorn's member.
    # By default, the caches of a process find their own snapshots by the order in which they open.
    _snapshots = Directories()

    def _configure(self, codec: str | _codecs.Codec, loader: Callable[[Any], Any] | None, log: Log | None,
                   options: Mapping[str, Any]) -> None:
        self._options = _options.parse(options, self._reads_environment, self._url)
        self._codec = _codecs.resolve(codec)
        self._loader = loader
        self._log = log or _process.logger.log
        for name, function in (("loader", loader), ("log", log)):
            if function is not None and not callable(function):
                raise TypeError(f"geolru: {name} must be a function, not a {type(function).__name__}")
        self._replica: Replica | None = None
        self._uses: dict[_process.Process, Use] = {}
        self._subscriptions: list[Subscription] = []
        decode = None if isinstance(self._codec, _codecs.Raw) else self._codec.decode
        _core.Reader.__init__(self, self._codec.encode, decode, isinstance(self._codec, _codecs.Msgpack),
                              loader is not None)
        self._typed_codecs: dict[str, tuple[Any, Typed | None]] = {}
        # For each name and version in derived keys, the claim of the first callable.
        self._callables: dict[tuple[str, object], Any] = {}
        caches[id(self)] = self

    def _make_typed(self, find_type: Callable[[], Any], function: Any) -> Typed | None:
        """Returns None if the codec keeps types by itself, or is the application's."""
        if not isinstance(self._codec, (_codecs.Msgpack, _codecs.Json)):
            return None
        return Typed(self._codec, find_type, _warnings.Once(function, _warnings.ResultTypeWarning))

    def _typed(self, kind: Any) -> Typed | None:
        """Returns the codec for a call's `type`. Its text finds it, because `A | B` equals `B | A`."""
        if kind is None:
            return None
        known = self._typed_codecs.get(name := repr(kind))
        if known is None or known[0] != kind:
            known = self._typed_codecs[name] = kind, self._make_typed(lambda: kind, None)
        return known[1]

    def _check_failure(self, failure: tuple[Exception, Callable[[bytes], Any], bytes]) -> None:
        """Called by the base class when a decoder has raised."""
        _errors.raise_unless_repeated(*failure)

    def _use(self) -> Use:
        return self._uses.setdefault(_process.current(), Use())

    def _opened(self) -> Replica | None:
        """Returns this process's replica, which may be closed."""
        return self._replica if self._replica and self._replica.process is _process.current() else None

    def _open(self, is_closed: bool) -> Replica:
        """Needs the process's lock. A local cache keeps its node, which has the only copy of its entries."""
        replica = previous = self._opened()
        if not replica or replica.has_cluster:
            replica = Replica(self._options, self._codec, self._log, is_closed, self._snapshots)
            self._replica = replica
            replica.process.close_at_exit(self)
            if previous:
                previous.node.retire()
        for subscription in self._subscriptions if replica.role.has_own_entries else ():
            subscription._start(replica)
        return replica

    def _first_call(self, is_read: bool) -> Replica:
        """Called by the base class for each new node. Its `_own()` and `_for_read()` return the result."""
        with _process.current().lock:
            replica = self._opened() or self._open(self._use().is_closed)
            replica.note_call(is_read)
            return replica

    def _ensure_open(self) -> None:
        """Opens or reopens the cache, and needs the lock of its use. A failure leaves the cache closed."""
        use = self._use()
        with _process.current().lock:
            if use.is_closed:
                self._subscriptions[:] = [each for each in self._subscriptions if each._resumes]
            if use.is_closed or not self._opened():
                self._open(False)
                use.is_closed = False

    def _end_block(self, close: Callable[[], object]) -> None:
        """Calls `close`, unless another block or a lifespan still uses the cache."""
        with (use := self._use()).lock:
            use.blocks = max(use.blocks - 1, 0)  # A forked child may leave a block of its parent.
            follows_lifespans = use.follows_lifespans
            if not (use.blocks or follows_lifespans and _process.current().lifespans):
                close()
                use.follows_lifespans = follows_lifespans

    def close(self) -> None:
        """Delivers this node's last writes, for at most a second, leaves the cluster, and ends the watches.

        The cache then goes on as a local one, until `with` reopens it. If it had a cluster, its first write
        logs a warning, and `confirm` returns False. Other processes, also those that are forked later, are
        not affected. The end of the interpreter closes every cache.
        """
        with (use := self._use()).lock:
            with _process.current().lock:
                use.is_closed, use.follows_lifespans = True, False
            if replica := self._opened():
                for subscription in list(self._subscriptions):
                    subscription._stop(timeout=1)
                replica.close()

    def __enter__(self: B) -> B:
        """Opens or reopens the cache. If blocks or lifespans overlap, the last one to end closes it."""
        with (use := self._use()).lock:
            self._ensure_open()
            use.blocks += 1
        return self

    def __exit__(self, *exception: object) -> None:
        self._end_block(self.close)

    def __reduce__(self) -> Any:
        raise TypeError("geolru: a Cache cannot be pickled or copied; make it a global of a module, and each "
                        "process that imports the module opens its own node")
