"""The works that calls do, and the cases in which each work is timed.

Every call names its work, and its peer is the call of the other subject with the same work. A call returns a
number of keys: a read counts those that it found, a load those for which the loader ran, and any other call
those for which it succeeded.
"""
import dataclasses
import enum

BATCH = 10


class Keys(enum.IntEnum):
    """The keys that a turn uses. Rows run in this order, since the later kinds displace the held keys."""
    HELD = enum.auto()  # The keys with which the cache was filled.
    REPEATED = enum.auto()  # A few keys that the call itself has written before.
    ABSENT = enum.auto()  # Unused keys, which stay absent.
    PREPARED = enum.auto()  # Unused keys, which are written just before the turn.
    NEW = enum.auto()  # Unused keys, which the call writes.
    SWEEPING = enum.auto()  # Unused names, for calls that may remove any entry.


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    keys: Keys
    writes: bool = False
    counts: bool = True  # Whether the call must count all of its keys, or none.
    prepared_by: str = "set_many"


@dataclasses.dataclass(frozen=True)
class Work:
    cases: tuple[Case, ...]
    width: int = 1  # Number of keys in one call.
    refused_by: str = ""  # A role in which the work is impossible.
    may_be_slow: bool = False  # A turn may have a single call instead of a whole pipeline.


READS = (Case("hit", Keys.HELD), Case("miss", Keys.ABSENT, counts=False))
LOAD_MISS = Case("miss", Keys.NEW, writes=True)
LOADS = (Case("hit", Keys.HELD, counts=False), LOAD_MISS)
MEMOS = (Case("hit", Keys.REPEATED, counts=False), LOAD_MISS)
NEW_KEY = Case("new key", Keys.NEW, writes=True)
SETS = (Case("overwrite", Keys.HELD, writes=True), NEW_KEY)
LOOKS = (Case("", Keys.HELD),)
CHANGES = (Case("", Keys.HELD, writes=True),)
CONSUMES = (Case("", Keys.PREPARED, writes=True),)
COUNTS = (Case("", Keys.REPEATED, writes=True),)
SWEEPS = (Case("", Keys.SWEEPING, writes=True),)

WORKS = {
    "read": Work(READS),
    "copy": Work(READS),  # A read whose caller gets a copy of the value.
    "contains": Work(READS),
    "ttl": Work(LOOKS),
    "read_many": Work(READS, BATCH),
    "load": Work(LOADS),
    "load_many": Work(LOADS, BATCH),
    "cached_string": Work(MEMOS),
    "cached_dict": Work(MEMOS),
    "cached_list": Work(MEMOS),
    "set": Work(SETS),
    "set_many": Work(SETS, BATCH),
    "overwrite": Work(CHANGES),
    "wait": Work(CHANGES, refused_by="alone"),  # A set, and the wait until a second node has the value.
    "confirm": Work(CHANGES),
    "update": Work(CHANGES),
    "expire": Work(CHANGES),
    "add": Work((NEW_KEY, Case("declined", Keys.HELD, counts=False))),
    "increment": Work(COUNTS),
    "count": Work(COUNTS),
    "take": Work(CONSUMES),
    "erase": Work(CONSUMES),
    "erase_many": Work(CONSUMES, BATCH),
    "erase_tag": Work(SWEEPS),
    "clear": Work(SWEEPS, may_be_slow=True),  # The cache is empty after the warm-up.
    "report": Work(LOOKS, may_be_slow=True),
    "member_report": Work(LOOKS, refused_by="follower", may_be_slow=True),
    # Only the server has the remaining works.
    "look": Work(LOOKS),
    "alter": Work(CONSUMES),  # A write after which the key is unfit for other rows.
    "add_many": Work((NEW_KEY,), BATCH),
    "erase_absent": Work((Case("", Keys.ABSENT, writes=True, counts=False),)),
    "set_hash": Work((NEW_KEY,)),
    "read_hash": Work((Case("", Keys.PREPARED, prepared_by="set_hash"),)),
    "alter_hash": Work((Case("", Keys.PREPARED, writes=True, prepared_by="set_hash"),)),
}
