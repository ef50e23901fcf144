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
OPTIONS = ["-Doptimization=0", "-Ddebug=false", "-Dunity=on", "-Dunity_size=100",
           "-Dcpp_args=-w --param=ggc-min-heapsize=1048576", *LINKER,
           "-Ddefault_library=shared", "-Ddemo=enabled", "-Dserver=enabled", "-Dpython=enabled"]


@functools.cache
def tool_versions():
    return [subprocess.check_output([*tool, "--version"], text=True).splitlines()[0]
            for tool in (CXX, [PYTHON])]


@dataclasses.dataclass(frozen=True)
class Release:
    version: str  # Also the name of the folder with the command lines and samples that describe the release.
    commit: str

    @property
    def targets(self):
        """To save build time, geolru-sim is left out. Its flags, keys and names are kept in text files."""
        return ["demo/geolru-node", "server/geolru-server", "python", f"lib/libgeolru.so.{self.version}.0"]

    @property
    def folder(self):
        """The name covers the inputs of the build, so all clones of one user can share the folder."""
        digest = hashlib.sha256("\n".join([*OPTIONS, *tool_versions()]).encode()).hexdigest()
        return CACHE / f"{self.commit[:12]}-{digest[:12]}"

    @property
    def source(self):
        return self.folder / "source"

    @property
    def build(self):
        return self.folder / "build"

    @property
    def kept(self):
        return HERE / self.version

    def lines_of(self, name):
        """Returns the lines of a kept text file, without its comments."""
        lines = (self.kept / name).read_text("utf-8").splitlines()
        return [line for line in lines if not line.startswith("#")]

    def examples(self):
        """Returns the file name of each example in C++ and C. It needs no checkout."""
        names = self._git("ls-tree", "--name-only", f"{self.commit}:demo/examples").decode().splitlines()
        return [name for name in names if name.endswith((".cpp", ".c"))]

    def manual(self):
        """Returns the text of each page of the manual that has a block, by path. It needs no checkout."""
        found = self._git("grep", "-l", "^```", self.commit, "--", "README.md", "docs/*.md").decode()
        return {name.partition(":")[2]: self._git("show", name).decode() for name in found.splitlines()}

    def prepare(self):
        """Checks the source out, and builds the targets. Resumes interrupted work."""
        with self._locked():
            if not self.source.exists():
                self._check_out()
            self._build()

    @contextlib.contextmanager
    def _locked(self):
        self.folder.mkdir(parents=True, exist_ok=True)
        with open(self.folder / "lock", "w", encoding="utf-8") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            yield

    def _build(self):
        variables = os.environ | BUILD_VARIABLES
        if not (self.build / "build.ninja").exists():
            print(f"Building version {self.version} in {self.folder}/", flush=True)
            shutil.rmtree(self.build, ignore_errors=True)
            self._quietly("meson", "setup", self.build, self.source, *OPTIONS, env=variables)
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


RELEASES = [
    # Protocol 13, snapshot formats 1 and 2, and format 1 of the file `members`.
    Release("0.9", "d9b8308134ee3c5dd9de2c802ed0f4f2f83951a8"),
]


def prepare_all():
    for each in RELEASES:
        each.prepare()
