"""Cache.get_or_load_many."""
import functools
from collections.abc import Callable, Mapping
from typing import Any

from .. import _core
from .._options import EntryOptions, as_bytes
from .._process import logger
from .._replica import MISSING, GreenCall, Replica
from . import _running, _terms, _thread_loads
from ._terms import NO_ROW, Terms

BatchLoader = Callable[[list[Any]], Mapping[Any, Any]]


def _call(load: BatchLoader, keys: list[Any]) -> Mapping[Any, Any]:
    found: object = load(keys)
    if not isinstance(found, Mapping):
        raise TypeError(f"geolru: the loader returned a {type(found).__name__}; it must return a mapping")
    return found


def _load_one(load: BatchLoader, key: Any) -> Any:
    return _call(load, [key]).get(key, NO_ROW)


def _run(replica: Replica, keys: tuple[Any, ...], options: EntryOptions | None,
         load_rows: Callable[[_core.Promise], None]) -> list[bytes | None]:
    """Runs the loader outside the library's frames, whose stack a switch of greenlets would overwrite."""
    call = replica.node.begin_load_many(keys, options)
    events: _core.Call | GreenCall = call
    try:
        while promise := call.wait(0):
            load_rows(promise)
        if promise is not None:
            events = replica.blocking(call)
            while promise := events.wait():
                load_rows(promise)
        return call.results()
    finally:
        _core.close_call(call)
        if isinstance(events, GreenCall):
            events.close()


def get_or_load_many(cache: _core.Reader, keys: tuple[Any, ...], load: BatchLoader,
                     options: EntryOptions | None, terms: Terms) -> dict[Any, Any]:
    replica = cache._for_read()
    names = list(map(as_bytes, keys))
    given = dict(zip(names, keys))
    asked: set[bytes] = set()
    results: dict[bytes, Any] = {}
    failures: list[str] = []

    def load_rows(promise: _core.Promise) -> None:
        """If the loader is interrupted, other callers of its keys load them instead."""
        asked.update(missed := promise.keys())
        loading = _running.Loading(replica, tuple([(replica, key) for key in missed]))
        try:
            loading.enter()
            found = _call(load, [given[key] for key in missed])
            results.update(zip(map(as_bytes, found), found.values()))
            promise.fulfil_many(tuple([(key, *row) for key, result in found.items()
                                       if (row := _terms.encoded(replica, result, options, terms))]))
        except Exception as error:
            failures.append(repr(error))
            if not promise.fail(error):
                raise
        finally:
            loading.is_active = False
            promise.abandon()
            loading.leave()

    replica.join(keys)
    hits = set(filter(replica.node.contains if replica.role.has_own_entries else replica.node.peek, keys))
    held = _run(replica, keys, options, load_rows)
    if failures:
        logger.warning("The load of a batch failed, so its held values are served: %s", failures[0])

    values = {}
    for key, name, data in zip(keys, names, held):
        was_asked = name in asked
        if was_asked and data is None:
            continue
        # The batch does not wait for other callers' loads, and has None or a stale value for their keys.
        value = replica.decode(data, False, terms.typed) if was_asked or key in hits else MISSING
        if value is MISSING and name in results and key not in hits:
            value = _terms.unreadable(replica, key, results[name], terms)
        elif value is MISSING:
            compute = functools.partial(_load_one, load, key)
            value = _thread_loads.get_or_load(cache, key, compute, options, terms, NO_ROW)
        if value is not NO_ROW:
            values[key] = value
    return values
