"""The tests of a Django site leave its live cache alone."""
import importlib.util
import os
import pathlib
import secrets
import sys
from collections.abc import Callable

import pytest

import geolru
from rig import PATIENCE, run
from test_frameworks import address_of
from test_sites import Start, port, stack, start  # noqa: F401

PROJECT = {
    "manage.py": """
from django.core.management import execute_from_command_line
if __name__ == "__main__":
    execute_from_command_line()
""",
    "own_runner.py": """
import sys, django
from django.core.cache import cache
from django.test.runner import DiscoverRunner
django.setup()
cache.get("price")
sys.exit(DiscoverRunner().run_tests([]))
""",
    "shop/__init__.py": "",
    "shop/models.py": """
import os
from django.core.cache import cache
if os.environ["WRITES_AT_IMPORT"]:
    cache.set("price", "of the import")
""",
    "shop/test_prices.py": """
from django.core.cache import cache
from django.test import SimpleTestCase
class Prices(SimpleTestCase):
    def test_price(self):
        cache.clear()
        cache.set("price", "of a test")
        assert cache.get("price") == "of a test"
class MorePrices(Prices):
    pass
"""}

runners = pytest.mark.parametrize("runner", [
    "manage.py test", "manage.py test --parallel=2", "-m django test", "own_runner.py",
    pytest.param("-m pytest shop", marks=pytest.mark.skipif(not importlib.util.find_spec("pytest_django"),
                                                            reason="pytest-django is missing"))])


def run_tests(folder: pathlib.Path, runner: str, key: str, params: dict[str, object],
              **variables: str) -> None:
    caches = {"default": {"BACKEND": "geolru.django.GeolruCache", **params}}
    settings = f"SECRET_KEY = {key!r}\nINSTALLED_APPS = ['shop']\nCACHES = {caches!r}\n"
    (folder / "shop").mkdir()
    for name, text in {**PROJECT, "settings.py": settings}.items():
        (folder / name).write_text(text)
    # A program of one's own is known as a test run only once it has started Django's runner.
    variables |= {"DJANGO_SETTINGS_MODULE": "settings", "WRITES_AT_IMPORT": "yes" * ("own" not in runner),
                  "PYTHONPATH": f"{folder}:{os.environ['PYTHONPATH']}"}
    status, output, errors = run([sys.executable, *runner.split()], variables, cwd=folder, forks=True)
    assert status == 0 and ("Ran 2 tests" in errors or "2 passed" in output), output + errors


@runners
def test_tests_ignore_the_variables(node: Callable[..., geolru.Cache], tmp_path: pathlib.Path,
                                    runner: str) -> None:
    live = node(codec="pickle", serve_followers=True)
    live.set(":1:price", 3)
    run_tests(tmp_path, runner, "key", {"OPTIONS": {"from_env": True}},
              GEOLRU_URL=f"geolru://{address_of(live)}")
    assert live.get(":1:price") == 3


@runners
@pytest.mark.parametrize("has_listen", [False, True])
def test_tests_do_not_join_the_workers_of_their_site(start: Start, port: int, runner: str,  # noqa: F811
                                                     tmp_path: pathlib.Path, has_listen: bool) -> None:
    key, options = secrets.token_hex(), {"listen": f"127.0.0.1:{port}"} if has_listen else {}
    worker = start("django", workers=2, key=key, options=options)
    worker.ask("cache.set('price', 3)")
    run_tests(tmp_path, runner, key, {"OPTIONS": options})
    assert worker.role() == "member" and worker.ask("cache.get('price')") == 3


def test_tests_take_no_secret_from_the_variables(start: Start, port: int,  # noqa: F811
                                                 tmp_path: pathlib.Path) -> None:
    options, variables = {"listen": f"0.0.0.0:{port}"}, {"GEOLRU_SECRET": secrets.token_hex()}
    worker = start("django", workers=2, options=options, variables=variables)
    worker.ask("cache.set('price', 3)")
    run_tests(tmp_path, "manage.py test", "key", {"OPTIONS": options}, **variables)
    assert worker.ask("cache.get('price')") == 3


def test_tests_join_the_cluster_that_their_settings_name(node: Callable[..., geolru.Cache],
                                                         tmp_path: pathlib.Path) -> None:
    member = node(codec="pickle", serve_followers=True)
    run_tests(tmp_path, "manage.py test", "key", {"LOCATION": f"geolru://{address_of(member)}"},
              GEOLRU_CLUSTER="production")
    assert member.fetch(":1:price", timeout=PATIENCE) == "of a test"


def test_tests_of_a_follower_are_local_if_only_variables_name_its_members(
        node: Callable[..., geolru.Cache], tmp_path: pathlib.Path) -> None:
    live = node(codec="pickle", serve_followers=True)
    live.set(":1:price", 3)
    run_tests(tmp_path, "manage.py test", "key", {"OPTIONS": {"follow": True}}, GEOLRU_SEEDS=address_of(live))
    assert live.get(":1:price") == 3
