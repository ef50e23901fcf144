"""The demo's surroundings, all on loopback: a primary, a delayed replica, and a link that can be cut."""
import contextlib
import os
import pathlib
import pwd
import secrets
import shutil
import signal
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from service import SCHEMA, Database, beat

HOST = "127.0.0.1"
REPLICA_LAG_SECONDS = 1
ITEMS = 1000


def wait_until(what: str, condition: Callable[[], object], seconds: float = 60) -> None:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(f"waited {seconds} s in vain until {what}")
        time.sleep(0.1)


def free_port() -> int:
    with socket.create_server((HOST, 0)) as listener:
        return int(listener.getsockname()[1])


def in_background(function: Callable[..., object], *arguments: object) -> threading.Thread:
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


@contextlib.contextmanager
def running(work: Callable[[threading.Event], None]) -> Iterator[None]:
    """Runs `work` on a thread. At the end of the block, sets the event that `work` got, and joins."""
    stop = threading.Event()
    thread = in_background(work, stop)
    try:
        yield
        if not thread.is_alive():
            raise RuntimeError("a thread of the demo has failed; its exception is above")
    finally:
        stop.set()
        thread.join()


class Link:
    """The network between the regions. A cut holds all bytes back, as TCP does when packets are lost."""

    def __init__(self) -> None:
        self._is_open = threading.Event()
        self._is_open.set()

    def route_to(self, port: int) -> int:
        """Returns the port at which the other region reaches `port`."""
        listener = socket.create_server((HOST, 0))
        in_background(self._accept, listener, port)
        return int(listener.getsockname()[1])

    @contextlib.contextmanager
    def cut(self) -> Iterator[None]:
        self._is_open.clear()
        try:
            yield
        finally:
            self._is_open.set()

    def _accept(self, listener: socket.socket, port: int) -> None:
        while True:
            in_background(self._relay, listener.accept()[0], port)

    def _relay(self, client: socket.socket, port: int) -> None:
        with client, contextlib.suppress(OSError), socket.create_connection((HOST, port)) as server:
            replies = in_background(self._carry, server, client)
            self._carry(client, server)
            replies.join()

    def _carry(self, source: socket.socket, target: socket.socket) -> None:
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while chunk := source.recv(1 << 16):
                self._is_open.wait()
                target.sendall(chunk)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


class Databases:
    """A primary with a heartbeat, and a replica that follows it across `link`. `stack` removes them."""

    def __init__(self, stack: contextlib.ExitStack, link: Link) -> None:
        self._stack = stack
        self._programs = _folder_of_programs()
        self._folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="geolru-demo-")))
        self._process_options: dict[str, Any] = {"cwd": self._folder}
        if os.getuid() == 0:  # PostgreSQL refuses to run as root.
            user = pwd.getpwnam("nobody")
            os.chown(self._folder, user.pw_uid, user.pw_gid)
            self._process_options.update(user=user.pw_uid, group=user.pw_gid, extra_groups=[])
        for name in [name for name in os.environ if name.startswith("PG")]:
            del os.environ[name]  # Such a variable could direct the demo to another database.
        os.environ["PGPASSWORD"] = secrets.token_hex(16)
        password = self._folder / "password"
        password.write_text(os.environ["PGPASSWORD"], "utf-8")
        password.chmod(0o644)  # The folder keeps other users out.

        self._run("initdb", "--no-sync", "--no-locale", "--username=demo", "--auth=scram-sha-256",
                  "--pwfile=password", "primary")
        port = self._start("primary")
        self.primary_dsn = _dsn(port)
        self.primary = self._connect(self.primary_dsn)
        self.primary.run(SCHEMA + "INSERT INTO items SELECT generate_series(0, %s)", ITEMS - 1)

        self._run("pg_basebackup", "--no-sync", "--checkpoint=fast", "--write-recovery-conf",
                  "--pgdata=replica", f"--dbname={_dsn(link.route_to(port))}")
        # A delayed replica is always behind, so by default it would cancel each query that delays its replay.
        self.replica_dsn = _dsn(self._start("replica", f"--recovery_min_apply_delay={REPLICA_LAG_SECONDS}s",
                                            "--max_standby_streaming_delay=-1"))
        self.replica = self._connect(self.replica_dsn)
        stack.enter_context(running(lambda stop: beat(self.primary, stop)))

    def replica_has(self, moment: float) -> bool:
        """Returns True if the replica has every commit from before `moment`."""
        return bool(self.replica.run("SELECT at > to_timestamp(%s) FROM heartbeat", moment)[0])

    def version(self, item: int) -> int:
        return int(self.primary.run("SELECT version FROM items WHERE id = %s", item)[0])

    def _connect(self, dsn: str) -> Database:
        return self._stack.enter_context(contextlib.closing(Database(dsn)))

    def _run(self, program: str, *arguments: str) -> None:
        subprocess.run([self._programs / program, *arguments], stdout=subprocess.DEVNULL, check=True,
                       **self._process_options)

    def _start(self, name: str, *settings: str) -> int:
        """Starts a server, and returns its port once it accepts queries."""
        port = free_port()
        log = self._folder / f"{name}.log"
        with log.open("wb") as output:
            server = subprocess.Popen(
                [self._programs / "postgres", "-D", name, f"--port={port}", f"--listen_addresses={HOST}",
                 "--unix_socket_directories=", "--wal_level=logical", "--fsync=off", "--shared_buffers=16MB",
                 *settings], stderr=output, start_new_session=True, **self._process_options)
        self._stack.callback(server.wait)
        self._stack.callback(server.send_signal, signal.SIGQUIT)

        def is_ready() -> bool:
            if server.poll() is not None:
                raise RuntimeError(f"the {name} did not start:\n{log.read_text('utf-8')}")
            return subprocess.call([self._programs / "pg_isready", "--quiet", f"--dbname={_dsn(port)}"]) == 0

        wait_until(f"the {name} accepts queries", is_ready)
        return port


def _dsn(port: int) -> str:
    return f"host={HOST} port={port} user=demo dbname=postgres sslmode=disable gssencmode=disable"


def _folder_of_programs() -> pathlib.Path:
    """Returns the folder of Debian's newest PostgreSQL, or of the one on the PATH."""
    debian = pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb")
    if newest := max(debian, key=lambda path: float(path.parts[-3]), default=None):
        return newest.parent
    if not (initdb := shutil.which("initdb")):
        raise SystemExit("PostgreSQL is missing. `tools/deps postgres` installs it.")
    return pathlib.Path(initdb).resolve().parent
