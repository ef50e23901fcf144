"""Stores results in the forms that version 0.4 added, in snapshots below a folder, or checks them.

These forms have an envelope or the fingerprint of their type. A reader that computes another fingerprint
misses them.
"""
import collections
import dataclasses
import datetime
import decimal
import enum
import sys
import typing
import uuid
import zoneinfo

import geolru

BERLIN = zoneinfo.ZoneInfo("Europe/Berlin")
Level = enum.IntEnum("Level", "low high")
Rights = enum.Flag("Rights", "read write")


class Price(typing.NamedTuple):
    cents: int
    currency: str


@dataclasses.dataclass
class Offer:
    price: Price
    level: Level


@dataclasses.dataclass
class Note:
    content: typing.Any


RESULTS = [
    (Price, Price(1250, "EUR")), (list[Price], [Price(1, "EUR")]), (Level, Level.high),
    (Rights, Rights.read | Rights.write), (list[int | Level], [1]),
    (Offer, Offer(Price(1, "EUR"), Level.low)), (dict[str, str], {"id": 1}),
    (datetime.datetime, datetime.datetime(2030, 10, 27, 2, 30, fold=1, tzinfo=BERLIN)),
    (datetime.time, datetime.time(3, tzinfo=BERLIN)),
    (dict[str, int], collections.defaultdict(int, a=1)), (dict[str, int], collections.Counter(a=1)),
    (dict[str, int], collections.OrderedDict(b=1, a=2)),
    *((Note, Note(each)) for each in (uuid.UUID(int=1), decimal.Decimal("1.50"), datetime.date(2026, 1, 2),
                                      datetime.timedelta(1, 2, 3), (1, 2), {1}, frozenset({1}))),
]


def use_results(cache, is_writing):
    for number, (kind, value) in enumerate(RESULTS):
        @cache.cached(ttl=600, type=kind)
        def result(number):
            assert is_writing, f"{value!r} is loaded again"
            return value

        result(number)
        found = cache.get(result.cache_key(number), "missed", type=kind)
        assert repr(found) == repr(value), (kind, found)


def main():
    folder, is_writing = sys.argv[1], sys.argv[2] == "write"
    for codec in ("msgpack", "json"):
        with geolru.Cache(codec=codec, snapshot_dir=f"{folder}/{codec}") as cache:
            use_results(cache, is_writing)
