"""The sizes of values and caches with which each call is timed."""
import dataclasses


@dataclasses.dataclass(frozen=True)
class Shape:
    name: str
    value_bytes: int
    held_keys: int  # Number of keys that hits and overwrites choose from.
    most_unused_keys: int  # Maximum number of unused keys in a turn.
    most_used_keys: int  # Maximum number of held or repeated keys in a turn.
    is_full: bool = False

    @property
    def local_entries(self):
        """The capacity of a cache in a process that shares nothing."""
        return 1000 if self.is_full else 1_000_000

    @property
    def capacity_bytes(self):
        """The capacity of a server, member or follower."""
        return 4 << 20 if self.is_full else 512 << 20

    def ballast(self, is_local):
        """Returns how many other keys are written first, so that a full cache has begun to evict."""
        if not self.is_full:
            return 0
        return 2 * self.local_entries if is_local else self.capacity_bytes // self.value_bytes


SHAPES = [
    Shape("full", value_bytes=100, held_keys=300, most_unused_keys=300, most_used_keys=4000, is_full=True),
    Shape("roomy", value_bytes=100, held_keys=50_000, most_unused_keys=1000, most_used_keys=4000),
    Shape("50KB", value_bytes=50_000, held_keys=300, most_unused_keys=100, most_used_keys=2000),
]
