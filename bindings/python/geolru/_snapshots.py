"""The numbered subdirectories of `snapshot_dir`, one for each node of a host."""
import contextlib
import errno
import os
import stat
from collections.abc import Callable

from . import _core

_NODES_MAX = 4096
_FILES = {"members", "snapshot", "snapshot.tmp"}


def _written_at(directory: bytes, name: bytes) -> int:
    try:
        return os.lstat(os.path.join(directory, name)).st_mtime_ns
    except OSError:
        return 0


def open_in_free_directory(open_node: Callable[[bytes], _core.Node], parent: bytes,
                           prefers_newest: bool) -> _core.Node:
    """Gives the node the first unlocked subdirectory, or the unlocked one with the newest snapshot.

    Without snapshots, as after a crash, the newest is the one in which a member has run last.
    """
    ranks: dict[int, tuple[int, int]] = {}
    with contextlib.suppress(OSError):  # The library reports a directory that cannot be used.
        for name in filter(bytes.isdigit, os.listdir(parent) if prefers_newest else ()):
            path = os.path.join(parent, name)
            ranks[int(name)] = -_written_at(path, b"snapshot"), -_written_at(path, b"members")
    for number in sorted(range(_NODES_MAX), key=lambda each: ranks.get(each, (0, 0))):
        try:
            return open_node(os.path.join(parent, b"%d" % number))
        except OSError as error:
            if error.errno != errno.EBUSY:
                raise
    raise OSError(errno.EBUSY, f"geolru: {_NODES_MAX} running nodes already use this snapshot_dir", parent)


class Directories:
    """Decides where a cache's node finds its snapshot, and whether it saves one."""

    def __init__(self, prefers_newest: bool = False) -> None:
        self._prefers_newest = prefers_newest

    def open(self, open_node: Callable[[bytes], _core.Node], parent: bytes) -> _core.Node:
        return open_in_free_directory(open_node, parent, self._prefers_newest)

    def close(self, node: _core.Node) -> None:
        node.close()


def move_first_snapshot(parent: bytes, directory: bytes) -> None:
    """Renames the lowest subdirectory that has a snapshot. A running node has deleted its own."""
    for number in sorted(map(int, filter(bytes.isdigit, os.listdir(parent)))):
        if _written_at(path := os.path.join(parent, b"%d" % number), b"snapshot"):
            return os.rename(path, directory)


def give_to_user(path: str, user: int, group: int) -> None:
    """Called by root. Creates the directory, and gives the user those parts of it that only caches use.

    The user may control some of the path, so no link is followed, and no file with a second name is given.
    """
    def enter(name: str, parent: int | None, flags: int = os.O_DIRECTORY) -> int:
        if flags == os.O_DIRECTORY:
            with contextlib.suppress(FileExistsError):
                os.mkdir(name, 0o700, dir_fd=parent)
        descriptor = os.open(name, os.O_RDONLY | os.O_NOFOLLOW | flags, dir_fd=parent)
        opened.callback(os.close, descriptor)
        return descriptor

    def give(descriptor: int) -> None:
        status = os.fstat(descriptor)
        is_own = stat.S_ISDIR(status.st_mode) or stat.S_ISREG(status.st_mode) and status.st_nlink == 1
        if is_own and status.st_uid == 0 and not status.st_mode & stat.S_ISVTX:
            os.fchown(descriptor, user, group)

    with contextlib.ExitStack() as opened:
        directory = enter("/", None)
        for name in filter(None, os.path.abspath(path).split("/")):
            parent, directory = directory, enter(name, directory)
            # A cache creates the directories above its own for its user alone.
            if os.fstat(parent).st_mode == stat.S_IFDIR | 0o700 and os.listdir(parent) == [name]:
                os.fchmod(parent, 0o711)
        names = os.listdir(directory)
        for number in {"0", *filter(str.isdigit, names)}:
            with contextlib.suppress(OSError):
                if (files := set(os.listdir(inner := enter(number, directory)))) <= _FILES:
                    give(inner)
                    for name in files:
                        give(enter(name, inner, os.O_NONBLOCK))
        if all(map(str.isdigit, names)):
            give(directory)
