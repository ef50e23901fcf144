"""Cache.get_or_load_many."""
import functools
from collections.abc import Callable, Mapping
from typing import Any

from . import _core, _loads
from ._loads import NO_ROW, as_bytes
from ._options import EntryOptions
from ._replica import MISSING, Replica

BatchLoader = Callable[[list[Any]], Mapping[Any, Any]]


def _call(load: BatchLoader, keys: list[Any]) -> Mapping[Any, Any]:
    found: object = load(keys)
    if not isinstance(found, Mapping):
        raise TypeError(f"geolru: the loader returned a {type(found).__name__}; it must return a mapping")
    return found


def _load_one(load: BatchLoader, key: Any) -> Any:
    return _call(load, [key]).get(key, NO_ROW)


def get_or_load_many(replica: Replica, keys: tuple[Any, ...], load: BatchLoader,
                     options: EntryOptions | None) -> dict[Any, Any]:
    given = {as_bytes(key): key for key in keys}
    asked: set[bytes] = set()
    interruptions: list[BaseException] = []

    def load_rows(missed: list[bytes]) -> "tuple[_core.Row, ...]":
        asked.update(missed)
        try:
            with _loads.loading(replica, missed, True):
                found = _call(load, [given[key] for key in missed])
        except Exception:
            raise
        except BaseException as interruption:  # It concerns this caller only.
            interruptions.append(interruption)
            raise _core.Abandoned from None
        return tuple((key, *row) for key, result in found.items()
                     if (row := _loads.encoded(replica, result, options)))

    replica.join(keys)
    try:
        held = replica.node.load_many(keys, load_rows, options)
    except _core.Abandoned:
        if interruptions:
            raise interruptions.pop() from None
        return get_or_load_many(replica, keys, load, options)

    values = {}
    for key, data in zip(keys, held):
        if data is None and as_bytes(key) in asked:
            continue
        value = replica.decode(data, False)
        if value is MISSING:  # Another caller is loading the key, or its value does not decode.
            value = _loads.get_or_load(replica, key, functools.partial(_load_one, load, key), options, NO_ROW)
        if value is not NO_ROW:
            values[key] = value
    return values
