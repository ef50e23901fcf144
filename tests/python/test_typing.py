"""What mypy makes of the package. Each line that ends with `# error` must be reported, and no other."""
import importlib.metadata
import re
import subprocess
import sys

import geolru
from support import BUILD, TOP

PROGRAM = """
import geolru

cache = geolru.Cache(ttl=60, listen=7400, seeds=["a:1"], capacity_bytes="1MiB")
geolru.Cache(capacity_byte=1)  # error
geolru.Cache.from_env(regoin="eu")  # error
geolru.Cache.from_env(region="eu").close()

with geolru.TestCluster(["eu", "us"], ttl=600) as cluster:
    cluster["eu"].erase("key")
    cluster["eu"].nothing  # error
    cluster.cut(["eu"])  # error

@cache.cached(ignore=["session"])
def order(session: object, number: int) -> str: return ""

@cache.cached(tll=1)  # error
def misspelt() -> None: pass

class Shop:
    @cache.cached
    def method(self, number: int) -> str: return ""

    @cache.cached(ttl=1)
    async def coroutine(self) -> str: return ""

    @cache.cached
    @classmethod
    def of_class(cls, number: int) -> str: return ""

    @classmethod
    @cache.cached(ttl=1)
    def of_class_below(cls, number: int) -> str: return ""

    @cache.cached(ttl=1)
    @staticmethod
    def static(number: int) -> str: return ""

    @staticmethod
    @cache.cached
    def static_below(number: int) -> str: return ""

def load(key: str) -> int: return 1
def choose(key: str) -> geolru.Loaded: return geolru.Loaded(1)
async def aload(key: str) -> int: return 1

async def main(shop: Shop) -> None:
    (order(None, 1) + order.refresh(None, 1) + shop.method(1) + Shop.method(shop, 1)).upper()
    (Shop.of_class(1) + shop.of_class(1) + Shop.of_class_below(1) + await shop.coroutine()).upper()
    (Shop.static(1) + shop.static(1) + Shop.static_below(1) + shop.static_below(1)).upper()
    order.invalidate(number=1), shop.method.set("", 1), Shop.of_class.invalidate_all()
    order(None, "1")  # error
    shop.method("1")  # error if recent
    Shop.of_class("1")  # error if recent
    shop.method(1).nothing  # error
    cache.get_or_load("key", load).bit_length(), cache.get_or_load("key", choose).anything
    cache.get_or_load("key", lambda key: key.upper()).lower()
    cache.get_or_load("key", load).upper()  # error
    (await cache.aget_or_load("key", aload)).upper()  # error
"""


def test_mypy_accepts_correct_programs_and_finds_mistakes(tmp_path):
    options = ", ".join(f"{name}=None" for name in geolru._options.option_names())
    program = f"{PROGRAM}geolru.Cache({options})\n"
    (tmp_path / "program.py").write_text(program)
    report = subprocess.run(
        [sys.executable, "-m", "mypy", "--follow-imports=silent", f"--cache-dir={BUILD}/mypy", "program.py"],
        cwd=tmp_path, env={"MYPYPATH": str(TOP / "bindings/python")}, capture_output=True, text=True)
    reported = {int(line) for line in re.findall(r"program.py:(\d+): error", report.stdout)}
    # The mypy of Debian 12 cannot tell a method from a function, and so does not check a method's arguments.
    marks = ("# error",) if importlib.metadata.version("mypy").startswith("1.0.") else ("# error", "recent")
    expected = {number for number, line in enumerate(program.splitlines(), 1) if line.endswith(marks)}
    assert reported == expected, report.stdout + report.stderr
