"""What a cache reports. The fields are those of the C++ structs of the same names.

Durations are seconds, and points in time are seconds since the epoch, as from time.time().
"""
from typing import Any

# The enumerations of the C++ headers, in their order.
_MEMBER_STATES = ("alive", "suspect", "unreachable", "left")
_WHY_STATES = ("served", "never_seen", "expired", "erased", "cleared", "evicted", "turned_away", "without",
               "doubtful", "collision", "too_large", "tag_erased", "absent")
_WHY_CAME = ("written", "loaded", "streamed", "relayed", "caught_up", "resynced", "fetched", "restored")
_EVENT_KINDS = ("set", "erased", "expired", "evicted", "cleared", "overrun")


class Record(dict[str, Any]):
    """A dict, ready for JSON, whose items are also attributes."""

    def __getattr__(self, name: str) -> Any:
        try:
            return self[name]
        except KeyError:
            raise AttributeError(f"{type(self).__name__} has no field {name!r}") from None

    def __dir__(self) -> list[str]:
        return [*super().__dir__(), *self]


class Stats(Record):
    """The counters and gauges of this process's node. These are the most used ones."""

    hits: int
    misses: int
    loads: int
    evictions: int
    entries: int
    bytes: int
    members: int
    followers: int


class Member(Record):
    """One node of the cluster, as this one sees it."""

    name: str
    region: str
    zone: str
    address: str
    self: bool
    alive: bool
    linked: bool
    state: str
    round_trip: float
    lag: float


class Staleness(Record):
    """Every write of `region` that is older than `age` is known here."""

    region: str
    age: float
    age_of_all: float


class KindUsage(Record):
    """The calls of the keys with the same leading words. `hit_ratio` is that of this node's own memory."""

    name: str | bytes
    reads_per_second: float
    writes_per_second: float
    hit_ratio: float


class KeyUsage(Record):
    """The calls of one key. `key` is bytes if it is not valid UTF-8."""

    key: str | bytes
    reads_per_second: float
    writes_per_second: float


class PrefixUsage(Record):
    """An item of a list of keys, and the number of matching values that this node has stored."""

    list: str
    prefix: str | bytes
    matches: int


class Usage(Record):
    """Estimates from a sample of the calls of about the last minute, the most frequent first."""

    kinds: list[KindUsage]
    hot_keys: list[KeyUsage]
    prefixes: list[PrefixUsage]


class Problem(Record):
    """`code` is a stable word for alerts, and `text` says what to do."""

    code: str
    text: str


class Health(Record):
    """`ready` suits a readiness probe. `problems` is empty in health. `member` is that of a follower."""

    ready: bool
    caught_up: bool
    warm: bool
    joining: bool
    followers: int
    member: str
    problems: list[Problem]


class Why(Record):
    """The write of a key that won on this node, or why the key is not served. `str()` gives one line."""

    state: str
    came: str
    writer: str
    region: str
    written: float
    expires: float
    text: str

    def __str__(self) -> str:
        return self.text


class Found(Record):
    """An entry that a scan has found. `key` is bytes if it is not valid UTF-8."""

    key: Any
    ttl: float
    size: int


class Event(Record):
    """A change on this node.

    `kind` is "set", "erased", "expired", "evicted", "cleared", or "overrun" if events were lost. `key` is
    None for the last two, and for another node's erase of a key that this node did not hold. `has_value` is
    True if this node got and decoded the value of a "set". `local` is True if the event began on this node.
    """

    kind: str
    key: Any
    value: Any
    has_value: bool
    local: bool


def event(fields: dict[str, Any], value: Any, has_value: bool) -> Event:
    return Event(fields, kind=_EVENT_KINDS[fields["kind"]], value=value, has_value=has_value)


def member(fields: dict[str, Any]) -> Member:
    return Member(fields, state=_MEMBER_STATES[fields["state"]])


def health(fields: dict[str, Any]) -> Health:
    return Health(fields, problems=[Problem(each) for each in fields["problems"]])


def why(fields: dict[str, Any]) -> Why:
    return Why(fields, state=_WHY_STATES[fields["state"]], came=_WHY_CAME[fields["came"]])
