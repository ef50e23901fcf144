"""Builds the releases that today's code must stay compatible with, from the history of the repository."""
import dataclasses
import fcntl
import pathlib
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
TOP = HERE.parents[1]
GIT = ["git", "-C", TOP, "-c", "safe.directory=*"]


@dataclasses.dataclass(frozen=True)
class Release:
    version: str  # Also the name of the folder with the programs and command lines that describe the release.
    commit: str
    features: tuple[str, ...]
    targets: tuple[str, ...]

    @property
    def folder(self):
        return TOP / "build-compat" / self.commit[:7]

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

    def prepare(self):
        """Builds the targets, unoptimized. Does nothing the second time."""
        self.folder.mkdir(parents=True, exist_ok=True)
        with open(self.folder / "lock", "w", encoding="utf-8") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if not (self.build / "build.ninja").exists():
                self._check_out()
                print(f"Building version {self.version} in {self.folder.relative_to(TOP)}/", flush=True)
                self._quietly("meson", "setup", self.build, self.source, "-Doptimization=0", "-Ddebug=false",
                              "-Dunity=on", "-Dunity_size=100", "-Ddefault_library=shared",
                              *(f"-D{feature}=enabled" for feature in self.features))
            self._quietly("ninja", "-C", self.build, *self.targets)

    def _quietly(self, *command, **how):
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False, **how)
        if done.returncode != 0:
            sys.exit(f"{done.stdout.decode()}\nVersion {self.version} does not build: {command[0]} failed.")

    def _check_out(self):
        archive = subprocess.run([*GIT, "archive", self.commit], capture_output=True, check=False)
        if archive.returncode != 0:
            sys.exit(f"{archive.stderr.decode()}The compatibility tests build commit {self.commit[:7]}, "
                     "which is not in this repository's history. In a shallow clone, run: "
                     "git fetch --unshallow")
        self.source.mkdir(exist_ok=True)
        self._quietly("tar", "-x", "-C", self.source, input=archive.stdout)


# Protocols 4 and 5.
V0_1 = Release("0.1", "6bf7eaae8bcd3e9291089fae5f4ce98baa74c595", ("demo",),
               ("demo/geolru-node", "demo/geolru-sim", "lib/libgeolru.so.0.1.0"))
# Protocols 4 to 6, and snapshot format 1. To save build time its geolru-sim is left out, and
# the flags, keys and names that it added are kept in text files instead.
V0_2 = Release("0.2", "7f54f448284a512debbdd499b4d6238d967dd609", ("demo", "server", "python"),
               ("demo/geolru-node", "server/geolru-server", "python", "lib/libgeolru.so.0.2.0"))
RELEASES = (V0_1, V0_2)


def prepare_all():
    for each in RELEASES:
        each.prepare()
