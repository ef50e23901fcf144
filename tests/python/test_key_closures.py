"""What a function has captured is part of its key, and so are functions among its inputs."""
import asyncio
import functools
import json
import logging
import threading
import typing

import pytest

import geolru
from support import output_of, python

shared = geolru.Cache()


def returning(value):
    def answer():
        return repr(value)
    return answer


def scaled(factor):
    def decorate(function):
        @functools.wraps(function)
        def wrapper(number):
            return factor * function(number)
        return wrapper
    return decorate


class Scaled:
    def __init__(self, factor, function):
        functools.update_wrapper(self, function)
        self.factor = factor

    def __call__(self, number):
        return self.factor * self.__wrapped__(number)


def same(number):
    return number


def times(factor, number):
    return factor * number


def apply(function):
    return function(1)


class Shop:
    def __init__(self, factor):
        self.factor = factor

    def price(self, number):
        return self.factor * number

    @shared.cached
    def cached_price(self, number):
        return self.factor * number

    @shared.cached
    @scaled(2)
    def doubled(self):
        pass


@shared.cached
@scaled(2)
def doubled(number):
    return number


def by_closure(factor):
    def multiply(number):
        return factor * number
    return multiply


def by_default(factor):
    return functools.wraps(same)(lambda number, factor=factor: factor * number)


def without_wraps(factor):
    function = by_closure(factor)

    def wrapper(number):
        return function(number)
    return wrapper


def by_decorator_line(factor):
    @scaled(factor)
    def local(number):
        return number
    return local


FACTORIES = [
    by_closure, by_default, without_wraps, by_decorator_line, lambda factor: scaled(factor)(same),
    lambda factor: Scaled(factor, same), lambda factor: {1: factor}.get,
    lambda factor: functools.wraps(same)(functools.partial(times, factor)),
    lambda factor: Shop(factor).cached_price]


@pytest.mark.parametrize("copy", [True, False])
@pytest.mark.parametrize("make", FACTORIES)
def test_the_functions_of_a_factory_share_results_only_if_they_captured_the_same(cache, make, copy):
    two, three, again = (cache.cached(copy=copy)(make(factor)) for factor in (2, 3, 2))
    assert (two(1), three(1)) == (2, 3) and again.cache_key(1) in cache
    with geolru.Cache() as other:
        assert other.cached(make(3)).cache_key(1) == three.cache_key(1)
    again.invalidate(1)
    assert two.cache_key(1) not in cache and three.cache_key(1) in cache


@pytest.mark.parametrize("make", [*FACTORIES[:-1], lambda factor: lambda number, factor=factor: factor])
def test_a_function_among_the_inputs_is_known_by_what_it_has_captured(cache, make):
    cached = cache.cached(apply)
    assert (cached(make(2)), cached(make(3))) == (2, 3) and cached.cache_key(make(2)) in cache


def test_functions_of_one_name_among_the_inputs_differ_by_their_code(cache):
    cached = cache.cached(apply)
    functions = [lambda number: 2, lambda number: 3, same, functools.wraps(same)(lambda number: -number)]
    assert list(map(cached, functions)) == [2, 3, 1, -1]


@pytest.mark.parametrize("copy", [True, False])
def test_a_captured_variable_is_read_at_each_call(cache, copy):
    @cache.cached(copy=copy)
    def answer():
        return repr(role)

    @cache.cached(copy=copy)
    async def awaited():
        return repr(role)

    for role in ("admin", "guest", 1, True, ["admin"]):
        assert answer() == answer() == asyncio.run(awaited()) == repr(role)
    role.clear()
    assert answer() == asyncio.run(awaited()) == "[]"


@pytest.mark.parametrize("value", [object(), [object()], returning(object()), Shop(2).price])
def test_a_captured_variable_without_a_key_is_refused_until_it_is_ignored(cache, value):
    with pytest.raises(TypeError, match=r'variable value has no.*key=.*ignore="value".*__cache_key__'):
        cache.cached(returning(value))()
    assert cache.cached(ignore="value")(returning(value)).cache_key().endswith("answer()")
    assert cache.cached(key="own")(returning(value))() == repr(value)
    with pytest.raises(ValueError, match="it has: value"):
        cache.cached(ignore="valeu")(returning(value))


def test_a_captured_class_counts_by_its_name(cache):
    kinds = [int, str, list[int], list[str], int | None, typing.Literal["a"], typing.Literal["b"]]
    assert [cache.cached(returning(kind))() for kind in kinds] == list(map(repr, kinds))


def test_a_method_may_capture_a_variable_of_its_own_name(cache):
    def make(price):
        class Till:
            @cache.cached
            def price(self):
                return price
        return Till()

    assert (make(1).price(), make(2).price()) == (1, 2)


def test_a_captured_self_counts_by_its_class_and_attributes(cache):
    class Site:
        def title(self):
            @cache.cached
            def load():
                return f"{type(self).__name__} {vars(self)}"
            return load()

    class Outlet(Site):
        pass

    site = Site()
    assert (site.title(), Outlet().title()) == ("Site {}", "Outlet {}")
    site.open = True
    assert site.title() == "Site {'open': True}"


def test_functions_that_call_each_other_have_keys(cache):
    def make(zero):
        @cache.cached
        def is_even(number):
            return is_odd(number - 1) if number else zero

        @cache.cached
        def is_odd(number):
            return is_even(number - 1) if number else False
        return is_even

    assert (make("yes")(4), make("ja")(4)) == ("yes", "ja")


def test_what_needs_no_key_leaves_the_key_as_other_workers_make_it(cache):
    for value in (json, logging.getLogger(), threading.Lock(), cache):
        assert cache.cached(returning(value)).cache_key() == f"{__name__}.returning.<locals>.answer()"

    @cache.cached
    def factorial(number):
        return number * factorial(number - 1) if number else 1

    assert factorial(3) == 6 and factorial.cache_key(3).endswith("factorial(3)")
    assert doubled.cache_key(1) == f"{__name__}.doubled(1)"
    assert Shop(1).doubled.cache_key() == f"{__name__}.Shop.doubled({__name__}.Shop<factor=1>)"


def test_a_second_function_with_the_same_keys_is_refused(cache):
    negated = functools.wraps(same)(lambda number: -number)
    assert cache.cached(same)(1) == cache.cached(same)(1) == 1
    with pytest.raises(TypeError, match="another function of that name.*version="):
        cache.cached(negated)(1)
    assert cache.cached(version=2)(negated)(1) == -1


def test_a_definition_that_runs_again_with_other_decorators_is_refused(cache):
    source = "for by in (2, 3):\n @cached\n @scaled(by)\n def price(n): return n\n assert price(1) == 2"
    with pytest.raises(TypeError, match="another function of that name"):
        exec(source, {"cached": cache.cached, "scaled": scaled, "__name__": "shop"})


def test_a_reloaded_definition_keeps_its_keys(cache):
    module = {"cached": cache.cached, "scaled": scaled, "__name__": "shop"}
    for _ in range(2):
        exec("@cached\n@scaled(2)\ndef price(n): return n", module)
        assert module["price"].cache_key(1) == "shop.price(1)"


def test_a_refresh_uses_the_variables_that_its_key_has(clock):
    cache, tenant = geolru.Cache(clock=clock, refresh_after=10), "a"

    @cache.cached(ignore="clock", type=tuple)
    def page():
        return tenant, threading.get_ident(), clock.elapsed()

    first = page()
    clock.advance(11)
    page()
    assert page() == ("a", threading.get_ident(), first[2] + 11)


def test_the_keys_of_closures_are_the_same_in_every_process():
    command = python("""
        import geolru
        def make(names, check):
            def f(): return names, check
            return f
        f = make(set("abc"), lambda x: [y for y in x if y in {"a", "b"}])
        print(geolru.Cache().cached(f).cache_key())
    """)
    [key] = {output_of(command, {"PYTHONHASHSEED": seed}) for seed in "123"}
    assert "names=set{'a','b','c'}" in key


def test_the_attributes_of_a_wrapping_object_are_read_at_each_call(cache):
    wrapper = Scaled(2, same)
    cached = cache.cached(wrapper)
    assert cached(1) == 2
    wrapper.factor = 3
    assert cached(1) == 3


class Private:
    def __init__(self, cache, factor):
        self.factor, self.price = factor, cache.cached(ignore="price")(scaled(1)(self.__price))

    def __price(self, number):
        return self.factor * number


def test_a_wrapped_private_method_is_known_by_its_object(cache):
    with geolru.Cache() as other:
        assert Private(cache, 2).price.cache_key(1) != Private(other, 3).price.cache_key(1)
    assert Private(cache, 3).price(1) == 3


def test_a_definition_after_its_overloads_keeps_its_keys(cache):
    module = {"cached": cache.cached, "scaled": scaled, "overload": typing.overload, "__name__": "shop"}
    exec("@overload\ndef price(n: int): ...\n@cached\n@scaled(2)\ndef price(n): return n", module)
    assert module["price"].cache_key(1) == "shop.price(1)"


def test_a_reloaded_property_keeps_its_keys(cache):
    module = {"cached": cache.cached, "scaled": scaled, "__name__": "shop"}
    for _ in range(2):
        exec("class Till:\n @property\n @cached\n @scaled(2)\n def sum(self): pass", module)
        assert module["Till"].sum.fget.cache_key(module["Till"]()) == "shop.Till.sum(shop.Till<>)"
