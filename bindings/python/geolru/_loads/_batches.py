"""Cache.get_or_load_many."""
import functools
from collections.abc import Callable, Mapping
from typing import Any

from .. import _core
from .._options import EntryOptions, as_bytes
from .._process import logger
from .._replica import MISSING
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


def get_or_load_many(cache: _core.Reader, keys: tuple[Any, ...], load: BatchLoader,
                     options: EntryOptions | None, terms: Terms) -> dict[Any, Any]:
    replica = cache._for_read()
    given = {as_bytes(key): key for key in keys}
    asked: set[bytes] = set()
    results: dict[bytes, Any] = {}
    failures: list[str] = []
    interruptions: list[BaseException] = []

    def load_rows(missed: list[bytes]) -> "tuple[_core.Row, ...]":
        asked.update(missed)
        loading = _running.Loading(replica, tuple((replica, key) for key in missed))
        try:
            loading.enter()
            found = _call(load, [given[key] for key in missed])
        except Exception as error:
            failures.append(repr(error))
            raise
        except BaseException as interruption:  # It concerns this caller only.
            interruptions.append(interruption)
            raise _core.Abandoned from None
        finally:
            loading.is_active = False
            loading.leave()
        results.update((as_bytes(key), result) for key, result in found.items())
        return tuple((key, *row) for key, result in found.items()
                     if (row := _terms.encoded(replica, result, options, terms)))

    replica.join(keys)
    hits = set(filter(replica.node.contains if replica.role.has_own_entries else replica.node.peek, keys))
    try:
        held = replica.node.load_many(keys, load_rows, options)
    except _core.Abandoned:
        held = None
    if interruptions:  # The library may have answered with stale values instead of the exception.
        raise interruptions.pop()
    if held is None:
        return get_or_load_many(cache, keys, load, options, terms)
    if failures:
        logger.warning("The load of a batch failed, so its held values are served: %s", failures[0])

    values = {}
    for key, data in zip(keys, held):
        was_asked = as_bytes(key) in asked
        if was_asked and data is None:
            continue
        # `load_many` does not wait for other callers' loads, and has None or a stale value for their keys.
        value = replica.decode(data, False, terms.typed) if was_asked or key in hits else MISSING
        if value is MISSING and as_bytes(key) in results and key not in hits:
            value = _terms.unreadable(replica, key, results[as_bytes(key)], terms)
        elif value is MISSING:
            compute = functools.partial(_load_one, load, key)
            value = _thread_loads.get_or_load(cache, key, compute, options, terms, NO_ROW)
        if value is not NO_ROW:
            values[key] = value
    return values
