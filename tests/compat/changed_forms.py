"""Writes results whose stored form differs between releases, or checks that each is right or a miss.

Arguments: a folder for snapshots, "write" or "read", and "up" if the release writes or "down" if it reads.
"""
import collections
import contextlib
import dataclasses
import datetime
import enum
import sys
import typing
import uuid
import zoneinfo

import geolru

Cents, Euros = collections.namedtuple("Price", "cents"), collections.namedtuple("Price", "euros")
Level = enum.IntEnum("Level", "low")
BERLIN = zoneinfo.ZoneInfo("Europe/Berlin")


@dataclasses.dataclass
class User:
    id: typing.Any


# The type and result of the writer, and those of the reader if they differ.
CASES = [
    (Cents, Cents(1250)), (Cents, Cents(1250), Euros, Euros(12.5)),
    (list[Cents], [Cents(1250)], list[Euros], [Euros(12.5)]), (dict[str, str], {"id": 1}, User, User(1)),
    (list[int | Level], [1]), (User, User(uuid.UUID(int=1))),
]
# Release 0.3 stores these without their zone, which no reader can notice.
ZONED = [(datetime.time | str, datetime.time(3, tzinfo=BERLIN)),
         (datetime.datetime, datetime.datetime(2026, 1, 2, tzinfo=BERLIN))]


def main():
    folder, is_writing = sys.argv[1], sys.argv[2] == "write"
    for codec in ("msgpack", "json"):
        with geolru.Cache(codec=codec, snapshot_dir=f"{folder}/changed-{codec}") as cache:
            for number, case in enumerate(CASES + (ZONED if sys.argv[3] == "down" else [])):
                kind, value = case[:2] if is_writing else case[-2:]
                if is_writing:
                    with contextlib.suppress(TypeError):  # Release 0.3 refuses some results.
                        cache.cached(key=str(number), type=kind)(lambda: value)()
                else:
                    assert number or "0" in cache, "the snapshot was not restored"
                    found = cache.get(str(number), value, type=kind)
                    assert repr(found) == repr(value), (codec, kind, found)


if __name__ == "__main__":
    main()
