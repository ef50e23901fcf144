"""Codecs turn values into the bytes that nodes exchange, and back."""
import functools
import json
import pickle
import threading
from collections.abc import Callable
from typing import Any, Protocol

from . import _envelope, _objects
from ._errors import raise_unless_repeated


class Codec(Protocol):
    """What `Cache(codec=...)` accepts beside a name. Any thread may call it."""

    def encode(self, value: Any, /) -> bytes:
        """Raises TypeError for a value that it cannot encode."""

    def decode(self, data: bytes, /) -> Any:
        """Raises an exception for bytes that it cannot decode. The cache treats those as a miss."""


_STAMP = b"geolru-type:"
"""In msgpack, the fingerprint of a type follows this text, in an entry that a later one replaces."""

_WAYS_OUT = ("pass its class as type= to set, get or get_or_load, or convert it to dicts, lists, strings and "
             'numbers. Otherwise pass a codec object with encode and decode, or use codec="pickle" if you '
             "trust every node")


def _refusal(codec: str, value: Any, error: Exception, way_out: str) -> TypeError:
    return TypeError(f"geolru: {codec} cannot encode this {type(value).__name__} ({error}); {way_out}")


def hashable(key: Any) -> Any:
    return tuple(map(hashable, key)) if isinstance(key, list) else key


class Msgpack:
    """Keeps str and bytes apart, and supports datetimes with a time zone. Tuples come back as lists."""

    def __init__(self) -> None:
        try:
            import msgpack  # type: ignore
        except ImportError as error:
            raise ImportError('geolru: the default codec needs the package msgpack; install it, or choose '
                              'codec="json", "raw" or "pickle"') from error
        self._make_packer = functools.partial(msgpack.Packer, use_bin_type=True, datetime=True,
                                              default=_objects.unfrozen)
        self._unpack: Callable[..., Any] = msgpack.unpackb
        self._idle = threading.local()  # Each thread reuses a packer, since making one costs a large buffer.

    def encode(self, value: Any, /) -> bytes:
        # The packer is taken out while it works, because a value's own code may use the cache again.
        packer = vars(self._idle).pop("packer", None) or self._make_packer()
        try:
            data: bytes = packer.pack(value)
        except (TypeError, ValueError, OverflowError, RecursionError) as error:
            raise_unless_repeated(error, packer.pack, value)
            raise _refusal("msgpack", value, error, _WAYS_OUT) from error
        if len(data) <= 1 << 20:
            self._idle.packer = packer
        return data

    def decode(self, data: bytes, /) -> Any:
        try:
            return self._unpack(data, strict_map_key=False, timestamp=3)
        except TypeError:  # A dict had a tuple as a key, which came back as a list.
            return self._unpack(data, strict_map_key=False, timestamp=3,
                                object_pairs_hook=lambda pairs: {hashable(key): each for key, each in pairs})
        except ValueError:
            if data[:1] != _envelope.START:
                raise
            return _envelope.opened(data, self.decode)

    @staticmethod
    def has_other_stamp(data: bytes, stamp: bytes) -> bool:
        return _STAMP in data and stamp not in data

    @staticmethod
    def stamp(fingerprint: bytes) -> bytes:
        return _STAMP + fingerprint


class Json:
    def __init__(self) -> None:
        self._dump = json.JSONEncoder(separators=(",", ":")).encode

    def encode(self, value: Any, /) -> bytes:
        try:
            return self._dump(value).encode()
        except (TypeError, ValueError, RecursionError) as error:
            raise_unless_repeated(error, self._dump, value)
            raise _refusal("json", value, error, _WAYS_OUT) from error

    def decode(self, data: bytes, /) -> Any:
        if data[:1] == _envelope.START:
            return _envelope.opened(data, self.decode)
        return json.loads(data.decode("utf-8-sig"))

    @staticmethod
    def has_other_stamp(data: bytes, stamp: bytes) -> bool:
        end = data[-len(stamp):]
        return end != stamp and end.isspace()

    @staticmethod
    def stamp(fingerprint: bytes) -> bytes:
        """Spells the fingerprint's bits in white space, which may follow any JSON."""
        return f"{int(fingerprint, 16):032b}".replace("0", " ").replace("1", "\t").encode()


class Pickle:
    """Decoding runs code that the writer chose, so every node of the cluster must be trusted."""

    def encode(self, value: Any, /) -> bytes:
        try:
            return pickle.dumps(value, protocol=5)  # Fixed, so that nodes may run different Pythons.
        except (pickle.PicklingError, TypeError, AttributeError, ValueError, RecursionError) as error:
            raise_unless_repeated(error, pickle.dumps, value, 5)
            raise _refusal("pickle", value, error, "cache its data instead, or pass a codec object with "
                           "encode and decode") from error

    def decode(self, data: bytes, /) -> Any:
        return pickle.loads(data)


class Raw:
    """The bytes as they are, as C and C++ nodes read and write them."""

    def encode(self, value: Any, /) -> bytes:
        if isinstance(value, (bytes, bytearray, memoryview)):
            return bytes(value)
        raise TypeError(f'geolru: codec="raw" stores bytes, not {type(value).__name__}; encode the value '
                        'first, as with str.encode(), or use codec="msgpack"')

    def decode(self, data: bytes, /) -> Any:
        return data


class _Custom:
    """Holds the user's codec to the protocol."""

    def __init__(self, codec: Codec) -> None:
        self._codec = codec

    def encode(self, value: Any, /) -> bytes:
        name = type(self._codec).__name__
        try:
            data: object = self._codec.encode(value)
        except (TypeError, ValueError) as error:
            raise _refusal(name, value, error, "convert the value, or extend the codec") from error
        if not isinstance(data, (bytes, bytearray, memoryview)):
            raise TypeError(f"geolru: {name}.encode returned {type(data).__name__}; it must return bytes")
        return bytes(data)

    def decode(self, data: bytes, /) -> Any:
        return self._codec.decode(data)


_NAMED: dict[str, Callable[[], Codec]] = {"msgpack": Msgpack, "raw": Raw, "json": Json, "pickle": Pickle}


_SPELLINGS: dict[type, int] = {Json: 1, Msgpack: 2, Pickle: 3}  # The values of geolru/spelling.hpp.
NO_ADDITION = (0, 0)


def addition(codec: Codec, amount: Any) -> tuple[int, int]:
    """Returns the codec's spelling of integers with `amount`, or NO_ADDITION if members cannot add it up."""
    spelling = _SPELLINGS.get(type(codec), 0)
    return (spelling, amount) if spelling and isinstance(amount, int) and abs(amount) < 2**63 else NO_ADDITION


def resolve(codec: str | Codec) -> Codec:
    choices = f"choose one of {', '.join(_NAMED)}, or pass an object with encode and decode"
    if isinstance(codec, str):
        if factory := _NAMED.get(codec.strip().lower()):
            return factory()
        raise ValueError(f"geolru: {codec!r} is not a codec; {choices}")
    if callable(getattr(codec, "encode", None)) and callable(getattr(codec, "decode", None)):
        return _Custom(codec)
    raise TypeError(f"geolru: {codec!r} is not a codec; {choices}")
