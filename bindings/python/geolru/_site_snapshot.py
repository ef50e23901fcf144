"""The one snapshot of a cache that a site's processes share on one host.

Workers come and go in any number, so none can wait for another's snapshot. Instead, only the last member to
close saves one, and the first to open restores it. File locks tell a member whether it is the last.
"""
import contextlib
import fcntl
import glob
import os
import time
from collections.abc import Callable, Iterator

from . import _core, _snapshots

# The bytes of the lock file. A process holds the first while it opens the cache or saves it, the second while
# it is a member, the third if it is also a worker, and the fourth while it leaves the others. The kernel
# releases them when the process ends.
_TURN, _MEMBER, _WORKER, _LEAVING = range(4)
_WARM_SECONDS = 2
_LINK_SECONDS = 1
_DRAIN_MS = 2000
_LEAVING_SECONDS = 4
_POLL_SECONDS = 0.01


class SiteSnapshot(_snapshots.Directories):
    def __init__(self, parent: bytes, name: str, is_worker: bool) -> None:
        super().__init__(prefers_newest=True)
        self._directory = os.path.join(parent, f"site-{name}".encode())
        self._is_worker = is_worker
        self._lock: int | None = None
        self._opened_at = 0  # The time of the lock file, which each member sets when it opens.

    def exists(self) -> bool:
        """Returns whether workers of this process's user have ever shared the cache."""
        with contextlib.suppress(OSError):
            return os.stat(self._directory).st_uid == os.geteuid()
        return False

    def has_worker(self) -> bool:
        with contextlib.suppress(OSError), open(os.path.join(self._directory, b"lock"), "r+b") as lock:
            return not _try_lock(lock.fileno(), _WORKER)
        return False

    def open(self, open_node: Callable[[bytes], _core.Node], parent: bytes) -> _core.Node:
        with contextlib.ExitStack() as on_failure:
            try:
                os.makedirs(self._directory, 0o700, exist_ok=True)
                lock = os.open(os.path.join(self._directory, b"lock"), os.O_RDWR | os.O_CREAT, 0o600)
            except OSError:  # The library reports a directory that cannot be used.
                return super().open(open_node, self._directory)
            on_failure.callback(os.close, lock)
            with _turn(lock):
                node = self._open_in_turn(open_node, parent, lock)
            on_failure.pop_all()
        self._lock = lock
        return node

    def _open_in_turn(self, open_node: Callable[[bytes], _core.Node], parent: bytes, lock: int) -> _core.Node:
        if os.listdir(self._directory) == [b"lock"]:
            _snapshots.move_first_snapshot(parent, os.path.join(self._directory, b"0"))
        node = super().open(open_node, self._directory)
        if _try_lock(lock, _MEMBER):  # Until the snapshot is served, the next member would miss its entries.
            _wait_until(lambda: bool(node.health()["warm"]), _WARM_SECONDS)
        fcntl.lockf(lock, fcntl.LOCK_SH, 2 if self._is_worker else 1, _MEMBER)
        os.utime(lock)
        self._opened_at = os.fstat(lock).st_mtime_ns
        return node

    def close(self, node: _core.Node) -> None:
        lock, self._lock = self._lock, None
        if lock is None:
            return node.close()
        with open(lock, "rb"):  # Closing the file releases the locks.
            with _turn(lock):
                if _try_lock(lock, _MEMBER):
                    self._close_last(node, lock)
                    fcntl.lockf(lock, fcntl.LOCK_UN, 2, _MEMBER)
                    return None
                fcntl.lockf(lock, fcntl.LOCK_SH, 1, _LEAVING)
                fcntl.lockf(lock, fcntl.LOCK_UN, 2, _MEMBER)
            node.forgo_snapshot()
            # The member that remains may have only just started, and lack the entries.
            _wait_until(lambda: any(member["linked"] for member in node.members()), _LINK_SECONDS)
            node.drain(_DRAIN_MS)
            node.close()

    def _close_last(self, node: _core.Node, lock: int) -> None:
        _wait_until(lambda: _try_lock(lock, _LEAVING), _LEAVING_SECONDS)
        if os.fstat(lock).st_mtime_ns != self._opened_at and not node.stats()["links_opened"]:
            node.forgo_snapshot()  # It has missed the erases of a later member, as in another container.
        node.close()

    def discard(self) -> None:
        with contextlib.suppress(OSError), open(os.path.join(self._directory, b"lock"), "r+b") as lock:
            with _turn(lock.fileno()):
                for path in glob.glob(b"*/snapshot", root_dir=self._directory):
                    os.unlink(os.path.join(self._directory, path))


class FollowedSnapshot(_snapshots.Directories):
    """A follower's writes may find the workers stopped, and their snapshot would then undo those writes."""

    def __init__(self, snapshot: SiteSnapshot) -> None:
        super().__init__()
        self._snapshot = snapshot

    def close(self, node: _core.Node) -> None:
        node.close()
        if node.stats()["writes_unsent_at_close"]:
            self._snapshot.discard()


def _wait_until(holds: Callable[[], bool], seconds: float) -> None:
    deadline = time.monotonic() + seconds
    while not holds() and time.monotonic() < deadline:
        time.sleep(_POLL_SECONDS)


@contextlib.contextmanager
def _turn(lock: int) -> Iterator[None]:
    fcntl.lockf(lock, fcntl.LOCK_EX, 1, _TURN)
    try:
        yield
    finally:
        fcntl.lockf(lock, fcntl.LOCK_UN, 1, _TURN)


def _try_lock(lock: int, byte: int) -> bool:
    """Returns False if another process holds the byte."""
    try:
        fcntl.lockf(lock, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, byte)
    except BlockingIOError:
        return False
    return True
