"""Times a call and its peer in alternating turns, and checks that each turn did its work."""
import dataclasses
import itertools
import statistics
import time

from rig import Failed
from works import WORKS, Case, Keys

TURNS = 5
TURN_SECONDS = 0.002
REPEATED_KEYS = 100
# A full cache evicts approximately, so it may lose this share of the keys that a turn expects.
EVICTED_SHARE = 0.25


@dataclasses.dataclass(frozen=True)
class Row:
    call: str
    work: str
    case: Case

    @property
    def name(self):
        return f"{self.call} ({self.case.name})" if self.case.name else self.call


def rows_of(subject, role):
    """Returns the rows in the order in which they must run."""
    rows = [Row(call, work, case) for call, work in subject.calls.items() if WORKS[work].refused_by != role
            for case in WORKS[work].cases]
    return sorted(rows, key=lambda row: (row.case.keys, row.case.writes))


class Player:
    """Fills the cache of one subject, and takes that subject's turns."""

    def __init__(self, label, subject, shape, draw):
        self.label, self.subject, self._shape, self._draw = label, subject, shape, draw
        self._numbers = itertools.count()
        self._held = self._unused_keys(shape.held_keys)
        self._repeated = []

    def fill(self, ballast):
        if ballast:
            self._do("set_many", self._unused_keys(ballast))
        self._do("set_many", self._held)
        # A follower keeps copies of the keys that it reads.
        self._do("read_many", self._held)

    def warm_up(self, call, row, seconds):
        """Takes growing turns, whose times are discarded. Returns the number of calls that last `seconds`."""
        work = WORKS[row.work]
        is_used = row.case.keys in (Keys.HELD, Keys.REPEATED)
        most = (self._shape.most_used_keys if is_used else self._shape.most_unused_keys) // work.width
        least = min(1 if work.may_be_slow else self.subject.least_calls, most)
        if row.case.keys == Keys.REPEATED:
            self._repeated = self._unused_keys(REPEATED_KEYS)
            self.subject.run(call, self._repeated, work.width, writes=True)

        calls = least
        while True:
            _, elapsed = self.take_turn(call, row, calls)
            if calls == most or elapsed > seconds / 2:
                return max(least, min(round(calls * seconds / elapsed), most))
            calls = min(calls * 8, most)

    def take_turn(self, call, row, calls):
        """Returns the CPU time of one call in ns, and the duration of the turn in seconds."""
        width = WORKS[row.work].width
        keys = self._keys_for(row.case, calls * width)
        start = time.perf_counter()
        cpu_time, counted = self.subject.run(call, keys, width, row.case.writes)
        elapsed = time.perf_counter() - start
        self._check(call, counted, len(keys) if row.case.counts else 0, len(keys))
        if row.case.keys in (Keys.PREPARED, Keys.NEW) and not self._shape.is_full:
            self._do("erase_many", keys)  # The cache keeps its size and its room.
        return cpu_time / calls, elapsed

    def _keys_for(self, case, count):
        match case.keys:
            case Keys.HELD:
                return self._cycle(self._held, count)
            case Keys.REPEATED:
                return self._cycle(self._repeated, count)
            case Keys.PREPARED:
                keys = self._unused_keys(count)
                self._check(case.prepared_by, self._do(case.prepared_by, keys), count, count)
                if case.prepared_by == "set_many":
                    # An erase of the library does not say whether it found its key.
                    self._check("read_many", self._do("read_many", keys), count, count)
                return keys
            case Keys.ABSENT | Keys.NEW | Keys.SWEEPING:
                return self._unused_keys(count)

    def _cycle(self, keys, count):
        """Returns keys in random order, and repeats them only if there are too few."""
        chosen = self._draw.sample(keys, min(count, len(keys)))
        return list(itertools.islice(itertools.cycle(chosen), count))

    def _unused_keys(self, count):
        return [f"key:{number:09}" for number in itertools.islice(self._numbers, count)]

    def _do(self, work, keys):
        width = WORKS[work].width
        _, counted = self.subject.run(self.subject.call_for(work), keys, width, writes=work != "read_many")
        return counted

    def _check(self, call, counted, expected, keys):
        if abs(counted - expected) > (EVICTED_SHARE * keys if self._shape.is_full else 0):
            raise Failed(f"{self.label}'s {call} counted {counted} of {keys} keys instead of {expected}")


def compare(row, ours, peer, is_smoke):
    """Returns geolru's time, the peer's time and their ratio. The last two are None without a peer."""
    sides = [(ours, row.call)]
    if peer_call := peer.subject.peer_of(row.call, row.work):
        sides.append((peer, peer_call))
    turns, seconds = (1, 0) if is_smoke else (TURNS, TURN_SECONDS)
    sized = [(player, call, player.warm_up(call, row, seconds)) for player, call in sides]
    times = [[player.take_turn(call, row, calls)[0] for player, call, calls in sized] for _ in range(turns)]

    medians = [statistics.median(side) for side in zip(*times)]
    if not peer_call:
        return medians[0], None, None
    return *medians, statistics.median(our_time / peer_time for our_time, peer_time in times)
