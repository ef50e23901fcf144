"""Installs the applications. Those outside the system are kept in ~/.cache/geolru, which checkouts share."""
import fcntl
import os
import pathlib
import shutil
import subprocess

TOP = pathlib.Path(__file__).resolve().parents[2]
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "geolru"


class Unavailable(Exception):
    """This machine lacks the package manager that an application needs."""


def install_debian_packages():
    subprocess.run([TOP / "tools/deps", "apps"], check=True)


def cached(name, packages, fill):
    """Returns a folder with the packages. Calls `fill` with its path unless an earlier call has succeeded."""
    folder = CACHE / f"apps-{name}"
    complete = folder / "complete"
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(f"{folder}.lock", "wb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not complete.exists() or complete.read_text("utf-8") != " ".join(packages):
            shutil.rmtree(folder, ignore_errors=True)
            fill(folder)
            complete.write_text(" ".join(packages), "utf-8")
    return folder


def unpacked_from_debian(name, *packages):
    """Unpacks packages without their dependencies and services. Returns the root of their files."""
    def fill(folder):
        folder.mkdir()
        download = ["apt-get", "-qq", "download", *packages]
        if subprocess.run(download, cwd=folder, capture_output=True, check=False).returncode != 0:
            subprocess.run(["apt-get", "-qq", "update"], check=True)
            subprocess.run(download, cwd=folder, check=True)
        for archive in list(folder.glob("*.deb")):
            subprocess.run(["dpkg-deb", "--extract", archive, folder], check=True)
            archive.unlink()
        # Absolute links would lead to the files of an installed copy.
        for path in list(folder.rglob("*")):
            if path.is_symlink() and path.readlink().is_absolute():
                path.unlink()
    return cached(name, packages, fill)


def environment_from_conda_forge(name, *packages):
    def fill(folder):
        if not shutil.which("micromamba"):
            raise Unavailable(f"micromamba is missing. Install it to run {name}.")
        subprocess.run(["micromamba", "create", "--quiet", "--yes", "--prefix", folder, "--override-channels",
                        "--channel", "conda-forge", *packages], check=True)
    return cached(name, packages, fill)
