"""Results keep their declared type."""
import asyncio
import collections
import dataclasses
import datetime
import decimal
import enum
import pathlib
import typing
import uuid
import warnings
import zoneinfo
from collections.abc import Mapping, Sequence

import attrs
import msgpack
import pydantic
import pytest

import geolru
from support import never, output_of, python

pytestmark = pytest.mark.filterwarnings("error::geolru.ResultTypeWarning")
T = typing.TypeVar("T")
UserId = typing.NewType("UserId", int)


class Status(enum.StrEnum):
    OPEN = "open"


Colour = enum.Enum("Colour", {"red": (255, 0), "none": None})
Rights = enum.Flag("Rights", "read write")


class Point(typing.NamedTuple):
    x: int
    status: Status = Status.OPEN


@dataclasses.dataclass(frozen=True, slots=True)
class Line:
    price: decimal.Decimal
    at: datetime.datetime | None = None


@dataclasses.dataclass
class Tree:
    children: list["Tree"]
    parent: "Point | None" = None
    size: int = dataclasses.field(init=False, default=0)


@dataclasses.dataclass
class Page(typing.Generic[T]):
    items: list[T]


@dataclasses.dataclass(kw_only=True)
class Named(typing.Generic[T]):
    items: list[T]
    kind: typing.Literal[Status.OPEN] = Status.OPEN


@attrs.define
class Badge:
    status: Status
    _code: int


class Row(typing.TypedDict):
    id: uuid.UUID


class Account(pydantic.BaseModel):
    name: str = pydantic.Field(alias="userName", min_length=1)
    home: pydantic.HttpUrl | None = None
    roles: set[Status] = set()
    friends: list["Account"] = []
    due: datetime.date | None = None


class Priced(pydantic.BaseModel):
    price: decimal.Decimal = pydantic.Field(gt=0)
    count: int = pydantic.Field(1, ge=0)


class Loud(pydantic.BaseModel):
    text: str

    def __init__(self, text):
        super().__init__(text=text + "!")


getattr(Account, "model_rebuild", None) or Account.update_forward_refs()
BERLIN = datetime.datetime(2030, 10, 27, 2, 30, fold=1, tzinfo=zoneinfo.ZoneInfo("Europe/Berlin"))
GROWN = Tree([Tree([], Point(1))])
GROWN.size = 2
ADA = Account(userName="Ada", home="https://example.org/a", roles={"open"}, friends=[Account(userName="Bob")],
              due="2030-01-02")
RESULTS = [
    (Point, Point(1)), (Status, Status.OPEN), (Colour, Colour.red), (Rights, Rights.read | Rights.write),
    (tuple, (1, "a")), (tuple[int, str], (1, "a")), (tuple[Point, ...], (Point(1),)), (tuple[()], ()),
    (set[int], {1}), (frozenset[tuple[int, int]], frozenset({(1, 2)})),
    (collections.deque[int], collections.deque([1])),
    (decimal.Decimal, decimal.Decimal("1.50")), (uuid.UUID, uuid.UUID(int=7)),
    (pathlib.Path, pathlib.Path("a/b")),
    (datetime.date, datetime.date(2030, 1, 2)), (datetime.time, datetime.time(3, 4)),
    (datetime.datetime, datetime.datetime(2030, 1, 2, 3)), (datetime.timedelta, datetime.timedelta(-1, 2, 3)),
    (Line, Line(decimal.Decimal(1), BERLIN)), (Tree, GROWN), (Page[Point], Page([Point(1)])),
    (Named[Point], Named(items=[Point(1)])), (Priced, Priced(price="1.50")),
    (Badge, Badge(Status.OPEN, 7)), (Row, {"id": uuid.UUID(int=1)}), (Account, ADA), (Loud, Loud("a")),
    (list[Account] | None, [ADA]), (typing.Optional[Line], None), (Line | Point | int, Point(1)),
    (datetime.date | datetime.datetime, datetime.datetime(2030, 1, 2)), (int | str, "7"), (str | int, 7),
    (str | Status, Status.OPEN), (Status | str, "open"), (float, 7), (UserId, 7), (typing.Literal["a", 1], 1),
    (typing.Annotated[Point, "note"], Point(1)), (Sequence[Point], [Point(1)]), ("list[Point]", [Point(1)]),
    (Mapping[Status, set[str]], {Status.OPEN: {"a"}}), (dict[str, typing.Any], {"a": [1]}), (None, None),
    (collections.OrderedDict[str, int], collections.OrderedDict(b=1, a=2)), (geolru.Loaded | Point, Point(1)),
]


def returning(cache, declared, value, **options):
    """Returns a cached function with this annotation, and the list of its calls."""
    def function():
        calls.append(value)
        return value

    calls = []
    if declared is not ...:
        function.__annotations__ = {"return": declared}
    return cache.cached(key="key", **options)(function), calls


@pytest.mark.parametrize("codec", ["msgpack", "json"])
@pytest.mark.parametrize("declared, value", RESULTS, ids=lambda each: str(each)[:30])
def test_a_result_has_its_type_on_a_miss_on_a_hit_and_in_another_worker(codec, declared, value):
    with geolru.Cache(codec=codec) as cache:
        (function, calls), (other, other_calls) = (returning(cache, declared, value) for _ in range(2))
        assert [repr(each()) for each in (function, function, other)] == [repr(value)] * 3
        assert (len(calls), other_calls) == (1, [])


def test_a_model_remembers_which_fields_were_given(cache):
    function, _ = returning(cache, Account, Account(userName="Bob"))
    given = getattr(function(), "model_fields_set", None) or function().__fields_set__
    assert given == {"name"}


@pytest.mark.parametrize("declared, value, stored", [
    (str, "7", 7), (int, 7, "7"), (bool, True, 1), (list[str], ["a"], "ab"), (list[int], [1], ["1"]),
    (dict[str, int], {}, []), (set[str], {"a"}, {"a": 1}), (tuple[int, int], (1, 2), [1, 2, 3]),
    (Point, Point(1), None),
    (Status, Status.OPEN, "closed"), (decimal.Decimal, decimal.Decimal(1), 0.1),
    (Row, {"id": uuid.UUID(int=1)}, {}),
    (Line, Line(decimal.Decimal(1)), {"price": "1", "when": None}), (Loud, Loud("a"), {"text": 7}),
    (Line, Line(decimal.Decimal(1)), {"__class__": "os.system", "price": "1", "at": None})], ids=str)
def test_an_entry_that_no_longer_fits_is_a_miss(cache, declared, value, stored):
    cache["key"] = stored
    function, calls = returning(cache, declared, value)
    assert cache.get("key", "miss", type=declared) == "miss"
    assert [repr(function()), repr(function()), len(calls)] == [repr(value), repr(value), 1]


@pytest.mark.parametrize("declared, value", [
    (str, 7), (int, "7"), (Line, None), (dict[str, str], {"a": 1}), (tuple[int, ...], [1]), (Status, "open"),
    (Loud, {"text": "a"}), (decimal.Decimal, "1"), (list[str], ["a"] * 70_000 + [1]), (..., [1]),
    ("Unknown", 1),
    (typing.Callable, 1)], ids=lambda each: str(each)[:30])
def test_a_plain_result_that_does_not_fit_is_cached_unchanged(cache, declared, value):
    function, calls = returning(cache, declared, value)
    assert [repr(function()), repr(function()), len(calls)] == [repr(value), repr(value), 1]
    assert repr(returning(cache, declared, value)[0]()) == repr(cache["key"]) == repr(value)


@pytest.mark.parametrize("declared, cause", [(..., "no return annotation"), ("Unknown", "does not resolve"),
                                             (list[int], "cannot be rebuilt")])
def test_a_change_of_type_is_reported_once(cache, declared, cause):
    function, _ = returning(cache, declared, Point(1))
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        assert function() == function.refresh() == [1, "open"]
    [warning] = caught
    assert warning.category is geolru.ResultTypeWarning and cause in str(warning.message)
    with pytest.raises(TypeError, match=f"this Line.*{cause}"):
        returning(cache, declared, Line(decimal.Decimal(1)), version=2)[0]()


def test_a_subclass_is_not_cut_down_to_its_declared_base(cache):
    @dataclasses.dataclass
    class Oak(Tree):
        pass

    with pytest.raises(TypeError, match="cannot be rebuilt as .*come back as a Tree that differs"):
        returning(cache, Tree, Oak([]))[0]()


def test_a_refusal_names_the_part_that_cannot_be_stored(cache):
    with pytest.raises(TypeError, match="this Page is not cached.*'complex'"):
        returning(cache, Page[complex], Page([1j]))[0]()


def test_values_that_release_0_2_could_store_keep_their_bytes():
    moment = datetime.datetime(2030, 1, 1, tzinfo=datetime.UTC)
    with geolru.Cache() as cache:
        returning(cache, tuple[Point, datetime.datetime], (Point(1), moment))[0]()
        assert cache._node().get_many(("key",)) == [msgpack.packb([[1, "open"], moment], datetime=True)]


def test_every_read_and_load_takes_a_type(cache):
    line, kind = Line(decimal.Decimal("1.50")), {"type": Line}
    assert cache.get_or_load("a", lambda key: line, **kind) == cache.get("a", **kind) == line
    assert asyncio.run(cache.aget_or_load("b", lambda key: line, **kind)) == cache.fetch("b", **kind) == line
    assert cache.get_or_load_many(["a", "c"], lambda keys: {"c": line}, **kind) == {"a": line, "c": line}
    cache.set("d", line, **kind)
    cache.set_many({"e": line}, **kind)
    assert cache.get_many(["d", "e"], **kind) == {"d": line, "e": line}
    assert asyncio.run(cache.afetch("d", **kind)) == cache.get_or_load("e", never, **kind) == line
    assert cache.fetch_many(["d"], **kind) == asyncio.run(cache.afetch_many(["d"], **kind)) == {"d": line}
    assert geolru.Cache(loader=lambda key: line).get("f", **kind) == line
    assert returning(cache, geolru.Loaded, geolru.Loaded(line, ttl=5), **kind)[0]() == line


def test_a_method_may_name_its_own_class(cache):
    @dataclasses.dataclass
    class Node:
        number: int

        @cache.cached(key="after:{self.number}")
        def after(self) -> "Node | None":
            return Node(self.number + 1)

        @cache.cached(key="first")
        @classmethod
        async def first(cls) -> typing.Self:
            return cls(0)

    assert asyncio.run(Node.first()).after().after() == Node(2)


def test_programs_work_without_cattrs():
    assert output_of(python("""
        import sys, warnings, geolru
        sys.modules["cattrs"] = sys.modules["cattr"] = None
        @geolru.Cache().cached
        def pair() -> tuple[int, int]: return 1, 2
        with warnings.catch_warnings(record=True) as caught:
            print(pair(), pair(), ["cattrs" in str(each.message) for each in caught])
    """)) == "[1, 2] [1, 2] [True]"
