"""The examples in the manual of a release compile, run and print the same with today's build.

The pages come from the release's commit, and tests/docs/page.py says how their blocks are marked. The pages
in docs/internals/ are left out, because they describe tools for contributors.
"""
import functools
import importlib.machinery
import os
import re
import shutil
import subprocess
import sys
import types

from command_lines import for_each_release
from harness import case, expect
from library import WARNINGS
from release import CXX, PYTHON, RELEASES, TOP

sys.path.append(str(TOP / "tests/docs"))
docs = types.ModuleType("docs_run")
docs.__file__ = str(TOP / "tests/docs/run")
importlib.machinery.SourceFileLoader(docs.__name__, docs.__file__).exec_module(docs)

# A case's folder links to the repository's lib/. With this relative path, ccache can share the objects.
HEADERS = "-Ilib/include"
BUILD_COMMAND = re.compile(r"(?m)^(c\+\+|cc) (.*) -o (\w+) \$\(pkg-config --cflags --libs geolru\)")


def user_variables():
    return {name: value for name, value in os.environ.items() if not name.startswith("GEOLRU_")}


def in_two_steps(commands):
    """Splits each command that compiles and links, which ccache would not cache."""
    return BUILD_COMMAND.sub(rf"\1 \2 {' '.join(WARNINGS)} -pthread {HEADERS} -c -o \3.o\n"
                             r"\1 \3.o -o \3 $(pkg-config --libs geolru)", commands)


def without_simulations(blocks):
    """Leaves out the long simulations and their figures. sim_flags.txt has short runs with the same flags."""
    kept, is_simulation = [], False
    for block in blocks:
        is_output = is_simulation and block.directive == "prints"
        is_simulation = is_output or block.language == "sh" and "geolru-sim --round-trips" in block.text
        if not is_simulation:
            kept.append(block)
    return kept


def fragments_of(page):
    return [block for block in page.blocks if block.language == "cpp" and not block.directive]


def run_page(world, release, page):
    scratch, build = world.log_dir, world.build.resolve()
    docs.lay_out(scratch, TOP, build)
    variables = user_variables() | {"PKG_CONFIG_PATH": str(scratch / "pkgconfig"),
                                    "LD_LIBRARY_PATH": str(build / "lib")}
    for name, problem in docs.command_cases(page, scratch, variables):
        expect(not problem, f"{name}: {problem}")
    if fragments := fragments_of(page):
        shutil.copy(release.source / "tests/docs/context.hpp", scratch)
        (scratch / "fragments.cpp").write_text(docs.unit_of(page, fragments), "utf-8")
        done = subprocess.run([*CXX, "-std=c++20", "-fsyntax-only", HEADERS, "-c", "fragments.cpp"],
                              cwd=scratch, capture_output=True, text=True, check=False)
        expect(done.returncode == 0, done.stderr.strip()[:3000])


def add_pages(release):
    for path, text in release.manual().items():
        page = docs.Page(path, text)
        assert not page.problems, f"today's tests/docs cannot read {path} of {release.version}"
        page.blocks = without_simulations(page.blocks)
        commands = [block for block in page.blocks if block.language == "sh" and not block.directive]
        for block in commands:
            block.text = in_two_steps(block.text)
        if (commands or fragments_of(page)) and not path.startswith("docs/internals/"):
            claim = f"manual: the commands and programs in {path} of {release.version} work today"
            case(claim)(functools.partial(run_page, release=release, page=page))


for each in RELEASES:
    add_pages(each)


@for_each_release("manual: the Python blocks and docstrings of {} run with today's package")
def _(world, release):
    """The release's own test finds the examples in its checkout, and imports the package of any build."""
    variables = user_variables() | {"PYTHON": PYTHON, "PYTHONDONTWRITEBYTECODE": "1"}
    done = subprocess.run([release.source / "tests/python/run", world.build, "test_docs.py"], env=variables,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    expect(done.returncode == 0, done.stdout.strip()[-3000:])
    world.note(done.stdout.splitlines()[-1].partition(" ")[0] + " examples")
