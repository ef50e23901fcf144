"""Gives tests that need fixed ports a network of their own."""
import ctypes
import fcntl
import socket
import struct


def take_own_network():
    """Moves this thread into a new network namespace with a loopback. Returns whether that was allowed."""
    clone_newnet, siocsifflags, iff_up = 0x40000000, 0x8914, 1
    if ctypes.CDLL(None).unshare(clone_newnet) != 0:
        return False
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
        fcntl.ioctl(any_socket, siocsifflags, struct.pack("16sH14x", b"lo", iff_up))
    return True
