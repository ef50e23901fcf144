import asyncio
import inspect

import pytest

from support import output_of, python


def test_a_function_is_cached_by_its_arguments(cache):
    @cache.cached(ttl=60, ignore="calls")
    def price(item, currency="EUR"):
        """Documentation."""
        calls.append(item)
        return None if item == 0 else f"{item!r} {currency}"

    calls = []
    assert price(1) == price(item=1) == price(1, "EUR") == "1 EUR"
    assert (price("1"), price(1, "USD"), price(0), price(0)) == ("'1' EUR", "1 USD", None, None)
    assert calls == [1, "1", 1, 0] and 0 < cache.ttl(price.cache_key(1)) <= 60
    price.invalidate(item=1)
    assert (price(1), price(1, "USD"), len(calls)) == ("1 EUR", "1 USD", 5)
    assert (price.__name__, price.__doc__) == ("price", "Documentation.")
    assert list(inspect.signature(price).parameters) == ["item", "currency"]


def test_every_kind_of_parameter_is_part_of_the_key(cache):
    def function(a, /, b: int = 2, *rest, c, d=4, **more) -> None:
        pass

    key = cache.cached(function).cache_key
    assert key(1, c=3).endswith("function(1,2,(),3,4,{})") and key(1, c=3) == key(1, d=4, b=2, c=3)
    assert key(1, 5, 6, c=3, a=7).endswith("function(1,5,(6),3,4,{'a':7})")
    assert cache.cached(key="{d}:{b:03}:{more[e]}")(function).cache_key(1, c=3, e=5) == "4:002:5"
    with pytest.raises(TypeError, match=r"function\(\) missing .* 'c'"):
        key(1)


def test_a_key_is_a_template_or_a_function(cache):
    @cache.cached(key="user:{user_id}")
    def user(connection, user_id):
        return user_id

    assert user(object(), 42) == cache["user:42"] == 42
    user.invalidate(None, 42)
    assert "user:42" not in cache
    assert cache.cached(key=lambda text: text.lower())(lambda text: text)("Ab") == cache["ab"] == "Ab"


def test_methods_are_cached_for_each_instance(cache):
    class Shop:
        def __init__(self, tenant):
            self.tenant, self.connection, self.calls = tenant, object(), 0

        @cache.cached(ignore=["connection", "calls"])
        def name(self, item):
            self.calls += 1
            return f"{self.tenant} {item}"

        @cache.cached(key="{self.tenant}:stock")
        async def stock(self):
            return self.tenant

        @cache.cached
        @classmethod
        def kind(cls, suffix):
            return cls.__name__ + suffix

        @cache.cached
        @staticmethod
        def double(number):
            return 2 * number

    class Outlet(Shop):
        pass

    a, again, b = Shop("a"), Shop("a"), Shop("b")
    assert [each.name(1) for each in (a, a, again, b)] == ["a 1", "a 1", "a 1", "b 1"]
    assert (a.calls, again.calls) == (1, 0)
    again.name.invalidate(1)
    assert (a.name(1), a.calls) == ("a 1", 2)
    Shop.name.invalidate(a, 1)
    assert a.name.cache_key(1) not in cache and b.name.cache_key(1) in cache
    assert inspect.iscoroutinefunction(a.stock) and asyncio.run(a.stock()) == cache["a:stock"] == "a"
    assert (Shop.kind("s"), Outlet("c").kind("s"), a.double(2)) == ("Shops", "Outlets", 4)
    assert list(inspect.signature(a.name).parameters) == ["item"]


def test_a_coroutine_is_cached(cache):
    @cache.cached(ttl=60, ignore="calls")
    async def user(user_id):
        calls.append(user_id)
        await asyncio.sleep(0)
        return {"id": user_id}

    async def main():
        return await asyncio.gather(user(1), user(1), user(2))

    calls = []
    assert inspect.iscoroutinefunction(user)
    assert asyncio.run(main()) == asyncio.run(main()) == [{"id": 1}, {"id": 1}, {"id": 2}] and calls == [1, 2]


def test_keys_are_the_same_in_every_process():
    command = python("""
        import dataclasses, datetime, enum, uuid, geolru
        Colour = enum.Enum("Colour", "red")
        Point = dataclasses.make_dataclass("Point", ["x"], namespace={"__module__": "__main__"})
        class Account:
            def __cache_key__(self): return 7
        @geolru.Cache().cached
        def f(*args, **kwargs): pass
        print(f.cache_key(set("abcdef"), dict.fromkeys(set("xyz")), Colour.red, Point(1), Account(),
                          datetime.date(2030, 1, 1), uuid.UUID(int=1), **dict.fromkeys(set("pqr"), 1)))
        print(f.cache_key("x" * 50_000))
    """)
    keys = {output_of(command, {"PYTHONHASHSEED": seed}) for seed in "12"}
    assert len(keys) == 1 and "__main__.f((set{'a','b'" in keys.pop()


def test_different_arguments_have_different_keys(cache):
    @cache.cached
    def f(*args):
        pass

    calls = [(), (1,), (True,), (1.0,), ("1",), (b"1",), ((1,),), ([1],), ({1},), ({},), (set(),), (1, 2),
             ("1,2",), ("1','2",), ("1", "2"), (None,), ("x" * 2000,), ("x" * 2001,), ("\ud800",)]
    assert len({f.cache_key(*args) for args in calls}) == len(calls)
    assert [f(*args) for args in calls] == [None] * len(calls)


def test_mistakes_are_explained(cache):
    def function(user):
        pass

    def generator():
        yield

    for mistake, error, text in [
            (lambda: cache.cached(function)(object()), TypeError, "__cache_key__"),
            (lambda: cache.cached(key="user:{id}")(function), ValueError, "which has: user"),
            (lambda: cache.cached(key="user:{user}")(function)(object()), TypeError, "name an attribute"),
            (lambda: cache.cached(key="user:%s")(function), ValueError, "in braces"),
            (lambda: cache.cached(key=b"user")(function), TypeError, "a template or a function"),
            (lambda: cache.cached(60), TypeError, "ttl=60"),
            (lambda: cache.cached(lambda: 1), TypeError, "key="),
            (lambda: cache.cached(generator), TypeError, "return a list")]:
        with pytest.raises(error, match=text):
            mistake()


def test_a_row_that_an_instance_holds_counts_by_its_id(cache):
    class Row:
        def __init__(self, id):
            self.id = id

    class Profile:
        def __init__(self, user):
            self.user = user

        @cache.cached
        def owner(self):
            return self.user.id

    assert [Profile(Row(id)).owner() for id in (1, 2)] == [1, 2]
    assert Profile(Row(1)).owner.cache_key() in cache


def test_a_template_gives_the_same_key_in_every_process(cache):
    key = cache.cached(key="k:{value}", tags=None)(lambda value: None).cache_key
    assert key({8, 0}) == key({0, 8}) != key({0})
    assert key(["error at 0x10"]) == "k:['error at 0x10']"
    for value in ([object()], lambda: 1, (each for each in "a")):
        with pytest.raises(TypeError, match="an address identifies no object"):
            key(value)
    with pytest.raises(TypeError, match="an address identifies no object"):
        cache.cached(key="{value!r}")(lambda value: None)(object())


@pytest.mark.parametrize("template", ["", "'\"{a}\\{é}\n", "{{{a}}}\\N{é}", "{a!r:>5}{é.real}", "#{a}=\0"])
def test_a_template_means_what_it_does_for_format(cache, template):
    cached = cache.cached(key=template, tags=[b"bytes", "{a}", template or "tag"])(lambda a, é: a)
    assert cached("x", 1) == cache[template.format(a="x", é=1)] == "x"
    cache.erase_tag("x")
    assert list(cache) == []


def test_an_object_with_an_asynchronous_call_is_awaited(cache):
    class Double:
        async def __call__(self, number):
            return 2 * number

    assert asyncio.run(cache.cached(key="double:{number}")(Double())(2)) == cache["double:2"] == 4
