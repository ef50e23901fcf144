"""Checks that Cap'n Proto's exceptions reach geolru, which they do not if a process has two C++ runtimes."""
import ctypes
import logging
import socket
import struct
import time

import geolru

xxh3 = ctypes.CDLL("libxxhash.so.0").XXH3_64bits
xxh3.restype, xxh3.argtypes = ctypes.c_uint64, [ctypes.c_char_p, ctypes.c_size_t]
lines = []
handler = logging.Handler()
handler.emit = lambda record: lines.append(record.getMessage())
logging.basicConfig(level=logging.DEBUG, handlers=[handler])

with geolru.Cache(listen="127.0.0.1:0") as cache:
    host, _, port = cache.members()[0].address.rpartition(":")
    for offset in range(1, 11):
        # The only segment has one word, which points to a struct beyond its end.
        payload = struct.pack("<IIIHH", 0, 1, offset << 2, 1, 1)
        with socket.create_connection((host, int(port)), timeout=60) as peer:
            peer.sendall(struct.pack("<II", len(payload), xxh3(payload, len(payload)) % 2**32) + payload)
            while peer.recv(4096):
                pass
    deadline = time.monotonic() + 60
    while not any("Cap'n Proto" in line for line in lines) or cache.stats().rejected_frames != 10:
        assert time.monotonic() < deadline, (cache.stats().rejected_frames, lines)
        time.sleep(0.05)
print("10 malformed frames were rejected")
