"""Builds the release that today's code must stay compatible with, from the history of the repository."""
import fcntl
import pathlib
import subprocess
import sys

TOP = pathlib.Path(__file__).resolve().parents[2]
COMMIT = "6bf7eaae8bcd3e9291089fae5f4ce98baa74c595"  # Version 0.1, protocols 4 and 5.
FOLDER = TOP / "build-compat" / COMMIT[:7]
SOURCE = FOLDER / "source"
BUILD = FOLDER / "build"
GIT = ["git", "-C", TOP, "-c", "safe.directory=*"]


def quietly(*command, **how):
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False, **how)
    if done.returncode != 0:
        sys.exit(f"{done.stdout.decode()}\nCommit {COMMIT[:7]} could not be built: {command[0]} failed.")


def check_out():
    archive = subprocess.run([*GIT, "archive", COMMIT], capture_output=True, check=False)
    if archive.returncode != 0:
        sys.exit(f"{archive.stderr.decode()}The compatibility tests build commit {COMMIT[:7]}, which is not "
                 "in this repository's history. In a shallow clone, run: git fetch --unshallow")
    SOURCE.mkdir(exist_ok=True)
    quietly("tar", "-x", "-C", SOURCE, input=archive.stdout)


def build():
    """Builds the library and both tools, unoptimized. Does nothing the second time."""
    FOLDER.mkdir(parents=True, exist_ok=True)
    with open(FOLDER / "lock", "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (BUILD / "build.ninja").exists():
            check_out()
            print(f"Building commit {COMMIT[:7]} in {FOLDER.relative_to(TOP)}/", flush=True)
            quietly("meson", "setup", BUILD, SOURCE, "-Ddemo=enabled", "-Doptimization=0", "-Ddebug=false",
                    "-Dunity=on", "-Dunity_size=100", "-Ddefault_library=shared")
        quietly("ninja", "-C", BUILD, "demo/geolru-node", "demo/geolru-sim", "lib/libgeolru.so.0.1.0")
