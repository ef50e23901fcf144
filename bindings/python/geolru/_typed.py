"""A codec for results of one declared type.

A result is stored as plain values, and only if rebuilding those gives the same result again. Any other result
does not fit its annotation. It is stored as if there were none, with a mark that stops readers from
rebuilding it. Stored bytes without the mark that do not fit are left from another program, and are a miss.
"""
import functools
from collections.abc import Callable
from typing import Any

from ._codecs import Json, Msgpack
from ._flatten import flatten, is_same
from ._warnings import Once


def _rebuilder(kind: Any, owner: type | None) -> Callable[[Any], Any]:
    from ._rebuild import Rebuilder  # This imports cattrs, which programs without annotations do not need.
    return Rebuilder(kind, owner).rebuild


class Typed:
    """`find_type` is called at the first use, when the names in an annotation have been defined."""

    def __init__(self, codec: Msgpack | Json, find_type: Callable[[], Any], warn: Once) -> None:
        self.owner: type | None = None  # The class of a method.
        self._codec = codec
        self._find_type = find_type
        self._warn = warn
        self._obstacle = "it has no return annotation; add one, or pass type="
        self._unmarked: set[type] = set()  # The types of results that did not fit, and could not be marked.

    @functools.cached_property
    def _rebuild(self) -> Callable[[Any], Any] | None:
        try:
            kind = self._find_type()
        except Exception as error:
            self._obstacle = f"its return annotation does not resolve ({error}); correct it, or pass type="
            return None
        if kind is Any:
            return None
        self._obstacle = f"it cannot be rebuilt as {kind}; check the annotation or type=, or choose a codec"
        try:
            return _rebuilder(kind, self.owner)
        except ImportError:
            self._obstacle = "rebuilding its type needs the package cattrs; install it"
            return None

    @property
    def decoder(self) -> Callable[[bytes], Any] | None:
        """Returns None if the cache's own codec decodes the results."""
        return self.decode if self._rebuild else None

    def decode(self, data: bytes, /) -> Any:
        plain = self._codec.decode(data)
        if self._rebuild is None or self._codec.is_marked(data):
            return plain
        try:
            return self._rebuild(plain)
        except Exception:
            if type(plain) in self._unmarked:
                return plain
            raise

    def _comes_back(self, value: Any, data: bytes) -> bool:
        try:
            rebuild = self._rebuild
            return rebuild is not None and is_same(value, rebuild(self._codec.decode(data)))
        except Exception:
            return False

    def encode(self, value: Any, /) -> bytes:
        try:
            data = self._codec.encode(value)  # These are the bytes that release 0.2 writes and reads.
        except TypeError as refusal:
            return self._encode_refused(value, refusal)
        if self._comes_back(value, data):
            return data
        if not self._warn.is_done and not is_same(value, plain := self._codec.decode(data)):
            self._note_change(value, plain)
        if self._rebuild is None:
            return data
        marked = self._codec.marked(data)
        if not self._codec.is_marked(marked):
            self._unmarked.add(type(self._codec.decode(data)))
        return marked

    def _encode_refused(self, value: Any, refusal: TypeError) -> bytes:
        if self._rebuild is None:
            raise TypeError(f"{refusal}. Its type is not used, because {self._obstacle}") from refusal
        try:
            data = self._codec.encode(flatten(value))
            back = self._rebuild(self._codec.decode(data))
            if is_same(value, back):
                return data
            is_similar = is_same(value, back, exactly=False)
        except Exception as error:
            cause = error.__cause__ or error
            raise self._misfit(value, f"{type(cause).__name__}: {cause}") from error
        if not is_similar:
            raise self._misfit(value, f"it would come back as a {type(back).__name__} that differs from it. "
                               "Causes include a subclass, classes of a union with the same fields, a "
                               "changed private attribute, and a __post_init__ that changes a field")
        self._note_change(value, back)
        return data

    def _misfit(self, value: Any, cause: str) -> TypeError:
        return TypeError(f"geolru: this {type(value).__name__} is not cached, because {self._obstacle}. The "
                         f"check of the result found: {cause}")

    def _note_change(self, value: Any, back: Any) -> None:
        name = type(value).__name__
        change = (f"a part of its {name} comes back as another type" if type(value) is type(back)
                  else f"its {name} comes back as a {type(back).__name__}")
        self._warn(f"{change}, because {self._obstacle}")
