"""Checks out and builds the releases that today's code must stay compatible with, from the git history."""
import contextlib
import dataclasses
import fcntl
import functools
import hashlib
import os
import pathlib
import shutil
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
TOP = HERE.parents[1]
GIT = ["git", "-C", TOP, "-c", "safe.directory=*"]
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "geolru/releases"
CXX, CC = os.environ.get("CXX", "c++").split(), os.environ.get("CC", "cc").split()
# Debian's packages belong to Debian's Python, which need not be the first on the PATH.
PYTHON = os.environ.get("PYTHON") or shutil.which("python3", path=f"/usr/bin:{os.environ['PATH']}")
LINKER = ["-Dcpp_link_args=-fuse-ld=lld"] if shutil.which("ld.lld") else []
# Compilers fill gigabytes with small objects, and run faster on a heap of huge pages.
BUILD_VARIABLES = {"GLIBC_TUNABLES": "glibc.malloc.hugetlb=1:glibc.malloc.top_pad=33554432"}
# Without this header, g++ 16 compiles neither the releases before 0.5 nor geolru/capnp.hpp before 0.9.
KJ_COMPAT = TOP / "lib/include/geolru/kj_compat.hpp"


@functools.cache
def tool_versions():
    return [subprocess.check_output([*tool, "--version"], text=True).splitlines()[0]
            for tool in (CXX, [PYTHON])]


@dataclasses.dataclass(frozen=True)
class Release:
    version: str  # Also the name of the folder with the programs and command lines that describe the release.
    commit: str
    features: tuple[str, ...]
    targets: tuple[str, ...]
    is_complete: bool = False  # Whether the kept text files repeat all that the earlier releases have.
    has_kj_compat: bool = False  # Whether the release has its own KJ_COMPAT, which clashes with a copy.

    @property
    def options(self):
        include = "" if self.has_kj_compat else f" -include {KJ_COMPAT.name}"
        return ["-Doptimization=0", "-Ddebug=false", "-Dunity=on", "-Dunity_size=100",
                f"-Dcpp_args=-w --param=ggc-min-heapsize=1048576{include}", *LINKER,
                "-Ddefault_library=shared", *(f"-D{feature}=enabled" for feature in self.features)]

    @property
    def folder(self):
        """The name covers the inputs of the build, so all clones of one user can share the folder."""
        digest = hashlib.sha256("\n".join([*self.options, *tool_versions()]).encode()).hexdigest()
        return CACHE / f"{self.commit[:12]}-{digest[:12]}"

    @property
    def source(self):
        return self.folder / "source"

    @property
    def build(self):
        return self.folder / "build"

    @property
    def is_built(self):
        """Whether this run builds the release. The source of every release is always there."""
        return self in built

    @property
    def reference(self):
        """The build that shows how the release behaves: its own, or else that of the latest release.

        The latest release can stand in because it has passed these checks against all earlier releases.
        """
        return self.build if self.is_built else RELEASES[-1].build

    @property
    def kept(self):
        return HERE / self.version

    def lines_of(self, name):
        """Returns the lines of a kept text file, without its comments."""
        lines = (self.kept / name).read_text("utf-8").splitlines()
        return [line for line in lines if not line.startswith("#")]

    def examples(self):
        """Returns the file name and git's hash of each example in C++ and C. It needs no checkout."""
        listing = self._git("ls-tree", f"{self.commit}:demo/examples").decode()
        files = [line.split()[2:] for line in listing.splitlines()]
        return [(name, digest) for digest, name in files if name.endswith((".cpp", ".c"))]

    def manual(self):
        """Returns the text of each page of the manual that has a block, by path. It needs no checkout."""
        found = self._git("grep", "-l", "^```", self.commit, "--", "README.md", "docs/*.md").decode()
        return {name.partition(":")[2]: self._git("show", name).decode() for name in found.splitlines()}

    def prepare(self):
        """Checks the source out, and builds the targets if this run needs them. Resumes interrupted work."""
        with self._locked():
            if not self.source.exists():
                self._check_out()
            if self.is_built:
                self._build()

    @contextlib.contextmanager
    def _locked(self):
        self.folder.mkdir(parents=True, exist_ok=True)
        with open(self.folder / "lock", "w", encoding="utf-8") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield

    def _build(self):
        folders = filter(None, [str(self.folder), os.environ.get("CPLUS_INCLUDE_PATH")])
        variables = os.environ | BUILD_VARIABLES | {"CPLUS_INCLUDE_PATH": os.pathsep.join(folders)}
        if not (self.build / "build.ninja").exists():
            print(f"Building version {self.version} in {self.folder}/", flush=True)
            shutil.rmtree(self.build, ignore_errors=True)
            shutil.copy(KJ_COMPAT, self.folder)  # The build outlives this clone.
            self._quietly("meson", "setup", self.build, self.source, *self.options, env=variables)
        jobs = os.environ.get("GEOLRU_TEST_JOBS") or str(len(os.sched_getaffinity(0)))
        self._quietly("ninja", "-C", self.build, "-j", jobs, *self.targets, env=variables)

    def _quietly(self, *command, **how):
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False, **how)
        if done.returncode != 0:
            sys.exit(f"{done.stdout.decode()}\nVersion {self.version} does not build: {command[0]} failed.")

    def _git(self, *words):
        done = subprocess.run([*GIT, *words], capture_output=True, check=False)
        if done.returncode != 0:
            sys.exit(f"{done.stderr.decode()}The compatibility tests need commit {self.commit[:7]}, "
                     "which is not in this repository's history. In a shallow clone, run: "
                     "git fetch --unshallow")
        return done.stdout

    def _check_out(self):
        unfinished = self.folder / "source.part"
        unfinished.mkdir(exist_ok=True)
        self._quietly("tar", "-x", "-C", unfinished, input=self._git("archive", self.commit))
        unfinished.rename(self.source)


# Protocols 4 and 5.
V0_1 = Release("0.1", "6bf7eaae8bcd3e9291089fae5f4ce98baa74c595", ("demo",),
               ("demo/geolru-node", "demo/geolru-sim", "lib/libgeolru.so.0.1.0"))
# Protocols 4 to 6, and snapshot format 1. To save build time geolru-sim is left out from this release on, and
# the flags, keys and names that a release added to it are kept in text files instead.
V0_2 = Release("0.2", "7f54f448284a512debbdd499b4d6238d967dd609", ("demo", "server", "python"),
               ("demo/geolru-node", "server/geolru-server", "python", "lib/libgeolru.so.0.2.0"))
# Protocols 5 to 7, and snapshot format 2.
V0_3 = Release("0.3", "bae661da3da441d09f0469e9a323b796b4bd5957", ("demo", "server", "python"),
               ("demo/geolru-node", "server/geolru-server", "python", "lib/libgeolru.so.0.3.0"))
# Protocols 5 to 8, of which 8 adds followers, and snapshot format 2.
V0_4 = Release("0.4", "2812a24ee7ed37d042e4c3cb875ce4743c2cae38", ("demo", "server", "python"),
               ("demo/geolru-node", "server/geolru-server", "python", "lib/libgeolru.so.0.4.0"))
# Protocols 5 to 9, of which 9 adds zones, and snapshot format 2.
V0_5 = Release("0.5", "c9673c7140338c6f5dd9ea0dc927f01e4edcb5b9", ("demo", "server", "python"),
               ("demo/geolru-node", "server/geolru-server", "python", "lib/libgeolru.so.0.5.0"))
# Protocols 5 to 10, and snapshot format 2.
V0_6 = Release("0.6", "a820c85c540db322a7b103be7c128e9356d45109", ("demo", "server", "python"),
               ("demo/geolru-node", "server/geolru-server", "python", "lib/libgeolru.so.0.6.0"))
# Protocols 5 to 11, and snapshot format 2 with flushes and the two flags for forgotten writes.
V0_7 = Release("0.7", "8fff79e13e1a02fe2c14e172f1bfcae73e281ab2", ("demo", "server", "python"),
               ("demo/geolru-node", "server/geolru-server", "python", "lib/libgeolru.so.0.7.0"))
# Protocols 5 to 12, of which 12 adds second links, snapshot format 2, and format 1 of the file `members`.
V0_8 = Release("0.8", "10677d9f88088c600e9bd8fc14e65a0e0d03e6b0", ("demo", "server", "python"),
               ("demo/geolru-node", "server/geolru-server", "python", "lib/libgeolru.so.0.8.0"))
# Protocols 5 to 13, snapshot format 2, and format 1 of the file `members`.
V0_9 = Release("0.9", "d9b8308134ee3c5dd9de2c802ed0f4f2f83951a8", ("demo", "server", "python"),
               ("demo/geolru-node", "server/geolru-server", "python", "lib/libgeolru.so.0.9.0"),
               is_complete=True, has_kj_compat=True)
RELEASES = (V0_1, V0_2, V0_3, V0_4, V0_5, V0_6, V0_7, V0_8, V0_9)

# The releases that this run builds. `run` chooses them before it imports the cases.
built = [RELEASES[-1]]


def builds_all():
    return len(built) == len(RELEASES)


def lines_up_to(release, name):
    """Returns the kept lines of a release, and then those of earlier releases, back to a complete one."""
    lines = []
    for each in RELEASES[RELEASES.index(release)::-1]:
        if (each.kept / name).exists():
            lines += each.lines_of(name)
        if each.is_complete:
            break
    return lines


def prepare_all():
    for each in RELEASES:
        each.prepare()
