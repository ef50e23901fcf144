"""A codec for results of one declared type.

A result is stored in the first form from which it comes back the same: as the codec writes it, as flattened
plain values, or in an envelope. An envelope names the declared type, and is a miss for readers of any other.
Named tuples and numbered enums need one, because their plain form has no names. If such a result has a
dataclass or model, a stamp carries the fingerprint instead. Readers that do not know stamps skip it.

Other types get no stamp. Their plain form must not change by a byte, because programs in other languages
read it and `verify_share` compares it.
"""
import functools
from collections.abc import Callable, Iterator
from typing import Any

from .. import _envelope
from .._codecs import Json, Msgpack
from .._core import pack_string, unpack_string
from .._envelope import REBUILT, TAGGED
from .._errors import attempt, raise_unless_repeated
from .._warnings import Once
from . import _shapes
from ._flatten import Flattener, is_same


def _rebuilder(kind: Any, owner: type | None) -> Callable[[Any], Any]:
    from ._rebuild import Rebuilder  # This imports cattrs, which programs without annotations do not need.
    return Rebuilder(kind, owner).rebuild


class Typed:
    """`find_type` is called at the first use, when the names in an annotation have been defined."""

    def __init__(self, codec: Msgpack | Json, find_type: Callable[[], Any], warn: Once) -> None:
        self.owner: type | None = None  # The class of a method.
        # The decorator's warning. With it, a declared result that would come back changed is refused.
        self.refusals: Once | None = None
        self._codec = codec
        self._find_type = find_type
        self._warn = warn
        self._obstacle = "it has no return annotation or type= other than Any; add one"
        self.verbatim: tuple[type, ...] = ()  # Results of these types come back the same without a check.
        self.keeps = False

    @functools.cached_property
    def _kind(self) -> Any:
        """Is `object` if the annotation does not resolve."""
        try:
            kind = self._find_type()
        except Exception as error:
            raise_unless_repeated(error, self._find_type)
            self._obstacle = f"its return annotation does not resolve ({error}); correct it, or pass type="
            return object
        if kind is not Any:
            self._obstacle = (f"it cannot be rebuilt as {kind}; check the annotation or type=, or choose a "
                              "codec")
        if isinstance(self._codec, Msgpack):
            self.verbatim = tuple(each for each in (str, bytes, int, float, bool) if kind in (each, Any))
        return kind

    @functools.cached_property
    def _shape(self) -> _shapes.Shape:
        return _shapes.Shape(self._kind, self.owner)

    @functools.cached_property
    def _stamp(self) -> bytes:
        return self._codec.stamp(self._shape.fingerprint)

    @functools.cached_property
    def _rebuild(self) -> Callable[[Any], Any] | None:
        if self._kind is Any or self._kind is object:
            return None
        try:
            return _rebuilder(self._kind, self.owner)
        except ImportError:
            self._obstacle = "rebuilding its type needs the package cattrs; install it"
            return None

    @property
    def decoder(self) -> Callable[[bytes], Any] | None:
        """Returns None if the cache's own codec decodes the results."""
        return None if self._kind is Any else self.decode

    def decode(self, data: bytes, /) -> Any:
        if self.verbatim and type(string := unpack_string(data)) in self.verbatim:
            return string
        if self._kind is Any:
            return self._codec.decode(data)
        rebuild, shape = self._rebuild, self._shape
        if data[:1] == _envelope.START:
            if data[2:_envelope.HEADER_BYTES] != shape.fingerprint or data[1] & REBUILT and not rebuild:
                raise TypeError("the entry has another type")
            content = _envelope.opened(data, self._codec.decode)
            return rebuild(content) if rebuild and data[1] & REBUILT else content
        if rebuild is None:
            return self._codec.decode(data)
        # An enum of integers may have been numbered when the entry was written.
        checks_stamp = shape.has_named_tuples or shape.has_integer_enums
        if checks_stamp and self._codec.has_other_stamp(data, self._stamp):
            raise TypeError("the entry has another type")
        value = rebuild(self._codec.decode(data))
        if shape.has_named_tuples and _shapes.has_bare_named_tuple(value):
            raise TypeError("the entry's named tuples may have other fields")
        return value

    def _flat_form(self, value: Any) -> bytes:
        is_json = isinstance(self._codec, Json)
        stamp = self._stamp if self._shape.has_named_tuples or self._shape.has_numbered_enums else b""
        flattener = Flattener(stamp=None if is_json else stamp.decode())
        flat = self._codec.encode(flattener.flatten(value))
        if flattener.needs_envelope or flattener.has_numbered_member and not flattener.has_record:
            return _envelope.sealed(REBUILT, self._shape.fingerprint, flat)
        return flat + stamp if is_json and flattener.has_record else flat

    def _has_numbered_member(self, value: Any) -> bool:
        if not self._shape.has_numbered_enums:
            return False
        (flattener := Flattener()).flatten(value)
        return flattener.has_numbered_member

    def _forms(self, value: Any) -> Iterator[bytes]:
        """Yields the forms that the codec can write, the preferred one first."""
        encode, fingerprint = self._codec.encode, self._shape.fingerprint
        try:
            native = encode(value)
        except TypeError as error:
            raise_unless_repeated(error, encode, value)
            native = None
        if native is not None:
            needs_envelope = self._has_numbered_member(value)
            yield _envelope.sealed(REBUILT, fingerprint, native) if needs_envelope else native
            yield _envelope.sealed(0, fingerprint, native)
        elif self._rebuild and (flat := attempt(self._flat_form, value)):
            yield flat
        if self._shape.has_named_tuples:
            if flat := native or attempt(lambda: encode(Flattener().flatten(value))):
                yield _envelope.sealed(REBUILT, fingerprint, flat)
        if tagged := attempt(lambda: encode(Flattener(tags=True).flatten(value))):
            yield _envelope.sealed(TAGGED, fingerprint, tagged)
            yield _envelope.sealed(TAGGED | REBUILT, fingerprint, tagged)

    def _form(self, value: Any, exactly: bool = True) -> bytes | None:
        for data in self._forms(value):
            if attempt(lambda: is_same(value, self.decode(data), exactly)):
                return data
        return None

    def encode(self, value: Any, /) -> bytes:
        if type(value) in self.verbatim:
            if data := pack_string(value) or attempt(self._codec.encode, value):
                return data
        if self._kind is not Any:
            if data := self._form(value):
                return data
            if self.refusals:
                raise self._refusal(value)
        data = None if self._kind is Any else self._form(value, exactly=False)
        if data is None:
            try:
                data = self._codec.encode(value)
            except TypeError as error:
                raise self._refusal(value) from error
            if self._kind is not Any:
                data = _envelope.sealed(0, self._shape.fingerprint, data)
        if not self._warn.is_done and not is_same(value, back := self.decode(data)):
            self._note_change(value, back)
        return data

    def _refusal(self, value: Any) -> TypeError:
        checks: dict[int, tuple[Any, Callable[[Any], Any]]] = {}

        def fits(part: Any, kind: Any) -> bool:
            if self._kind is Any:
                return bool(self._codec.encode(part))
            if id(kind) not in checks:
                checks[id(kind)] = kind, _rebuilder(kind, self.owner)
            plain = self._codec.decode(self._codec.encode(Flattener(tags=True).flatten(part)))
            return is_same(part, checks[id(kind)][1](_envelope.untagged(plain)))

        # The search costs more than the check, and a decorated function reports only its first refusal.
        where = "it" if self.refusals and self.refusals.is_done else _shapes.misfit(
            value, self._kind, functools.partial(attempt, fits))
        return TypeError(f"geolru: this {type(value).__name__} is not cached, because {self._obstacle}. The "
                         f"check found that {where} would not come back as it is")

    def _note_change(self, value: Any, back: Any) -> None:
        name = type(value).__name__
        change = (f"a part of its {name} comes back as another type" if type(value) is type(back)
                  else f"its {name} comes back as a {type(back).__name__}")
        self._warn(f"{change}, because {self._obstacle}")
