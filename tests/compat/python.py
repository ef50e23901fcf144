"""Programs for the Python package of a release still run, make the same keys, and find their values."""
import inspect
import json
import os
import shutil
import subprocess

from command_lines import for_each_release
from harness import expect
from release import PYTHON

# For each release, the public names of each module. None stands for its `__all__`.
MODULES = {
    "0.9": {"geolru": None, "geolru.asgi": ["lifespan"], "geolru.django": ["GeolruCache"],
            "geolru.django_sessions": ["SessionStore"], "geolru.dogpile": ["GeolruBackend"],
            "geolru.flask": ["GeolruCache"],
            "geolru.gunicorn": ["pre_fork", "post_worker_init", "worker_exit"],
            "lru_cache.lru_cache": ["LRUCache"],
            "lru_cache.lru_cache_distributed": ["LRUCacheDistributed"]},
}


def variables_for(release, build):
    """Returns the variables with which Python imports the package of a build and a release's kept modules."""
    return {"PYTHONPATH": f"{build.resolve()}/bindings/python:{release.kept}", "PYTHONDONTWRITEBYTECODE": "1"}


def run_python(release, build, code, *arguments):
    """Runs `code` with the package of a build and the kept modules of a release, and returns its output."""
    variables = {name: value for name, value in os.environ.items() if not name.startswith("GEOLRU_")}
    variables |= variables_for(release, build)
    done = subprocess.run([PYTHON, "-P", "-c", code, *arguments], env=variables, capture_output=True,
                          text=True, timeout=300, check=False)
    expect(done.returncode == 0, f"with the package of {build}: {done.stderr.strip()[-3000:]}")
    return done.stdout


@for_each_release("python: {}/calls.py runs with today's package, and `cached` makes the same keys")
def _(world, release):
    released, today = (json.loads(run_python(release, build, "import calls; calls.main()"))
                       for build in (release.build, world.build))
    changed = [f"{old} is now {new}" for old, new in zip(released, today, strict=True) if old != new]
    expect(released and not changed, "; ".join(changed))


def ignore_captured_variables():
    """Takes the changelog's step for the closures of stored.py, for which 0.9 gives a warning.

    They capture whether the program writes or reads, which their keys must not contain.
    """
    import geolru
    cached = geolru.Cache.cached

    def with_step(cache, ignore=(), **options):
        def decorate(function):
            return cached(cache, ignore=[*ignore, *function.__code__.co_freevars], **options)(function)
        return decorate

    geolru.Cache.cached = with_step


def pass_values(world, release, writer, reader):
    step = f"{inspect.getsource(ignore_captured_variables)}\nignore_captured_variables()\n"
    for build, action in ((writer, "write"), (reader, "read")):
        code = (step if build == world.build else "") + "import stored; stored.main()"
        run_python(release, build, code, world.log_dir, action)


@for_each_release("python: today's package reads the values that {}/stored.py has stored")
def _(world, release):
    pass_values(world, release, release.build, world.build)


@for_each_release("python: a released package reads the values that {}/stored.py stores with today's")
def _(world, release):
    """The released modules run on today's extension, since their own cannot read today's snapshots."""
    mixed = world.log_dir / "mixed"
    shutil.copytree(release.build / "bindings/python", mixed / "bindings/python",
                    ignore=shutil.ignore_patterns("*.so", "*.p"))
    extension = "bindings/python/geolru/_core.abi3.so"
    (mixed / extension).symlink_to(world.build.resolve() / extension)
    pass_values(world, release, world.build, mixed)


def print_interface(modules):
    """Prints each public name, with each way to pass its parameters. It runs in another interpreter."""
    import importlib
    import inspect

    import django.conf
    django.conf.settings.configure()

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

    for module, names in modules.items():
        imported = importlib.import_module(module)
        for name in names or imported.__all__:
            thing = getattr(imported, name)
            describe(f"{module}.{name}", thing)
            for member in dir(thing) if inspect.isclass(thing) else ():
                if not member.startswith("_") or member == "__init__":
                    describe(f"{module}.{name}.{member}", getattr(thing, member, None))


@for_each_release("python: every public name and parameter of {} is still there")
def _(world, release):
    code = f"{inspect.getsource(print_interface)}\nprint_interface({MODULES[release.version]})"
    released, today = (set(run_python(release, build, code).splitlines())
                       for build in (release.build, world.build))
    expect("geolru.Cache.set(ttl=...)" in released, "the release's parameters were not found")
    expect(released <= today, f"it lacks {sorted(released - today)}")
