"""The attributes of `self` are part of a method's key, as they are at each call."""
import asyncio
import collections
import dataclasses
import functools
import gc
import json
import logging
import multiprocessing
import sqlite3
import threading
import types
import weakref
from unittest import mock

import pydantic
import pytest

from geolru._decorator import _keys


class Ordinary:
    pass


class Slotted:
    __slots__ = ("role", "extra")


class SlottedAndWatched:
    __slots__ = ("role", "extra", "__weakref__")


@dataclasses.dataclass
class Record:
    role: object = None


@dataclasses.dataclass
class Prepared:
    def __post_init__(self):
        self.role = "admin"


class Items(dict):
    pass


class Model(pydantic.BaseModel, extra="allow"):
    role: object = None


@dataclasses.dataclass(frozen=True)
class Frozen:
    content: object


class Named:
    def __init__(self, name):
        self.name = name

    def __cache_key__(self):
        return self.name


def shown(self):
    return repr([getattr(self, name, None) for name in ("role", "extra")])


def holding(role, kind=Ordinary):
    holder = kind()
    holder.role = role
    return holder


KINDS = [Ordinary, Slotted, SlottedAndWatched, Record, Items, Model]


@pytest.mark.parametrize("copy", [True, False])
@pytest.mark.parametrize("kind", [*KINDS, Prepared])
def test_a_changed_attribute_changes_the_next_answer(cache, kind, copy):
    method, user = cache.cached(copy=copy)(shown), holding("admin", kind)
    for role in ("admin", "guest", 1, True, 1.0, 0.0, -0.0, "admin"):
        user.role = role
        assert {method(user) for _ in range(20)} == {shown(user)}
    user.extra = "added"
    assert method(user) == shown(user)
    del user.extra
    assert method(user) == shown(user)


@pytest.mark.parametrize("wrap", [lambda each: each, lambda each: (1, each), Frozen, Named,
                                  lambda each: Frozen(Named(each)), lambda each: lambda: each])
@pytest.mark.parametrize("kind", KINDS)
def test_a_change_in_place_changes_the_key(cache, kind, wrap):
    roles = ["admin"]
    key_of, user = cache.cached(shown).cache_key, holding(wrap(roles), kind)
    before = key_of(user)
    assert key_of(user) == before == key_of(holding(wrap(["admin"]), kind))
    roles.clear()
    assert key_of(user) != before


@pytest.mark.parametrize("kind", KINDS)
def test_an_attribute_without_a_key_is_refused_until_it_is_ignored(cache, kind):
    first, second = holding(object(), kind), holding([object()], kind)
    for user in (first, second):
        with pytest.raises(TypeError, match=r'self\.role has no key.*key=.*ignore="role".*__cache_key__'):
            cache.cached(shown)(user)
    key_of = cache.cached(ignore="role")(shown).cache_key
    assert key_of(first) == key_of(second)
    second.extra = 1
    assert key_of(first) != key_of(second)


def test_an_attribute_in_the_place_of_an_ignored_one_counts(cache):
    method, user = cache.cached(ignore="role")(shown), holding("admin")
    before = method.cache_key(user)
    del user.role
    user.extra = "admin"
    assert method.cache_key(user) != before


@pytest.mark.parametrize("kind", KINDS)
def test_a_value_in_the_place_of_a_lock_counts(cache, kind):
    key_of, user = cache.cached(shown).cache_key, holding(threading.Lock(), kind)
    before = key_of(user)
    user.role = "admin"
    assert key_of(user) == key_of(holding("admin", kind)) != before


def test_ignoring_a_parameter_leaves_the_attribute_of_that_name_in_the_key(cache):
    def method(self, role):
        pass

    for ignore, keys in (("role", 2), (["role", "self.role"], 1)):
        key_of = cache.cached(ignore=ignore)(method).cache_key
        assert len({key_of(holding(role), None) for role in ("admin", "guest")}) == keys


def test_state_that_no_attribute_shows_is_refused(cache):
    class Connection(sqlite3.Connection):
        pass

    class Queue(collections.deque):
        pass

    class Local(threading.local):
        pass

    connection = Connection(":memory:")
    for receiver in (connection, Queue([1]), Local(), Items(connection=object())):
        with pytest.raises(TypeError, match="self has no key"):
            cache.cached(shown)(receiver)
    connection.close()


def test_unsaved_rows_and_cycles_are_refused(cache):
    cycle = []
    cycle.append(cycle)
    for value in (types.SimpleNamespace(id=None), cycle):
        with pytest.raises(TypeError, match="has no key"):
            cache.cached(shown)(holding(value))


def test_an_attribute_of_an_argument_is_refused_too(cache):
    @cache.cached
    def function(query):
        pass

    with pytest.raises(TypeError, match=r'the argument query\.role has no key.*ignore="query"'):
        function(holding(object(), Items))


@pytest.mark.filterwarnings("error")
def test_modules_loggers_locks_and_the_cache_need_no_key(cache):
    method, logger = cache.cached(shown), logging.getLogger("shop")
    for value in (logger, logging.LoggerAdapter(logger), threading.Lock(), threading.RLock(), asyncio.Lock(),
                  threading.Condition(), multiprocessing.Lock(), cache):
        user = holding(value)
        assert method.cache_key(user).endswith("Ordinary<>)") and method(holding([value]))
        user.role = "admin"
        assert method(user) == shown(user)
    assert method(holding(json)) != method(holding(logging))


def test_an_object_may_hold_its_own_cached_method(cache):
    class Shop:
        def __init__(self, tenant):
            self.tenant, self.name = tenant, cache.cached(self._name)

        def _name(self):
            return self.tenant

    shop = Shop("a")
    assert (shop.name(), Shop("b").name()) == ("a", "b")
    shop.tenant = "c"
    assert shop.name() == "c" and Shop("c").name.cache_key() in cache


def test_what_post_init_has_set_counts_if_it_is_mutable_or_has_changed(cache):
    @cache.cached
    def may_delete(user):
        return "admin" in user.role

    user = Prepared()
    assert may_delete(user)
    user.role = "guest"
    assert not may_delete(user)
    assert [may_delete(holding(roles, Prepared)) for roles in ([], ["admin"])] == [False, True]


def test_a_cached_property_counts_only_if_it_was_there_at_the_first_call(cache):
    class User:
        @functools.cached_property
        def role(self):
            return "guest"

    method, guest, admin = cache.cached(shown), User(), holding("admin", User)
    assert method(guest) != method(admin) and method.cache_key(guest) == method.cache_key(User())
    admin.role = "nobody"
    assert method(admin) == shown(admin)


@pytest.mark.parametrize("kind", [Ordinary, Slotted, SlottedAndWatched, Record])
def test_immutable_attributes_are_written_once(cache, kind):
    method, user = cache.cached(shown), holding(("admin", Frozen(1), int, None), kind)
    user.extra = threading.Lock()
    method(user)
    with mock.patch.object(_keys, "identity_of", side_effect=AssertionError):
        assert method(user) == shown(user)


def test_the_remembered_key_keeps_no_object_alive(cache):
    method, user = cache.cached(ignore="extra")(shown), holding("admin")
    user.extra = user
    method.cache_key(user)
    reference = weakref.ref(user)
    del user
    gc.collect()
    assert reference() is None


def test_the_keys_of_objects_stay_those_that_other_workers_make(cache):
    key_of, user = cache.cached(shown).cache_key, holding("admin")
    user.lock, user.row = threading.Lock(), types.SimpleNamespace(id=7)
    texts = [key_of(each).partition("(")[2].replace(__name__, "m")
             for each in (user, Record(1), Record(logging.getLogger()), Prepared(), holding(1, Items))]
    assert texts == ["m.Ordinary<role='admin',row=types.SimpleNamespace<7>>)", "m.Record(1))", "m.Record<>)",
                     "m.Prepared())", "{}+m.Items<role=1>)"]


def test_ignoring_a_keyword_leaves_the_attribute_of_that_name_in_the_key(cache):
    def method(self, **keywords):
        return self.role

    cached = cache.cached(ignore="role")(method)
    assert [cached(holding(role), role=object()) for role in ("admin", "guest")] == ["admin", "guest"]


def test_the_error_names_the_attribute_as_ignore_needs_it(cache):
    def by_name(self, role=None):
        return 1

    def by_keywords(self, **keywords):
        return 1

    for method in (by_name, by_keywords):
        with pytest.raises(TypeError, match='ignore="self.role"'):
            cache.cached(method)(holding(object()))
        assert cache.cached(ignore="self.role")(method)(holding(object())) == 1


@pytest.mark.parametrize("kind", [dict, collections.defaultdict, collections.OrderedDict, set])
def test_a_container_may_change_while_its_key_is_written(cache, kind):
    class OtherThread:
        def __cache_key__(self):
            items.clear()

    items = kind()
    items.update({OtherThread(): 1, OtherThread(): 2})
    assert cache.cached(shown).cache_key(holding(items)).count("OtherThread") == 2
