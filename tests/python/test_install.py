"""Installs the package as users do, and uses it outside the checkout. `run --install` enables this file.

Each way compiles the library, without optimisation.
"""
import os
import subprocess
import sys
import zipfile

import pytest

from support import TOP

USE = """
import importlib.metadata, importlib.resources, geolru
from lru_cache.lru_cache import LRUCache
assert "site-packages" in geolru.__file__ and (importlib.resources.files(geolru) / "py.typed").is_file()
[back_end] = importlib.metadata.entry_points(group="dogpile.cache", name="geolru")
assert back_end.value == "geolru.dogpile:GeolruBackend"
with geolru.Cache(listen="127.0.0.1:0") as cache:
    print(cache.get_or_load("key", str.upper), LRUCache(load_callback=len).get("key"))
"""
OFFLINE = ["--no-build-isolation", "--no-index", "--no-cache-dir"]
QUICK = ["--config-settings=setup-args=-Doptimization=0"]


@pytest.mark.parametrize("way", ["folder", "git", "wheel"])
def test_pip_installs_the_package(way, tmp_path):
    def run(*command, cwd=tmp_path):
        env = {name: value for name, value in os.environ.items() if name != "PYTHONPATH"}
        return subprocess.run(command, cwd=cwd, env=env, check=True, stdout=subprocess.PIPE, text=True).stdout

    source, python = tmp_path / "source", tmp_path / "venv/bin/python"
    run("git", "-c", "safe.directory=*", "clone", "-q", TOP, source)
    run(sys.executable, "-m", "venv", "--system-site-packages", "--without-pip", "venv")
    pip = [python, "-m", "pip"]
    if way == "folder":
        run(*pip, "install", *OFFLINE, *QUICK, ".", cwd=source)
    elif way == "git":
        run(*pip, "install", *OFFLINE, *QUICK, f"git+file://{source}")
    else:
        run(*pip, "wheel", *OFFLINE, *QUICK, "--no-deps", "--wheel-dir=.", source)
        [wheel] = tmp_path.glob("geolru-*.whl")
        names = zipfile.ZipFile(wheel).namelist()
        assert {name.split("/")[0].split("-")[0] for name in names} == {"geolru", "lru_cache"}
        assert "geolru/_core.abi3.so" in names and not any(".data/" in name for name in names)
        run(*pip, "install", "--no-index", wheel)
    source.rename(tmp_path / "moved")
    assert run(python, "-c", USE) == "KEY 3\n"
