"""A result of each kind that the package of version 0.3 rebuilds from a return annotation."""
import dataclasses
import datetime
import decimal
import enum
import pathlib
import typing
import uuid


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
