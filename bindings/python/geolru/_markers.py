"""Names by which the processes of one host signal each other.

Each is an abstract Unix socket, which lasts until the process that claimed it, and its forks, have ended.
"""
import errno
import socket


def claim(name: str) -> bool:
    """Returns False if the name is taken."""
    try:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as marker:
            marker.bind(f"\0geolru-{name}")
            marker.detach()
    except OSError as error:
        return error.errno != errno.EADDRINUSE
    return True


def is_claimed(name: str) -> bool:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as probe:
        return probe.connect_ex(f"\0geolru-{name}") == 0
