"""Results keep their declared type."""
import asyncio
import collections
import dataclasses
import datetime
import decimal
import enum
import http
import json
import pathlib
import typing
import uuid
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
Level = enum.IntEnum("Level", "low high")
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
    (int | Level, 1), (datetime.datetime, BERLIN), (datetime.time, datetime.time(3, tzinfo=BERLIN.tzinfo)),
    (dict[str, typing.Any], {"a": (datetime.date(2030, 1, 2), {1: BERLIN})}), (Sequence[Point], (Point(1),)),
    (Page[typing.Any], Page([uuid.UUID(int=1)])), (dict[str, int], collections.defaultdict(int, a=1)),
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


@pytest.mark.parametrize("declared", [..., typing.Any])
def test_a_change_of_an_unannotated_result_is_reported_once(cache, declared):
    function, _ = returning(cache, declared, Point(1))
    with pytest.warns(geolru.ResultTypeWarning, match="no return annotation.*other than Any") as caught:
        assert function() == function.refresh() == [1, "open"]
    assert len(caught) == 1


class Oak(Tree):
    pass


@pytest.mark.parametrize("declared, value, cause", [
    (..., {"a": [1j]}, r"no return annotation.*result\['a'\]\[0\]"),
    ("Unknown", Point(1), "does not resolve"), (list[int], Point(1), "cannot be rebuilt"),
    (list[Line] | None, [Line(sum([]))], r"result\[0\].price \(of type int, declared as Decimal"),
    (Tree, Tree([Oak([])]), r"result.children\[0\] \(of type Oak"),
    (str, "x" * (9 << 20), "at most 8388608")], ids=lambda each: str(each)[:30])
def test_a_result_that_cannot_be_stored_is_returned_counted_and_reported_once(cache, declared, value, cause):
    function, calls = returning(cache, declared, value)
    with pytest.warns(geolru.ResultTypeWarning, match=cause) as caught:
        assert function() is value and function() is value
    assert (len(caught), len(calls), cache.stats().loads_not_stored, "key" in cache) == (1, 2, 2, False)


@pytest.mark.parametrize("codec", ["msgpack", "json", "pickle", "raw"])
def test_callers_that_waited_for_an_unstorable_result_load_their_own(codec):
    async def main():
        return await asyncio.gather(*(function() for _ in range(5)))

    with geolru.Cache(codec=codec) as cache, pytest.warns(geolru.ResultTypeWarning):
        @cache.cached(key="key")
        async def function():
            await asyncio.sleep(0.01)
            return lambda: 7

        assert [each() for each in asyncio.run(main())] == [7] * 5
        assert cache.stats().loads_not_stored >= 1


def test_an_unstorable_result_ends_the_older_one(cache):
    function, _ = returning(cache, Line, Line(0))
    with pytest.warns(geolru.ResultTypeWarning):
        for replace in (function.refresh, lambda: function.set(Line(0))):
            function.set(Line(decimal.Decimal(1)))
            replace()
            assert "key" not in cache


@pytest.mark.parametrize("codec", ["msgpack", "json"])
@pytest.mark.parametrize("wrap", [lambda kind, row: (kind, row), lambda kind, row: (list[kind], [row]),
                                  lambda kind, row: (Page[kind], Page([row]))])
@pytest.mark.parametrize("fields", ["lon lat", "lat height"])
def test_an_entry_whose_named_tuple_has_changed_is_a_miss(codec, wrap, fields):
    with geolru.Cache(codec=codec) as cache:
        for names in ("lat lon", fields):
            kind = collections.namedtuple("Place", names)
            function, calls = returning(cache, *wrap(kind, kind(1, 2)))
            assert function() == function() and len(calls) == 1


def test_an_entry_that_did_not_fit_its_old_type_is_a_miss(cache):
    returning(cache, dict[str, str], {"items": [1]})[0]()
    assert returning(cache, Page[int], Page([1]))[0]() == Page([1])


@pytest.mark.skipif(not hasattr(pydantic, "RootModel"), reason="needs pydantic 2")
def test_the_types_of_pydantic_2_are_cached(cache):
    fields = {"data": (pydantic.JsonValue, {"a": [1]}), "at": (pydantic.AwareDatetime, BERLIN),
              "token": (pydantic.SecretStr, "t"), "ids": (pydantic.RootModel[list[int]], [1])}
    model = pydantic.create_model("Model", **{name: (kind, ...) for name, (kind, _) in fields.items()})
    value = model(**{name: each for name, (_, each) in fields.items()})
    function, calls = returning(cache, model, value)
    assert repr(function()) == repr(function()) == repr(value) and len(calls) == 1
    assert function().token.get_secret_value() == "t"


def test_a_set_is_stored_in_one_order(cache):
    returning(cache, set[str], set("hgfedcba"))[0]()
    assert cache["key"] == list("abcdefgh")


def test_values_that_release_0_2_could_store_keep_their_bytes():
    moment = datetime.datetime(2030, 1, 1, tzinfo=datetime.UTC)
    with geolru.Cache() as cache:
        returning(cache, tuple[Status, datetime.datetime], (Status.OPEN, moment))[0]()
        assert cache._node().get_many(("key",)) == [msgpack.packb(["open", moment], datetime=True)]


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
    """)) == "(1, 2) (1, 2) []"


CET = datetime.timezone(datetime.timedelta(hours=1), "CET")
GAP = datetime.datetime(2026, 3, 29, 2, 30, tzinfo=BERLIN.tzinfo)


@pytest.mark.parametrize("codec", ["msgpack", "json"])
@pytest.mark.parametrize("wrap", [lambda each: (type(each), each),
                                  lambda each: (Page[type(each)], Page([each])),
                                  lambda each: (dict[str, typing.Any], {"at": each})])
@pytest.mark.parametrize("moment", [
    GAP, GAP.replace(fold=1), GAP.replace(day=1, fold=1), GAP.replace(tzinfo=None, fold=1),
    GAP.replace(tzinfo=CET), GAP.replace(tzinfo=datetime.UTC, fold=1), datetime.time(2, fold=1),
    GAP.replace(tzinfo=datetime.timezone(datetime.timedelta(0), "GMT")), datetime.time(2, tzinfo=CET),
    datetime.datetime.min.replace(tzinfo=BERLIN.tzinfo)], ids=repr)
def test_a_time_keeps_its_clock_reading_its_fold_and_the_name_of_its_zone(codec, wrap, moment):
    declared, value = wrap(moment)
    with geolru.Cache(codec=codec) as cache:
        function, calls = returning(cache, declared, value)
        assert [repr(function()), repr(function()), len(calls)] == [repr(value), repr(value), 1]


class Label(str):
    language = "en"


@dataclasses.dataclass
class Padded:
    amount: decimal.Decimal

    def __post_init__(self):
        self.amount *= decimal.Decimal("1.0")


GERMAN = Label("Tee")
GERMAN.language = "de"


@pytest.mark.parametrize("value", [GERMAN, Padded(decimal.Decimal(1))], ids=str)
def test_a_result_that_would_come_back_equal_but_changed_is_not_cached(cache, value):
    function, calls = returning(cache, type(value), value)
    with pytest.warns(geolru.ResultTypeWarning):
        assert function() is value and function() is value


def record_of(kind, value):
    record = dataclasses.make_dataclass("Record", [("field", kind)])
    return record, record(value)


def model_of(kind, value):
    model = pydantic.create_model("Model", field=(kind, ...))
    return model, model(field=value)


def is_loaded_again(codec, old, new):
    with geolru.Cache(codec=codec) as cache:
        for declared, value in (old, new):
            function, calls = returning(cache, declared, value)
            assert repr(function()) == repr(function()) == repr(value)
        return len(calls) == 1


@pytest.mark.parametrize("codec", ["msgpack", "json"])
@pytest.mark.parametrize("base", [enum.Enum, enum.IntEnum, enum.Flag])
@pytest.mark.parametrize("wrap", [lambda kind, each: (kind, each), lambda kind, each: (list[kind], [each]),
                                  lambda kind, each: (dict[str, kind], {"a": each}), record_of, model_of])
def test_an_entry_whose_enum_was_renumbered_is_a_miss(codec, base, wrap):
    old, new = base("Role", "user admin"), base("Role", "guest user admin")
    assert is_loaded_again(codec, wrap(old, old.admin), wrap(new, new.admin))
    with geolru.Cache(codec=codec) as cache:
        (old_kind, value), (new_kind, _) = wrap(old, old.admin), wrap(new, new.admin)
        cache.set("key", value, type=old_kind)
        assert (cache.get("key", type=old_kind), cache.get("key", type=new_kind)) == (value, None)


@pytest.mark.parametrize("codec", ["msgpack", "json"])
@pytest.mark.parametrize("wrap", [record_of, model_of])
def test_an_entry_whose_enum_is_no_longer_numbered_is_a_miss(codec, wrap):
    old, new = enum.Enum("Role", "user admin"), enum.Enum("Role", {"guest": 1, "user": 2, "admin": 10})
    assert is_loaded_again(codec, wrap(old, old.admin), wrap(new, new.admin))


@pytest.mark.parametrize("codec, dump", [
    ("msgpack", msgpack.packb), ("json", lambda plain: json.dumps(plain, separators=(",", ":")).encode())])
@pytest.mark.parametrize("wrap", [record_of, model_of])
@pytest.mark.parametrize("field, plain", [("tea", "tea"), (decimal.Decimal("1.50"), "1.50"),
                                          (Status.OPEN, "open"), (http.HTTPStatus.OK, 200)])
def test_a_plain_record_is_stored_as_the_bytes_of_its_plain_map(codec, dump, wrap, field, plain):
    kind, value = wrap(type(field), field)
    with geolru.Cache(codec=codec, loader=lambda key: value) as cache:
        returning(cache, kind, value)[0]()
        cache.get_or_load("loaded", lambda key: value, type=kind)
        cache.get("read through", type=kind)
        cache.set("set", value, type=kind)
        stored = cache._node().get_many(("key", "loaded", "read through", "set"))
        assert stored == [dump({"field": plain})] * 4


@pytest.mark.parametrize("codec", ["msgpack", "json"])
def test_a_changed_type_reads_the_values_that_fit_it_until_the_version_changes(codec):
    (old, stored), (new, fresh) = record_of(str, "1"), record_of(decimal.Decimal, decimal.Decimal(2))
    with geolru.Cache(codec=codec) as cache:
        returning(cache, old, stored)[0]()
        assert returning(cache, new, fresh)[0]() == cache.get("key", type=new) == new(decimal.Decimal(1))
        assert returning(cache, new, fresh, version=2)[0]() == fresh


@dataclasses.dataclass(frozen=True)
class Stop:
    at: Point


def test_equal_sets_of_stamped_records_have_the_same_bytes(cache):
    stops = [Stop(Point(number)) for number in range(50)]
    for key, each in (("a", stops), ("b", stops[::-1])):
        cache.get_or_load(key, lambda key: set(each), type=set[Stop])
    assert len(set(cache._node().get_many(("a", "b")))) == 1
