"""Lets a member that was started beside an older one take its place.

After a restart, a snapshot is served only once every member that left with a snapshot has returned. A
replaced member never returns, so it must leave without one.
"""
import contextlib
import hashlib
import os
import socket
import time

from . import _markers
from ._cache import Cache
from ._options import variable

_STOPPING_TOGETHER_SECONDS = 0.5


class Succession:
    """A member is the heir of each older neighbour with the same GEOLRU_LISTEN and snapshot_dir."""

    def __init__(self, cache: Cache) -> None:
        self._cache = cache
        self._claims: dict[str, socket.socket] = {}
        self._directory = cache._options.summary()["snapshot_dir"]

    def _marker(self, origin: str) -> str:
        seat = os.fsencode(variable("listen")) + b" " + os.path.abspath(self._directory)
        return f"heir-of-{origin}-{hashlib.sha256(seat).hexdigest()[:16]}"

    def claim(self) -> None:
        members = self._cache.members() if self._directory else []
        for own in (member for member in members if member.self):
            for member in members:
                is_older = member.linked and member.region == own.region and member.since < own.since
                if is_older and member.origin not in self._claims:
                    with contextlib.suppress(OSError):
                        self._claims[member.origin] = _markers.hold(self._marker(member.origin))

    def is_replaced(self) -> bool:
        """Called when this member stops. If its heir stops too, both keep their snapshots."""
        def has_heir() -> bool:
            return bool(self._directory) and _markers.is_claimed(self._marker(self._cache.stats().origin))

        for marker in self._claims.values():
            marker.close()
        if has_heir():
            time.sleep(_STOPPING_TOGETHER_SECONDS)
        return has_heir()
