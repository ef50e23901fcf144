"""Builds programs for tools/mutants/run, with some files changed. Meson supplies the sources and flags.

Changed files lie in a folder that comes first on the include path, so there is nothing to restore. An object is named
by a hash of its flags and of every file of ours that it includes, so nothing is compiled twice.
The compiler is clang, which can instantiate templates in a precompiled header.
"""
import concurrent.futures
import fcntl
import functools
import hashlib
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import threading

TOP = pathlib.Path(__file__).resolve().parents[2]
CLANG = subprocess.check_output([TOP / "tools/clang-command"], text=True).split()
WORK = TOP / "build-mutants"
SOURCE = WORK / "src"
BUILD = SOURCE / "build"
OBJECTS = WORK / "objects"
CHANGED = WORK / "changed"

# The tests spend their time in these sources. All others, and all that see a change, are compiled at -O0.
OPTIMIZED = ("crdt/", "gossip/", "demo/sim/", "tests/support/catch_main.cpp")

# The header that is precompiled for the sources of a target.
PRECOMPILED = {
    "libcrdt.a": "crdt/shard/shard.hpp",
    "libengine.a": "gossip/engine_state.hpp",
    "libtransport.a": "gossip/engine.hpp",
    "libgeolru_internal.a": "lib/cache_impl.hpp",
    "libsim.a": "demo/sim/world/world.hpp",
    "geolru-node": "demo/node/node.hpp",
    "libcases_crdt.a": "tests/crdt/support.hpp",
    "libcases_crdt_threads.a": "tests/support/catch.hpp",
    "libcases_gossip.a": "tests/gossip/helpers.hpp",
    "libcases_lib.a": "tests/support/catch.hpp",
    "libcases_sim.a": "tests/support/catch.hpp",
    "libcases_transport.a": "tests/gossip/transport_nodes.hpp",
    "libcases_wire.a": "tests/support/catch.hpp",
}


class BuildError(Exception):
    """Holds the output of the tool that failed."""


def tool(*command, cwd=BUILD):
    done = subprocess.run(command, cwd=cwd, capture_output=True, text=True)
    if done.returncode:
        raise BuildError(done.stdout + done.stderr)
    return done.stdout


def set_up():
    """UnownedEntries the tree, which may then be edited during a run, and makes the generated sources."""
    OBJECTS.mkdir(parents=True, exist_ok=True)
    fcntl.flock(os.open(WORK, os.O_RDONLY), fcntl.LOCK_EX)  # A second run waits until this process ends.
    for name in tool("git", "ls-files", "-zco", "--exclude-standard", cwd=TOP).split("\0"):
        source, target = TOP / name, SOURCE / name
        if source.is_file() and not (target.is_file() and target.read_bytes() == source.read_bytes()):
            target.parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(source, target)
    if not (BUILD / "build.ninja").is_file():
        tool("env", f"CXX={shlex.join(CLANG)}", "meson", "setup", BUILD, "-Dtests=enabled", "-Ddemo=enabled", "-Ddebug=false",
             "-Doptimization=0", "-Dunity=off", "-Ddefault_library=static", "-Dserver=auto", cwd=SOURCE)
    tool("ninja", "build.ninja")
    targets = json.loads(tool("meson", "introspect", "--targets"))
    tool("ninja", *(os.path.relpath(each["filename"][0], BUILD) for each in targets if each["type"] == "custom"))


@functools.cache
def recipe(program):
    """The (source, target, flags) of each object of a program, and the system libraries that it links."""
    commands = [shlex.split(line) for line in tool("ninja", "-t", "commands", program).splitlines()]
    units = [(os.path.relpath(BUILD / words[-1], SOURCE), pathlib.Path(words[-3]).parent.stem,
              [word for word in words[1:words.index("-MD")] if not word.startswith(("-W", "-O", "-fcolor"))])
             for words in commands if "-MD" in words]
    # The linker takes the first copy of an inline function, which should be an optimized one.
    units.sort(key=lambda unit: not unit[0].startswith(OPTIMIZED))
    return units, [word for word in commands[-1] if word.startswith(("/", "-l", "-L", "-pthread"))]


@functools.cache
def text_of(path):
    return (SOURCE / path).read_text("utf-8")


@functools.cache
def inputs_of(path):
    """A file and all files of ours that it includes, directly or not."""
    found = {path}
    for name in re.findall(r'^#include ["<](.+?)[">]', text_of(path), re.M):
        for folder in ("", "lib/include/", "build/gossip/wire/"):
            if (SOURCE / folder / name).is_file():
                found |= inputs_of(folder + name)
    return found


@functools.cache
def compiler_version():
    return tool(*CLANG, "--version")


class Tree:
    """The sources, with `texts` (by path) in place of some files. Its programs lie in the folder `name`."""

    def __init__(self, name, texts):
        self.folder = WORK / name
        self.texts = texts
        self.linked = {}
        self.precompiling = threading.Lock()
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir()

    def affects(self, path):
        return not inputs_of(path).isdisjoint(self.texts)

    def program(self, name, test_file=None):
        """Builds a program and returns its path. Test files that see a change are left out, but for `test_file`."""
        units, libraries = recipe(name)
        if test_file:
            units = [unit for unit in units
                     if unit[0] == test_file or not (unit[0].endswith("_test.cpp") and self.affects(unit[0]))]
        output = self.folder / name
        if self.linked.get(name) != units:
            self.write_changed()
            with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
                objects = list(pool.map(lambda unit: self.object(*unit), units))
            output.parent.mkdir(exist_ok=True)
            shutil.copy(BUILD / "tests/source_folder.txt", output.parent)  # For tests/support/paths.hpp.
            tool(*CLANG, *(["-fuse-ld=lld"] if shutil.which("ld.lld") else []), "-s", "-o", output, *objects, *libraries)
            self.linked[name] = units
        return output

    def write_changed(self):
        shutil.rmtree(CHANGED, ignore_errors=True)
        for path, text in self.texts.items():
            (CHANGED / path).parent.mkdir(parents=True, exist_ok=True)
            (CHANGED / path).write_text(text, "utf-8")

    def object(self, source, target, flags):
        is_affected = self.affects(source)
        flags = [*flags, "-O1" if source.startswith(OPTIMIZED) and not is_affected else "-O0"]
        output = OBJECTS / f"{self.hash(source, flags)}.o"
        if output.is_file():
            return output
        header = PRECOMPILED.get(target)
        # An object that is kept as unchanged must not see a change by way of the precompiled header.
        if header and (is_affected or not self.affects(header)):
            try:
                return self.compile(source, [*flags, "-include-pch", self.precompiled(header, flags)], output)
            except BuildError:
                pass  # A name in the header may clash with one of the source's own.
        return self.compile(source, flags, output)

    def precompiled(self, header, flags):
        # These are large, so a changed one goes with its tree.
        output = (self.folder if self.affects(header) else OBJECTS) / f"{self.hash(header, flags)}.pch"
        with self.precompiling:
            if not output.is_file():
                wrapper = output.with_suffix(".hpp")
                wrapper.write_text('#include "tests/support/catch.hpp"\n' * header.startswith("tests/") + f'#include "{header}"\n')
                self.compile(wrapper, [*flags, "-fpch-instantiate-templates", "-Xclang", "-fno-pch-timestamp"], output)
        return output

    def compile(self, path, flags, output):
        file = (CHANGED if path in self.texts else SOURCE) / path
        tool(*CLANG, f"-I{CHANGED}", *flags, "-w", "-c", file, "-o", output)
        return output

    def hash(self, path, flags):
        texts = [self.texts.get(each, text_of(each)) for each in sorted(inputs_of(path))]
        return hashlib.sha1("\0".join([compiler_version(), path, *flags, *texts]).encode()).hexdigest()
