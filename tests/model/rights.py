#!/usr/bin/env python3
"""tests/model/rights.py [RULE [FIRST LAST]]: the right to load one key, in a region of a few nodes that die and stall.

Readers come to all nodes. Loaders are quick or slow, and may return nothing or throw; a value soon expires.
Without arguments: all rules together keep every promise for all seeds, and each rule is missed by some seed when it is
left out. With RULE only that rule is left out. Status 1 otherwise.
Versions, clears and links without room are not part of this model.

The promises:
  single   no node is given the right beside a holder. Two cases are excused, until no right is left: a node stalls, or
           a node died within a second and the node that is given the right had yet to be told of the holder;
  long     a node waits for LOAD_WAIT at most;
  idle     a node waits for IDLE at most while no node has the right;
  loads    a node waits for two loads of others at most, while no node has failed;
  fresh    a node takes "nothing" only from a load that began after it asked;
  herd     800 readers at 8 nodes cause one load, and all are served, when nothing fails.

The rules:
  right    a keeper gives the right to one node at a time, and the others queue;
  value    the holder's value goes to all nodes that wait;
  nothing  a load without a value ends the right;
  round    the nodes in the queue when the right is given take that load's result, stored or not;
  later    nodes that ask after that do not;
  rejoins  a node that cannot use the value of one load joins the round of the next, even if that has begun;
  throws   an exception releases all nodes that wait;
  link     the loss of the holder's link ends it;
  age      LOAD_WAIT ends it;
  wait     a node that has waited for LOAD_WAIT loads without the right;
  words    nodes that wait are told so every FETCH / 2;
  silence  a keeper that says nothing for 3/4 FETCH (after an ask: for FETCH) is left for the next;
  held     the next keeper waits FETCH / 4 for the holder's word if the asking node was told of a holder;
  tells    the holder tells the next keeper when its keeper is gone;
  back     a node that waits no more says so, and gives back a right that comes too late.
"""
import random
import sys

# The rules, each with a promise that is broken without it.
RULES = {"right": "single", "value": "herd", "nothing": "idle", "link": "idle", "age": "idle", "wait": "long",
         "words": "single", "silence": "idle", "held": "single", "tells": "single", "back": "idle",
         "round": "loads", "later": "fresh", "rejoins": "loads", "throws": "loads"}
FETCH, LOAD_WAIT, SECOND, SUSPECT = 24, 192, 96, 288     # in units of about 10 ms
DELAY, NOTICE, KEEPERS = 2, 3, 3                         # NOTICE: until the loss of a link is known, at most
IDLE = 2 * FETCH + 4 * DELAY + NOTICE
NEVER = 1 << 30


class Claim:
    def __init__(self, now, order):
        self.phase, self.is_held, self.order, self.next = "asks", False, order, 0
        self.keeper, self.silent_at, self.over_at, self.begun = None, NEVER, now + LOAD_WAIT, now
        self.lease, self.loads, self.rejoins_at = None, 0, None

    def has_right(self):
        return self.phase in ("holds", "forlorn")


class Right:
    def __init__(self, holder, until, next_word):
        self.holder, self.until, self.next_word, self.queue = holder, until, next_word, []
        self.is_given_up = False
        self.lease, self.asked, self.round = None, {}, {}  # asked, round: by node, the claim that it has made


class Node:
    def __init__(self, world, number):
        self.world, self.number, self.gone, self.asked_at = world, number, set(), {}
        self.claim = self.right = self.load = None       # a load: (when it ends, its result, when it began)
        self.expires, self.readers, self.idle = 0, 0, 0

    def has(self, rule):
        return self.world.without != rule

    def serves(self):
        return self.expires > self.world.time

    # As a node that wants to load.
    def read(self):
        self.readers += 1
        if self.serves():
            self.serve()
        elif self.claim is None and self.load is None:
            self.claim = Claim(self.world.time, [n for n in self.world.ranked if n not in self.gone][:KEEPERS])
            self.ask()

    def ask(self):
        claim, now = self.claim, self.world.time
        claim.phase = "asks"
        while claim.next < len(claim.order):
            who = claim.order[claim.next]
            if who in self.gone or now - self.asked_at.get(who, now) >= FETCH:
                claim.next += 1
                continue
            claim.keeper, claim.silent_at = who, now + FETCH
            if who != self.number:
                self.asked_at.setdefault(who, now)
            return self.say(who, "ask", (claim.is_held, claim, claim.rejoins_at == who))
        self.load_alone()

    def load_alone(self):
        self.claim, self.load = None, self.world.new_load()

    def serve(self):
        self.world.served, self.readers = self.world.served + self.readers, 0

    def answered(self, keeper, kind, extra):
        claim, now = self.claim, self.world.time
        if claim is None or claim.keeper != keeper or claim.has_right():
            if kind == "granted" and (claim is None or claim.keeper != keeper) and self.has("back"):
                self.say(keeper, "ends", 0)
        elif kind == "granted":
            if extra[0] is not claim:
                return
            self.world.note_grant(self)
            claim.lease = extra[1]
            claim.phase, claim.over_at = "holds", now + LOAD_WAIT
            self.load = self.world.new_load()
        elif kind == "result":
            for_claim, (_, result, began) = extra
            if for_claim is not claim:
                return
            if result == "throws":
                return self.load_alone()
            if began < claim.begun:
                self.world.broken.add("fresh")
            self.claim = None
            self.serve()
        elif kind == "queued":
            claim.is_held, claim.phase = True, "waits"
            claim.silent_at = NEVER if keeper == self.number else now + FETCH * 3 // 4
        else:
            expires, for_claim, in_round = extra
            if for_claim is claim and self.has("rejoins"):
                claim.rejoins_at = keeper
            claim.is_held = False
            self.expires = max(self.expires, expires)
            if self.serves() or in_round is claim:
                self.claim = None
                self.serve()
            else:
                self.ask()

    def end_load(self):
        if self.load[1] == "value":
            self.expires = self.world.time + self.world.lifetime()
        load, self.load = self.load, None
        self.serve()
        if self.claim is not None:
            self.world.note_load(load)
            self.give_up_right(load)

    def give_up_right(self, load=None):
        keeper, lease, self.claim = self.claim.keeper, self.claim.lease, None
        if keeper is not None and load is not None and load[1] != "value":
            self.say(keeper, "loaded", (lease, load))    # in the protocol, a part of "ends"
        if keeper is not None:
            self.say(keeper, "ends", self.expires if self.serves() else 0)
        if keeper != self.number:
            self.take_end(self.number, self.expires if self.serves() else 0)

    def review_claim(self):
        claim, now = self.claim, self.world.time
        if claim.has_right():
            if now >= claim.over_at:
                self.give_up_right()                     # the load goes on, without it
            elif claim.phase == "forlorn":
                self.tell_next_keeper()
        elif now >= claim.over_at and self.has("wait"):
            if self.has("back"):
                self.say(claim.keeper, "ends", 0)
            self.load_alone()
        elif now >= claim.silent_at and (self.has("silence") or claim.silent_at == 0):
            claim.next += 1
            self.ask()

    def tell_next_keeper(self):
        claim = self.claim
        claim.phase, claim.keeper = "holds", None
        claim.next += 1
        while claim.next < len(claim.order) and claim.order[claim.next] in self.gone:
            claim.next += 1
        if claim.next < len(claim.order):
            claim.keeper = claim.order[claim.next]
            if self.has("tells"):
                self.say(claim.keeper, "holds", 0)

    # As a keeper.
    def take_ask(self, who, is_held, claim, rejoins):
        if self.claim is not None and self.claim.has_right():
            self.take_holder(self.number)                # by the word of another keeper, which others found gone
        right, now = self.right, self.world.time
        if self.serves():
            return self.say(who, "value", (self.expires, claim if right is None else None, None))
        if right is None and not (is_held and self.has("held")) or not self.has("right"):
            self.right = Right(None, 0, 0)
            self.right.asked[who] = claim
            return self.grant(who)
        if right is None:
            right = self.right = Right(None, now + FETCH // 4, now + FETCH // 4)
        right.asked[who] = claim
        if right.holder == who:
            return self.say(who, "granted", (claim, right.lease))
        if rejoins:
            right.round[who] = claim
        if who not in right.queue:
            right.queue.append(who)
        self.say(who, "queued", 0)

    def grant(self, who):
        right, now = self.right, self.world.time
        right.holder, right.until, right.is_given_up = who, now + LOAD_WAIT, False
        if not right.queue:
            right.next_word = now + FETCH // 2
        right.lease = object()
        right.round = {each: right.asked[each] for each in right.queue} if self.has("round") else {}
        self.say(who, "granted", (right.asked[who], right.lease))

    def take_result(self, who, lease, load):
        right = self.right
        if right is None or right.holder != who:
            return
        if load[1] == "throws":
            takers = right.asked if self.has("throws") else {}
        elif lease is None or lease is not right.lease:
            return
        else:
            takers = right.round if self.has("later") else right.asked
        for each in [each for each in right.queue if takers.get(each) is right.asked[each]]:
            right.queue.remove(each)
            self.say(each, "result", (right.asked[each], load))

    def take_holder(self, who):
        if self.right is None:
            self.right = Right(None, 0, 0)
        if self.right.holder is None:
            self.right.holder, self.right.until = who, self.world.time + LOAD_WAIT
            self.right.next_word = self.world.time + FETCH // 2

    def take_end(self, who, expires):
        right = self.right
        self.expires = max(self.expires, expires if self.has("value") else 0)
        if right is None:
            return
        right.queue = [each for each in right.queue if each != who]
        is_holder, in_round = right.holder == who, right.round
        if expires and self.has("value"):
            waiting, right.queue = right.queue, []
            for each in waiting:
                claims = (right.asked[each], in_round.get(each)) if is_holder else (None, None)
                self.say(each, "value", (expires, *claims))
        if right.holder == who and (expires or self.has("nothing")):
            self.pass_right()

    def pass_right(self):
        while self.right.queue:
            who = self.right.queue.pop(0)
            if not self.serves():
                return self.grant(who)
            self.say(who, "value", (self.expires, self.right.asked[who], None))
        self.right = None

    def review_right(self):
        right, now = self.right, self.world.time
        is_over = now >= right.until and (self.has("age") or right.holder is None)
        if right.is_given_up or is_over:
            self.pass_right()
        elif right.queue and now >= right.next_word:
            right.next_word = now + FETCH // 2
            for who in right.queue if self.has("words") else ():
                self.say(who, "queued", 0)

    def say(self, who, kind, extra):
        if who == self.number:
            self.hear(who, kind, extra)
        else:
            self.world.send(self.number, who, kind, extra)

    def hear(self, who, kind, extra):
        self.asked_at.pop(who, None)
        if kind == "ask":
            self.take_ask(who, *extra)
        elif kind == "loaded":
            self.take_result(who, *extra)
        elif kind == "holds":
            self.take_holder(who)
        elif kind == "ends":
            self.take_end(who, extra)
        else:
            self.answered(who, kind, extra)

    def forget(self, who):
        self.gone.add(who)
        if self.claim is not None and self.claim.keeper == who:
            self.claim.phase = "forlorn" if self.claim.has_right() else self.claim.phase
            self.claim.silent_at = 0
        if self.right is not None:
            self.right.queue = [each for each in self.right.queue if each != who]
            if self.right.holder == who and self.has("link"):
                self.right.is_given_up = True

    def wake(self):
        if self.load is not None and self.world.time >= self.load[0]:
            self.end_load()
        if self.claim is not None:
            self.review_claim()
        if self.right is not None:
            self.review_right()


class World:
    def __init__(self, seed, without, size=0):
        self.random, self.without, self.time, self.fails = random.Random(seed), without, 0, not size
        self.nodes = [Node(self, n) for n in range(size or self.random.choice((4, 5, 6)))]
        self.ranked = self.random.sample(range(len(self.nodes)), len(self.nodes))
        self.links, self.notices, self.broken = {}, [], set()
        self.died_at, self.loads, self.served = -NEVER, 0, 0
        self.stopped = {}                                # nodes that died: False; that stalled: True
        self.is_excused, self.excused_until = False, 0

    def new_load(self):
        self.loads += 1
        takes, chance = self.random.randint(5, 70), self.random.random()
        if self.fails and chance < 0.1:
            takes = self.random.randint(LOAD_WAIT, 2 * LOAD_WAIT)
        result = "value" if not self.fails or chance < 0.5 else "nothing" if chance < 0.8 else "throws"
        return self.time + takes, result, self.time

    def note_load(self, load):
        """Counts a load for the nodes that have waited for it for longer than some messages take."""
        for claim in [n.claim for n in self.nodes if n.claim and not n.claim.has_right()]:
            claim.loads += self.time - max(claim.begun, load[2]) > 4 * DELAY
            if claim.loads > 2 and not self.stopped:
                self.broken.add("loads")

    def lifetime(self):
        return max(1, self.random.randint(-30, 60)) if self.fails else NEVER

    def send(self, from_, to, kind, extra):
        queue = self.links.setdefault((from_, to), [])
        due = self.time + self.random.randint(1, DELAY)
        queue.append((max(due, queue[-1][0] if queue else 0), kind, extra))

    def deliver(self):
        for (from_, to), queue in list(self.links.items()):
            while queue and queue[0][0] <= self.time:
                _, kind, extra = queue.pop(0)
                if to not in self.stopped and from_ not in self.nodes[to].gone:
                    self.nodes[to].hear(from_, kind, extra)

    def fail(self):
        """A node dies, or stalls: then its links stand for a while."""
        who = self.ranked[self.random.choice((0, 0, 0, 1, 2, 3))]
        if who in self.stopped or len(self.stopped) == 2:
            return
        self.stopped[who] = stalls = self.random.random() < 0.3
        self.died_at, after = self.time, SUSPECT if stalls else 0
        if stalls:
            self.excuse(SUSPECT + NOTICE)
        for node in self.nodes:
            self.notices.append((self.time + after + self.random.randint(1, NOTICE), node, who))

    def excuse(self, lasts):
        self.is_excused, self.excused_until = True, max(self.excused_until, self.time + lasts)

    def holders(self):
        return [n for n in self.nodes if n.claim and n.claim.has_right() and self.stopped.get(n.number) is not False]

    def is_given(self):
        """Whether a node holds a right, or has stalled and was given one."""
        rights = [n.right for n in self.nodes if n.right and n.number not in self.stopped]
        return self.holders() or any(self.stopped.get(r.holder) and r.until > self.time for r in rights)

    def note_grant(self, node):
        # The keeper counts the age from when it gave the right, which is up to DELAY earlier.
        if self.is_excused or not any(n.claim.over_at - self.time > DELAY for n in self.holders()):
            return
        if self.time - self.died_at < SECOND and not node.claim.is_held:
            self.is_excused = True
        else:
            self.broken.add("single")

    def look(self):
        is_given = self.is_given()
        if not is_given and self.time >= self.excused_until:
            self.is_excused = False
        for node in self.nodes:
            waits = node.claim is not None and not node.claim.has_right() and node.number not in self.stopped
            node.idle = node.idle + 1 if waits and not is_given else 0
            if node.idle > IDLE:
                self.broken.add("idle")
            if waits and self.time - node.claim.begun > LOAD_WAIT:
                self.broken.add("long")

    def step(self):
        self.time += 1
        for due, node, who in self.notices:
            if due == self.time:
                node.forget(who)
        self.deliver()
        for node in self.nodes:
            if node.number not in self.stopped:
                node.wake()
        self.look()


def history(seed, without):
    """The promises that a random history breaks."""
    world = World(seed, without)
    busy = world.random.choice((0.02, 0.1))
    may_fail = world.random.choice((0, 0.002, 0.01))
    while world.time < 4 * LOAD_WAIT and not world.broken:
        for node in world.nodes:
            if node.number not in world.stopped and world.random.random() < busy:
                node.read()
        if world.random.random() < may_fail:
            world.fail()
        world.step()
    return world.broken


def herd(seed, without):
    world = World(seed, without, size=8)
    arrivals = sorted((world.random.randint(1, FETCH * 2), n) for n in range(8) for _ in range(100))
    while world.time < 2 * LOAD_WAIT and world.served < 800:
        while arrivals and arrivals[0][0] <= world.time:
            world.nodes[arrivals.pop(0)[1]].read()
        world.step()
    return world.broken | (set() if (world.loads, world.served) == (1, 800) else {"herd"})


def main():
    rules = sys.argv[1:2] or ["", *RULES]
    first, last = (int(word) for word in sys.argv[2:4]) if len(sys.argv) > 3 else (0, 299)
    status = 0
    for rule in rules:
        seeds = {}
        for seed in range(first, last + 1):
            for promise in history(seed, rule) | (herd(seed, rule) if seed % 10 == 0 else set()):
                seeds.setdefault(promise, seed)
            if rule and RULES[rule] in seeds:
                break
        print(f"without {rule}:" if rule else f"all rules, seeds {first} to {last}:",
              ", ".join(f"{p} broken by seed {s}" for p, s in sorted(seeds.items())) or "nothing is broken")
        status |= bool(seeds) if not rule else RULES[rule] not in seeds
    return status


sys.exit(main())
