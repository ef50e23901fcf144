"""The part of Cache that holds its options, and opens and closes each process's node."""
import weakref
from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypeVar

from . import _codecs, _core, _options, _process, _warnings
from ._decorator._typed import Typed
from ._options import Key
from ._replica import Log, Replica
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


class Base(_core.Reader):
    _reads_environment = False
    _url: str | None = None  # Set if the cache was made from one, and so does not use gunicorn's member.
    # Only for a process with one cache. Several find their own snapshots by the order in which they open.
    _prefers_newest_snapshot = False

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
        self._closed_in: _process.Process | None = None
        self._subscriptions: list[Subscription] = []
        decode = None if isinstance(self._codec, _codecs.Raw) else self._codec.decode
        _core.Reader.__init__(self, decode, isinstance(self._codec, _codecs.Msgpack), loader is not None)
        self._typed_codecs: dict[str, tuple[Any, Typed | None]] = {}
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

    def _open(self) -> Replica:
        """Called by the base class at the first call in each process. Its `_own()` returns the result."""
        process = _process.current()
        with process.lock:
            if self._replica is None or self._replica.process is not process:
                self._replica = Replica(self._options, self._codec, self._log, self._closed_in is process,
                                        self._prefers_newest_snapshot)
                process.close_at_exit(self)
                for subscription in self._subscriptions:
                    subscription._start(self._replica)
            return self._replica

    def close(self) -> None:
        """Delivers this node's last writes, for at most a second, leaves the cluster, and ends the watches.

        The cache then goes on as a local one. Other processes, also those that are forked later, are not
        affected. The end of the interpreter closes every cache.
        """
        process = _process.current()
        with process.lock:
            self._closed_in = process
        if self._replica and self._replica.process is process:
            for subscription in list(self._subscriptions):
                subscription._stop(timeout=1)
            self._replica.close()

    def __enter__(self: B) -> B:
        self._node()
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    def __reduce__(self) -> Any:
        raise TypeError("geolru: a Cache cannot be pickled or copied; make it a global of a module, and each "
                        "process that imports the module opens its own node")
