"""The stored results of one cached function: the calls that name, write and erase them."""
import functools
from collections.abc import Callable, Iterator
from typing import Any

from .. import _core, _decisions, _errors, _namespaces
from .._loads import _terms
from .._loads._terms import Terms
from .._options import NO_OPTIONS, EntryOptions, Key, Loaded, WriteToken
from . import _rows
from ._arguments import Arguments, Completer


class Results:
    """Every key begins with `prefix`, which is None if the user's rule makes the keys."""

    def __init__(self, cache: _core.Reader, terms: Terms, completer: Completer, key_of: Callable[..., Key],
                 options_of: Callable[..., EntryOptions | None], prefix: str | None,
                 on_replaced: Callable[[Key | None], object]) -> None:
        self._cache = cache
        self._terms = terms
        self._completer = completer
        self._key_of = key_of
        self._options_of = options_of
        self._prefix = prefix
        self._on_replaced = on_replaced  # Gets a key whose result goes, or None for all.

    def _calls(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Iterator[tuple[Key, Arguments]]:
        """Yields each call that the arguments may mean, with its key. Raises if there is none."""
        refusals, is_found = [], False
        for call in self._completer.readings(args, kwargs):
            try:
                yield self._key_of(*call[0], **call[1]), call
                is_found = True
            except Exception as error:
                _errors.raise_unless_repeated(error, lambda: self._key_of(*call[0], **call[1]))
                refusals.append(error)
        if not is_found:
            raise refusals[0]

    def cache_key(self, /, *args: Any, **kwargs: Any) -> Key:
        return next(self._calls(args, kwargs))[0]

    def _keys_to_erase(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[Key, ...] | None:
        """Covers every call that the arguments may mean, since a load is cheaper than an old value.

        A row may have been read from any replica. Returns None if that makes too many keys to list.
        """
        keys = []
        for key, call in self._calls(args, kwargs):
            others = _rows.keys_for_all_aliases(functools.partial(self._key_of, *call[0], **call[1]))
            if others is None:
                return None
            keys += [key, *others]
        for key in keys:
            self._on_replaced(key)
        return tuple(dict.fromkeys(keys))

    def invalidate(self, /, *args: Any, **kwargs: Any) -> WriteToken:
        if (keys := self._keys_to_erase(args, kwargs)) is None:
            return self.invalidate_all()
        return self._cache._node().erase_many(keys)

    async def ainvalidate(self, /, *args: Any, **kwargs: Any) -> WriteToken:
        if (keys := self._keys_to_erase(args, kwargs)) is None:
            return await self.ainvalidate_all()
        replica = self._cache._own()
        return await _decisions.arun(replica, _decisions.erase(replica, keys))

    def invalidate_all(self) -> WriteToken:
        assert self._terms.namespace
        self._on_replaced(None)
        return _namespaces.erase(self._cache._own(), self._terms.namespace, self._prefix)

    async def ainvalidate_all(self) -> WriteToken:
        return await _decisions.in_thread(self.invalidate_all)

    def _drop_other_aliases(self, key: Key, call: Arguments) -> list[Key]:
        others = _rows.keys_for_other_aliases(functools.partial(self._key_of, *call[0], **call[1]), key)
        for other in others:
            self._on_replaced(other)
        return others

    def erase_other_aliases(self, key: Key, call: Arguments) -> None:
        """Called before a result is replaced, so that the rows of a replica do not keep the old result."""
        if others := self._drop_other_aliases(key, call):
            self._cache._node().erase_many(tuple(others))

    async def aerase_other_aliases(self, key: Key, call: Arguments) -> None:
        if others := self._drop_other_aliases(key, call):
            replica = self._cache._own()
            await _decisions.arun(replica, _decisions.erase(replica, others))

    def set(self, value: Any, /, *args: Any, **kwargs: Any) -> WriteToken:
        key, call = next(self._calls(args, kwargs))
        replica, options = self._cache._own(), self._options_of(*call[0], **call[1]) or NO_OPTIONS
        # With options of its own, a None is stored as a value, for `empty_ttl`.
        result = Loaded(None, stale_if_error=0) if value is None else value
        try:
            row = _terms.encoded(replica, result, options, self._terms, is_write=True)
        except _terms.Unstorable:
            row = None
        self.erase_other_aliases(key, call)
        self._on_replaced(key)
        if row is None:
            return replica.node.erase(key)
        chosen = _terms.in_namespace(row[1], options, self._terms, False) or NO_OPTIONS
        stale = options.stale_if_error if chosen.stale_if_error is None else chosen.stale_if_error
        return replica.node.set(key, row[0], NO_OPTIONS._replace(
            ttl=options.ttl if chosen.ttl is None else chosen.ttl, tags=options.tags + chosen.tags,
            refresh_after=chosen.refresh_after or options.refresh_after or replica.refresh_after,
            stale_if_error=stale))
