"""Equal keys mean equal calls, and equal calls have equal keys."""
import collections
import dataclasses
import datetime
import decimal
import enum
import os
import random
import sys
import textwrap
import threading
import uuid

import pydantic
import pytest
import sqlalchemy
import sqlalchemy.orm
from django.utils.datastructures import MultiValueDict
from django.utils.safestring import mark_safe
from markupsafe import Markup
from werkzeug.datastructures import MultiDict

from geolru._decorator import _canonical
from support import output_of


class Status(str, enum.Enum):
    A = "a"
    B = "b"


class Level(enum.IntEnum):
    LOW = 1


Colour = enum.Enum("Colour", "red green")


@dataclasses.dataclass
class Pair:
    left: object
    right: object


class Filter(pydantic.BaseModel):
    text: str
    limit: int = 10


def with_role(base):
    """Returns a subclass whose instances have a role, which counts for their equality."""
    class Subclass(base):
        def __eq__(self, other):
            return type(other) is type(self) and self.role == other.role and base.__eq__(self, other)

        def __ne__(self, other):
            return not self == other

    def make(role, *content):
        value = Subclass(*content)
        value.role = role
        return value

    Subclass.__qualname__ = f"{base.__name__}WithRole"
    return make


ROLES = {base: with_role(base) for base in (str, int, list, tuple, dict, set, collections.UserDict, Pair)}


def anything(*args, **kwargs):
    return repr(args)


def draw(rng, depth=2):
    """Returns a value, and a description that is equal exactly for the values that must share a key."""
    text, number = rng.choice("ab"), rng.randrange(3)
    pairs = [(rng.choice("xy"), rng.randrange(2)) for _ in range(rng.randrange(4))]
    lists = {name: [each for key, each in pairs if key == name] for name, _ in pairs}
    multi = "map", sorted((key, ("int", each[0]) if len(each) == 1 else ("all", each)) for key,
                          each in lists.items())
    leaves = [
        (text, ("str", text)), (Status(text), ("str", text)), (text.encode(), ("bytes", text)),
        (number, ("int", number)), (Level.LOW, ("int", 1)), (None, None), (Colour.red, "red"),
        (decimal.Decimal(f"{number}0.5" + "0" * rng.randrange(3)), ("decimal", number, 5)),
        (decimal.Decimal(rng.choice([f"{number}00", f"{number}E+2", f"{number}00.0"])),
         ("decimal", number, 0)),
        (datetime.date(2030, 1, 1 + number), ("date", number)), (uuid.UUID(int=number), ("uuid", number)),
        (Filter(text=text), ("filter", text, 10)),
        (Filter(text=text, limit=number * 5), ("filter", text, number * 5)),
        (MultiDict(pairs), multi), (MultiValueDict(lists), multi),
        (collections.OrderedDict(pairs),
         ("map", [(key, ("int", each)) for key, each in dict(pairs).items()])),
        (dict(pairs), ("map", sorted((key, ("int", each)) for key, each in dict(pairs).items()))),
        (ROLES[str](number, text), ("str role", number, text)),
        (ROLES[int](text, number), ("int role", number, text)),
        (ROLES[dict](text, pairs), ("dict role", text, sorted(dict(pairs).items()))),
    ]
    if not depth or rng.random() < 0.6:
        return rng.choice(leaves)
    (first, of_first), (second, of_second) = draw(rng, depth - 1), draw(rng, depth - 1)
    return rng.choice([
        ([first], ("list", of_first)), ((first, second), ("tuple", of_first, of_second)),
        (Pair(first, second), ("pair", of_first, of_second)), ({"z": first}, ("nested", of_first)),
        (ROLES[list](text, [first]), ("list role", text, of_first))])


def test_random_calls_share_a_key_exactly_if_their_arguments_are_equal(cache):
    seed = int(os.environ.get("GEOLRU_TEST_SEED", 1))
    print("GEOLRU_TEST_SEED", seed)
    rng, key_of = random.Random(seed), cache.cached(anything).cache_key
    meanings, keys = collections.defaultdict(set), collections.defaultdict(set)
    for _ in range(4000):
        value, meaning = draw(rng)
        key = key_of(value)
        meanings[key].add(repr(meaning))
        keys[repr(meaning)].add(key)
    assert {key: each for key, each in meanings.items() if len(each) > 1} == {}
    assert {meaning: each for meaning, each in keys.items() if len(each) > 1} == {}
    assert 500 < len(keys) < 3000


def test_ordinary_arguments_are_written_as_their_canonical_text(cache):
    key_of = cache.cached(anything).cache_key
    for value in [1, 1.5, "é", b"a", None, [1, (2,)], {"b": 1, "a": {2}}, Colour.red, Pair(1, 2), int,
                  decimal.Decimal(100), decimal.Decimal("-0.25"), decimal.Decimal("1E-9"), uuid.UUID(int=1),
                  datetime.datetime(2030, 1, 1, tzinfo=datetime.UTC), datetime.timedelta(1),
                  MultiDict({"a": 1}),
                  collections.UserDict(a=1), collections.Counter("aab"), collections.OrderedDict(a=1, b=2),
                  collections.namedtuple("Point", "x")(1)]:
        assert key_of(value) == f"test_keys.anything(({_canonical.canonical(value)}),{{}})"


@pytest.mark.parametrize("base, content",
                         [(str, ["a"]), (int, [1]), (list, []), (tuple, []), (dict, []), (set, []),
                          (collections.UserDict, []), (Pair, [1, 2])])
def test_the_attributes_of_a_subclass_count(cache, base, content):
    key_of, make = cache.cached(anything).cache_key, ROLES[base]
    first, again, other = (key_of(make(role, *content)) for role in ("admin", "admin", "guest"))
    assert first == again != other


def test_rows_of_sqlalchemy_are_known_by_their_identity_without_a_query(cache):
    class User(sqlalchemy.orm.declarative_base()):
        __tablename__ = "users"
        number = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
        role = sqlalchemy.Column(sqlalchemy.String)

        @cache.cached
        def permissions(self):
            return self.role

    engine, queries = sqlalchemy.create_engine("sqlite://"), []
    User.metadata.create_all(engine)
    with sqlalchemy.orm.Session(engine) as session:
        admin, guest = User(role="admin"), User(role="guest")
        session.add_all([admin, guest])
        session.commit()
        sqlalchemy.event.listen(engine, "before_cursor_execute", lambda *query: queries.append(query))
        key, key_of = admin.permissions.cache_key(), cache.cached(anything).cache_key
        assert key_of(admin) != key_of(guest) and not queries
        assert (admin.permissions(), guest.permissions()) == ("admin", "guest")
    with sqlalchemy.orm.Session(engine) as session:
        assert session.get(User, 1).permissions.cache_key() == key
    with pytest.raises(TypeError, match="no key"):
        key_of(User(role="not saved"))
    engine.dispose()


def test_text_that_is_marked_as_safe_html_differs_from_plain_text(cache):
    key_of = cache.cached(anything).cache_key
    assert key_of("<b>") != key_of(mark_safe("<b>")) == key_of(Markup("<b>"))


def test_methods_of_a_model_are_cached_by_its_current_fields(cache):
    class Basket(pydantic.BaseModel):
        count: int

        @cache.cached
        def total(self, price: int) -> int:
            return self.count * price

        @cache.cached
        @classmethod
        def title(cls) -> str:
            return cls.__name__

    basket = Basket(count=2)
    assert (basket.total(3), Basket(count=5).total(3), Basket.title()) == (6, 15, "Basket")
    basket.count = 4
    assert basket.total(3) == 12 and dict(basket) == {"count": 4}
    basket.total.invalidate(3)
    assert basket.total.cache_key(3) not in cache


def test_an_ignored_counter_beside_the_fields_of_self_does_not_change_the_key(cache):
    class Counted(Pair):
        def __init__(self, role):
            super().__init__(1, 2)
            self.role, self.calls = role, 0

        @cache.cached(ignore="calls")
        def name(self):
            self.calls += 1
            return self.role

    admin = Counted("admin")
    assert [admin.name(), admin.name(), admin.calls, Counted("guest").name()] == ["admin"] * 2 + [1, "guest"]


@pytest.mark.parametrize("slots", [("_load", "_loaded"), ("_load", "_loaded", "__weakref__")])
def test_a_lazy_object_is_known_by_what_its_loader_has_captured(cache, slots):
    class Lazy:
        __slots__ = slots

        def __init__(self, role):
            self._load, self._loaded = lambda: role, False

        def __getattr__(self, name):
            if name != "role":
                raise AttributeError(name)
            return self._load()

        @cache.cached
        def permissions(self):
            return self.role

    assert [Lazy(role).permissions() for role in ("admin", "guest")] == ["admin", "guest"]
    assert Lazy("admin").permissions.cache_key() in cache
    anonymous = Lazy("admin")
    anonymous._load = threading.Lock()
    with pytest.raises(TypeError, match="__getattr__"):
        anonymous.permissions()


def test_scripts_share_results_only_with_copies_of_themselves(tmp_path):
    def key_in(path, table, *command):
        script = tmp_path / path
        script.parent.mkdir(exist_ok=True)
        script.write_text(textwrap.dedent(f"""
            import geolru
            TABLE = {table!r}
            @geolru.Cache().cached
            def total(): return TABLE
            print(total.cache_key())
        """))
        return output_of([sys.executable, *(command or [script])], cwd=tmp_path)

    assert key_in("a/main.py", "sales") == key_in("b/main.py", "sales") != key_in("c/main.py", "refunds")
    assert key_in("d/main.py", "sales", "-m", "d.main") == "d.main.total()"
