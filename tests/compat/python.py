"""Programs for the Python package of version 0.2 still run, make the same keys, and find their values."""
import inspect
import json
import os
import shutil
import subprocess

from harness import case, expect
from release import V0_2

# Debian's packages belong to Debian's Python, which need not be the first on the PATH.
PYTHON = os.environ.get("PYTHON") or shutil.which("python3", path=f"/usr/bin:{os.environ['PATH']}")


def run_python(build, code, *arguments):
    """Runs `code` with the package of a build, and returns its output."""
    variables = {name: value for name, value in os.environ.items() if not name.startswith("GEOLRU_")}
    variables |= {"PYTHONPATH": f"{build.resolve()}/bindings/python:{V0_2.kept}",
                  "PYTHONDONTWRITEBYTECODE": "1"}
    done = subprocess.run([PYTHON, "-P", "-c", code, *arguments], env=variables, capture_output=True,
                          text=True, timeout=300, check=False)
    expect(done.returncode == 0, f"with the package of {build}: {done.stderr.strip()[-3000:]}")
    return done.stdout


@case("python: 0.2/calls.py runs with today's package, and `cached` makes the same keys")
def _(world):
    released, today = (json.loads(run_python(build, "import calls; calls.main()"))
                       for build in (V0_2.build, world.build))
    changed = [f"{old} is now {new}" for old, new in zip(released, today, strict=True) if old != new]
    expect(released and not changed, "; ".join(changed))


@case("python: today's package reads the values that 0.2 stored, with each codec and through Django")
def _(world):
    run_python(V0_2.build, "import stored; stored.main()", world.log_dir, "write")
    run_python(world.build, "import stored; stored.main()", world.log_dir, "read")


def print_interface():
    """Prints each public name, with each way to pass its parameters. It runs in another interpreter."""
    import importlib
    import inspect

    def describe(name, thing):
        print(name)
        parameters = inspect.signature(thing).parameters.values() if inspect.isfunction(thing) else ()
        for position, each in enumerate(parameters):
            if each.kind in (each.POSITIONAL_ONLY, each.POSITIONAL_OR_KEYWORD):
                print(f"{name}(argument {position})")
            if each.kind == each.POSITIONAL_OR_KEYWORD:
                print(f"{name}(argument {position} is {each.name})")
            if each.kind in (each.KEYWORD_ONLY, each.POSITIONAL_OR_KEYWORD):
                print(f"{name}({each.name}={'' if each.default is each.empty else '...'})")
                print(f"{name}({each.name}=)")

    for module, names in (("geolru", None), ("geolru.django", ["GeolruCache"]),
                          ("geolru.flask", ["GeolruCache"]), ("lru_cache.lru_cache", ["LRUCache"]),
                          ("lru_cache.lru_cache_distributed", ["LRUCacheDistributed"])):
        imported = importlib.import_module(module)
        for name in names or imported.__all__:
            thing = getattr(imported, name)
            describe(f"{module}.{name}", thing)
            for member in dir(thing) if inspect.isclass(thing) else ():
                if not member.startswith("_") or member == "__init__":
                    describe(f"{module}.{name}.{member}", getattr(thing, member, None))


@case("python: every public name and parameter of 0.2 is still there")
def _(world):
    code = f"{inspect.getsource(print_interface)}\nprint_interface()"
    released, today = (set(run_python(build, code).splitlines()) for build in (V0_2.build, world.build))
    expect("geolru.Cache.set(ttl=...)" in released, "the release's parameters were not found")
    expect(released <= today, f"it lacks {sorted(released - today)}")
