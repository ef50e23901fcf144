"""The member that gunicorn runs: its user, its secrets, its snapshots, and the set-ups that cannot work."""
import os
import pathlib
import resource
import signal
import socket
import sys
import tempfile

import pytest

import geolru._snapshots
from rig import PATIENCE, Process, eventually, reserved_port, run
from support import BUILD, HERE
from test_reloads import have_ended
from test_servers import Server, stack  # noqa: F401

NOBODY = 65534
OLD, NEW = "o" * 32, "n" * 32
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can change the user")


class Site:
    """gunicorn with one worker, in a folder that any user can enter."""

    def __init__(self, stack):  # noqa: F811
        self.stack = stack
        self.folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory()))
        self.folder.chmod(0o755)
        self.port, self.listen = (stack.enter_context(reserved_port()) for _ in range(2))
        self.variables = {"GEOLRU_LISTEN": f"127.0.0.1:{self.listen}", "GEOLRU_FOLLOW": "true",
                          "GEOLRU_SNAPSHOT_DIR": f"{self.folder}/state/cache", "HOME": str(self.folder),
                          "PYTHONPATH": f"{BUILD}/bindings/python:{HERE}"}
        self.ask = Server(self.port, 1).ask
        (self.folder / "serve.py").write_text("import django_app, geolru.django\n"
                                              "from gunicorn.app.wsgiapp import run\nrun()\n")
        self.configure()

    def configure(self, **variables):
        raw_env = [f"GEOLRU_{name}={value}" for name, value in variables.items()]
        (self.folder / "conf.py").write_text(f"from geolru.gunicorn import *\nraw_env = {raw_env}\n")

    def start(self, *flags, app="django_app:application"):
        self.master = self.stack.enter_context(Process(
            [sys.executable, "-B", "serve.py", "-c", "conf.py", "-b", f"127.0.0.1:{self.port}", "-p", "pid",
             "--timeout=120", *flags, app], self.variables, self.folder / "log", forks=True, cwd=self.folder))

    def reload(self, **variables):
        old = self.ask("/")["pid"]
        self.configure(**variables)
        self.master.send_signal(signal.SIGHUP)
        eventually(lambda: have_ended([old]) or self.master.poll() is not None, "the reload")

    def members(self, master=None):
        flag = b"\0--parent=%d\0" % (master or self.master.pid)

        def is_member(path):
            try:
                return (path / "cmdline").read_bytes().endswith(flag)
            except OSError:
                return False

        return [int(path.name) for path in pathlib.Path("/proc").glob("[0-9]*") if is_member(path)]

    def expect_sessions(self):
        assert self.ask("/")["sessions"] == 100, self.master.log()


@pytest.fixture
def site(stack):  # noqa: F811
    return Site(stack)


def test_the_member_takes_its_cluster_from_the_url_of_the_workers(site):
    del site.variables["GEOLRU_FOLLOW"]
    site.variables["GEOLRU_URL"] = f"geolru://127.0.0.1:{site.listen}/shop?max_ttl=14d"
    site.start()
    site.ask("/")
    with geolru.Cache.from_url(site.variables["GEOLRU_URL"]) as cache:
        assert cache.wait_ready(PATIENCE) and len(site.members()) == 1


@needs_root
def test_the_member_takes_the_user_of_the_workers_and_keeps_the_snapshot_of_root(site):
    site.start()
    site.ask("/login")
    site.master.stop()
    site.start(f"--user={NOBODY}", f"--group={NOBODY}", "--umask=23")
    site.expect_sessions()
    status = pathlib.Path(f"/proc/{site.members()[0]}/status").read_text()
    ids = f"\t{NOBODY}" * 4
    assert f"Uid:{ids}" in status and f"Gid:{ids}" in status and "Umask:\t0027" in status
    site.master.stop()
    assert (site.folder / "state/cache/0/snapshot").stat().st_uid == NOBODY


@needs_root
def test_only_the_files_of_caches_are_given_to_the_user(tmp_path):
    for name in ("cache/0", "cache/1", "cache/2", "other/0"):
        (tmp_path / name).mkdir(parents=True)
    for name in ("secret", "other/0/snapshot", "cache/2/notes"):
        (tmp_path / name).touch()
    (tmp_path / "cache/0/snapshot").symlink_to(tmp_path / "secret")
    os.link(tmp_path / "secret", tmp_path / "cache/1/snapshot")
    (tmp_path / "cache/3").symlink_to(tmp_path / "other/0")
    (tmp_path / "link").symlink_to(tmp_path / "other")
    geolru._snapshots.give_to_user(f"{tmp_path}/cache", NOBODY, NOBODY)
    for path in ("link", "link/0"):
        with pytest.raises(OSError):
            geolru._snapshots.give_to_user(f"{tmp_path}/{path}", NOBODY, NOBODY)
    given = {str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*") if path.lstat().st_uid != 0}
    assert given == {"cache", "cache/0", "cache/1"}


def test_reloads_rotate_the_secret_and_a_skipped_step_changes_nothing(site):
    site.configure(SECRETS=OLD)
    site.start()
    site.ask("/login")
    [first] = site.members()
    site.reload(SECRETS=NEW)
    site.expect_sessions()
    site.reload(SECRETS=OLD, CAPACITY_BYTES="32MiB")
    assert site.members() == [first]
    assert "three reloads" in site.master.log() and "keeps its GEOLRU_CAPACITY_BYTES" in site.master.log()
    for secrets in (f"{OLD},{NEW}", f"{NEW},{OLD}", NEW):
        site.reload(SECRETS=secrets)
        site.expect_sessions()
    eventually(lambda: site.master.log().count("has taken over") == 3 and len(site.members()) == 1)
    assert f"GEOLRU_SECRETS={NEW}\0" in pathlib.Path(f"/proc/{site.members()[0]}/environ").read_text()
    site.master.stop()
    site.start()
    site.expect_sessions()


@pytest.mark.parametrize("stopped", ["old at once", "new"])
def test_an_upgrade_or_its_rollback_keeps_the_entries_for_the_next_restart(site, stopped):
    site.start()
    site.ask("/login")
    site.master.send_signal(signal.SIGUSR2)
    pid_file = site.folder / "pid.2"
    new = int(eventually(lambda: pid_file.exists() and pid_file.read_text()))
    if stopped == "new":
        eventually(lambda: f"@geolru-heir-{site.master.pid}-" in pathlib.Path("/proc/net/unix").read_text())
    else:
        site.master.stop()
        site.expect_sessions()
    os.kill(new, signal.SIGTERM)
    eventually(lambda: not site.members(new), "the end of the new member")
    if stopped == "new":
        site.expect_sessions()
        site.master.stop()
    assert len(list(site.folder.glob("state/cache/*/snapshot"))) == 1
    eventually(lambda: not any(site.folder.glob("pid*")))
    site.start()
    site.expect_sessions()


def test_only_a_lasting_member_takes_the_newest_snapshot(site):
    folder = site.folder / "state/cache"
    for _ in range(2):
        with geolru.Cache(snapshot_dir=folder) as first, geolru.Cache(snapshot_dir=folder) as second:
            assert (first.get("key", "older"), second.get("key", "newer")) == ("older", "newer")
            first["key"], second["key"] = "older", "newer"
        os.utime(folder / "0/snapshot", (0, 0))
    site.start()
    site.ask("/")
    assert [path.parent.name for path in folder.glob("*/snapshot")] == ["0"]


@pytest.mark.parametrize("fault", ["port", "option"])
def test_the_first_start_fails_with_the_reason_of_the_member(site, stack, fault):  # noqa: F811
    if fault == "port":
        other = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        site.variables |= {"GEOLRU_LISTEN": f"127.0.0.1:{other.getsockname()[1]}",
                           "GEOLRU_CONNECT_TIMEOUT": "1s"}
    else:
        site.variables["GEOLRU_SECRET_FILE"] = str(site.folder / "missing")
    site.start()
    assert site.master.wait(PATIENCE) == 1
    [line] = (line for line in site.master.log().splitlines() if "the member cannot start" in line)
    assert ("in use" if fault == "port" else "missing") in line


def test_the_member_shares_its_port_with_another_and_runs_without_an_unusable_directory(site):
    other = geolru.Cache(listen=site.variables["GEOLRU_LISTEN"], serve_followers=True)
    site.stack.enter_context(other)
    (site.folder / "state").touch()
    site.start()
    site.ask("/login")
    eventually(lambda: len(list(other)) == 100)
    assert site.master.log().count("runs without snapshots") == 1 and "no member" not in site.master.log()


@pytest.mark.parametrize("workers, warnings", [(1, 0), (3, 1)])
def test_workers_that_share_nothing_are_warned_of_once(site, workers, warnings):
    site.variables = {name: value for name, value in site.variables.items() if "GEOLRU" not in name}
    site.start(f"--workers={workers}")
    Server(site.port, workers).ask_all("/")
    assert site.master.log().count("has its own cache") == warnings


def test_a_misspelt_variable_is_warned_of_once():
    source = "import geolru; geolru.Cache.from_env(); geolru.Cache.from_env()"
    assert run([sys.executable, "-c", source], {"GEOLRU_FOLOW": "true"})[2].count("set GEOLRU_FOLLOW") == 1


def test_a_worker_stops_waiting_when_its_master_has_died(site):
    site.variables |= {"GEOLRU_SEEDS": site.variables.pop("GEOLRU_LISTEN"), "GEOLRU_CONNECT_TIMEOUT": "1h"}
    with (site.folder / "conf.py").open("a") as config:
        config.write("import geolru._workers\ngeolru._workers.WARMING_SECONDS_MAX = 3600\n")
    site.start()
    eventually(lambda: "has no member" in site.master.log())
    os.kill(site.master.pid, signal.SIGKILL)
    eventually(lambda: "Worker exiting" in site.master.log())


def test_a_lasting_member_raises_its_limit_of_open_files(site, stack):  # noqa: F811
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    member = stack.enter_context(Process(["sh", "-c", 'ulimit -Sn 100; exec "$0" -m geolru', sys.executable],
                                         site.variables, site.folder / "log"))
    eventually(lambda: "started" in member.log())
    assert resource.prlimit(member.pid, resource.RLIMIT_NOFILE) == (most, most)


def test_a_free_threaded_python_is_refused_with_the_reason():
    assert "ImportError: geolru cannot run in a free-threaded" in run(
        [sys.executable, "-c", "import sys; sys.abiflags = 't'; import geolru"])[2]


def test_after_a_crash_a_lasting_member_takes_the_directory_that_was_used_last(tmp_path):
    for number, written_at in enumerate((100, 300, 200)):
        (tmp_path / str(number)).mkdir()
        (tmp_path / str(number) / "members").touch()
        os.utime(tmp_path / str(number) / "members", (written_at, written_at))
    chosen = geolru._snapshots.open_in_free_directory(os.path.basename, bytes(tmp_path), prefers_newest=True)
    assert chosen == b"1"
