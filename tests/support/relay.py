"""A TCP relay on loopback that stands for a narrow link, or for a machine that goes silent."""
import contextlib
import ctypes
import socket
import struct
import threading
import time

SO_ATTACH_FILTER = 26
DROP_ALL = ctypes.create_string_buffer(struct.pack("HBBI", 6, 0, 0, 0))  # The BPF program "return 0".


class Relay:
    """Passes connections on to a port. `bytes_per_s` limits the answers, and may be changed at any time."""

    def __init__(self, port, bytes_per_s=None):
        self.target, self.bytes_per_s = port, bytes_per_s
        self._sockets = [socket.create_server(("127.0.0.1", 0))]
        self.port = self._sockets[0].getsockname()[1]
        self.address = f"127.0.0.1:{self.port}"
        threading.Thread(target=self._accept, daemon=True).start()

    def drop_packets(self):
        """Makes the kernel drop all packets to the relay, also those that open a connection."""
        program = struct.pack("HP", 1, ctypes.addressof(DROP_ALL))
        for each in self._sockets:
            each.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, program)

    def close(self):
        for each in self._sockets:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)
            each.close()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                near = self._sockets[0].accept()[0]
                far = socket.create_connection(("127.0.0.1", self.target))
                self._sockets += near, far
                threading.Thread(target=self._carry, args=(near, far, False), daemon=True).start()
                threading.Thread(target=self._carry, args=(far, near, True), daemon=True).start()

    def _carry(self, source, sink, is_limited):
        with contextlib.suppress(OSError):
            while chunk := source.recv(4096):
                sink.sendall(chunk)
                if is_limited and (rate := self.bytes_per_s):
                    time.sleep(len(chunk) / rate)
            sink.shutdown(socket.SHUT_WR)
