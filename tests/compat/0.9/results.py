"""A result of each kind that the package of version 0.9 rebuilds from a return annotation."""
import collections
import dataclasses
import datetime
import decimal
import enum
import pathlib
import typing
import uuid
import zoneinfo


class State(enum.Enum):
    OPEN = "open"


class Line(typing.NamedTuple):
    item: str
    price: decimal.Decimal


class Address(typing.TypedDict):
    city: str


@dataclasses.dataclass(frozen=True)
class Order:
    id: uuid.UUID
    state: State
    lines: tuple[Line, ...]
    address: Address | None
    placed: datetime.datetime


ORDER = Order(uuid.UUID(int=7), State.OPEN, (Line("tea", decimal.Decimal("1.50")),), {"city": "Zürich"},
              datetime.datetime(2026, 1, 2, 3, 4, tzinfo=datetime.timezone.utc))
RESULTS = [
    (Order, ORDER), (list[Order], [ORDER]), (dict[str, Order], {"a": ORDER}), (Order | None, None),
    (Line | Order, ORDER), (tuple[int, str], (1, "a")), (set[int], {1, 2}), (frozenset[str], frozenset("a")),
    (State, State.OPEN), (decimal.Decimal, decimal.Decimal("1.50")), (uuid.UUID, uuid.UUID(int=5)),
    (pathlib.Path, pathlib.Path("/a/b")), (datetime.date, datetime.date(2026, 1, 2)),
    (datetime.time, datetime.time(3, 4)), (datetime.datetime, datetime.datetime(2026, 1, 2, 3, 4)),
]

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


# The stored forms of these results have an envelope, or the fingerprint of their type.
MARKED_RESULTS = [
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
