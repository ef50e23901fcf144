"""Names by which the processes of one host signal each other.

Each is an abstract Unix socket, which lasts until the process that claimed it, and its forks, have ended.
"""
import errno
import socket


def hold(name: str) -> socket.socket:
    """Claims a name until the result is closed. Raises OSError if it is taken."""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as marker:
        marker.bind(f"\0geolru-{name}")
        return marker.dup()


def claim(name: str) -> bool:
    """Returns False if the name is taken."""
    try:
        hold(name).detach()
    except OSError as error:
        return error.errno != errno.EADDRINUSE
    return True


def is_claimed(name: str) -> bool:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as probe:
        return probe.connect_ex(f"\0geolru-{name}") == 0
