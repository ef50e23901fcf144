"""The decoded results that a function with `copy=False` shares among its callers.

A result is reused only while the node serves the very entry from which it was decoded, and no refresh is due.
Every other call goes through the library, so invalidation, expiry and refresh need no rule of their own here.
"""
import collections
import contextlib
import functools
import threading
import time
import weakref
from collections.abc import Callable
from typing import Any

from .. import _core, _process
from .._codecs import Codec
from .._options import Key

ROWS_MAX = 16_384
_SWEEP_SECONDS = 1.0

Row = list[Any]
"""A `_core.Witness` and its object. It is emptied when its entry has gone."""


class Shelf:
    """`rows` finds a row by its key, and by the calls with simple arguments that have that key."""

    def __init__(self, cache: _core.Reader, namespace: str) -> None:
        self.rows: collections.OrderedDict[Any, Row] = collections.OrderedDict()
        self._cache = cache
        self._namespace = namespace
        self._swept_in: object = None  # Stands for the process whose sweeper knows this shelf.

    def _add(self, name: object, row: Row) -> None:
        self.rows[name] = row
        while len(self.rows) > ROWS_MAX:
            try:
                self.rows.popitem(False)
            except KeyError:  # Another thread has dropped all rows.
                break
        if self._swept_in is not (process := _core.process_local()) and _Sweeper.current().watch(self):
            self._swept_in = process

    def alias(self, call: tuple[Any, ...] | None, key: Key) -> None:
        if call is not None and (row := self.rows.get(key)):
            self._add(call, row)

    def decode(self, key: Key, codec: Codec, data: bytes) -> Any:
        """Keeps the object if the bytes are those of the key's entry, not an expired or unstored value."""
        witness = _core.witness(self._cache._node(), key, data, self._namespace)
        if witness is None:
            return codec.decode(data)
        kept = self.rows.get(key, [])[:]
        if kept and _core.is_held(kept[0]) and _core.is_held(witness):  # A refresh is due or running.
            return kept[1]
        value = codec.decode(data)
        if kept:
            self.drop(key)
        self._add(key, [witness, value])
        return value

    def drop(self, key: Key | None) -> None:
        """Releases the object of a key, or all objects."""
        if key is None:
            self.rows.clear()
        else:
            self.rows.pop(key, []).clear()

    def sweep(self) -> None:
        for name, row in list(self.rows.items()):
            if not any(map(_core.is_held, row[:1])) and self.rows.get(name) is row:
                self.rows.pop(name, None)


class ShelfCodec:
    """The codec of one call that the shelf could not answer."""

    keeps = True

    def __init__(self, shelf: Shelf, key: Key, codec: Codec, verbatim: tuple[type, ...]) -> None:
        self.encode: Callable[[Any], bytes] = codec.encode
        self.verbatim = verbatim
        self.decode = self.decoder = functools.partial(shelf.decode, key, codec)


class _Sweeper:
    """One thread for each process, which releases the objects whose entries have gone."""

    def __init__(self) -> None:
        self._shelves: weakref.WeakValueDictionary[int, Shelf] = weakref.WeakValueDictionary()
        self._starting = threading.Lock()

    @staticmethod
    def current() -> "_Sweeper":
        local = _core.process_local()
        sweeper: _Sweeper = local.get("sweeper") or local.setdefault("sweeper", _Sweeper())
        return sweeper

    def watch(self, shelf: Shelf) -> bool:
        """Returns False if the thread could not start."""
        self._shelves[id(shelf)] = shelf
        if not _process.is_uwsgi_master() and self._starting.acquire(blocking=False):
            try:
                threading.Thread(target=self._run, name="geolru-shelf", daemon=True).start()
            except RuntimeError:  # The interpreter is exiting, or has too many threads.
                self._starting.release()
        return self._starting.locked()

    def _sweep(self) -> None:
        for reference in self._shelves.valuerefs():
            if shelf := reference():
                shelf.sweep()

    def _run(self) -> None:
        while True:
            time.sleep(_SWEEP_SECONDS)
            with contextlib.suppress(RuntimeError):  # Another thread has changed a dict during its copy.
                self._sweep()
