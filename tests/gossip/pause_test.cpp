// tests/gossip/pause_test.cpp – how renewals go round a paused member, and what a node doubts after its own pause.
#include "tests/gossip/hedging.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

struct Pausing : Hedging {
  static crdt::Operation renewal(Ms ttl) {
    return {.key = "session", .action = crdt::Operation::Action::expire, .ttl = ttl};
  }

  Pausing() {
    wires.set(*third, "session", "Ada", 1min);
    wires.run(1s);
  }
  CallId touch(Ms ttl) {
    const CallId id{++last_id};
    wires.act(*follower, [&](Engine& engine, Now at) {
      as_follower(engine).delegate(at, {id, renewal(ttl), {.timeout = 2s, .is_alone = true}},
                                   forwarded::Decide{});
    });
    return id;
  }
  Ms ttl_on(Node& node) { return node.store->ttl("session", wires.wall(node)).value_or(0ms); }
  void pause(Node& node, Ms length) {
    wires.suspend(node);
    wires.run(length);
    wires.suspend(node, false);
  }
  bool is_trusted(const Node& node) const { return wires.steady <= node.engine->trusted_until(); }
  Ms time_to_trust(const Node& node) {
    const SteadyMs began = wires.steady;
    REQUIRE(wires.run_until([&] { return is_trusted(node); }));
    return wires.steady - began;
  }
};

TEST_CASE_METHOD(Pausing, "pause: a touch moves to the second member", "[follow]") {
  wires.suspend(*first);
  CHECK(outcome_of(touch(30min), 40ms) == Outcome::written);
  wires.run(10ms);
  CHECK(ttl_on(*third) > 29min);
}

TEST_CASE_METHOD(Pausing, "pause: a moved touch undoes no logout", "[follow]") {
  wires.suspend(*first);
  const bool is_own = GENERATE(true, false);
  const CallId touched = touch(30min);
  if (is_own) {
    delegate({}, forwarded::Erase{{third->store->hash("session")}});
  } else {
    wires.erase(*third, "session");
  }
  wires.run(200ms);
  wires.suspend(*first, false);
  CHECK(outcome_of(touched));
  wires.run(1s);
  for (Node* node : {first, second, third}) CHECK(wires.get(*node, "session") == "-");
}

TEST_CASE_METHOD(Pausing, "pause: a follower's later write beats its moved touch", "[follow]") {
  wires.suspend(*first);
  touch(30min);
  wires.run(GENERATE(0ms, 27ms, 100ms));
  if (GENERATE(true, false)) {
    touch(5min);
  } else {
    delegate({.key = "session", .value = "Grace", .ttl = 5min}, forwarded::Set{});
  }
  wires.run(GENERATE(1ms, 100ms));
  wires.suspend(*first, false);
  wires.run(1s);
  for (Node* node : {first, second, third}) {
    CHECK(ttl_on(*node) > 4min);
    CHECK(ttl_on(*node) <= 5min);
  }
}

TEST_CASE_METHOD(Pausing, "pause: a set that is repeated at the next member beats a moved touch",
                 "[follow]") {
  second->wall_offset = GENERATE(0ms, 20ms);
  wires.suspend(*first);
  const CallId touched = touch(30min);
  if (GENERATE(true, false)) REQUIRE(outcome_of(touched) == Outcome::written);
  set("session", "Grace");
  wires.run(5s);
  for (Node* node : {second, third}) CHECK(wires.get(*node, "session") == "Grace");
}

TEST_CASE_METHOD(Pausing, "pause: a renewal outwaits a short pause of its decider, and not again",
                 "[decide]") {
  const auto decides = [](const Node* node) { return node->member().decides(node->store->hash("session")); };
  Node& decider = decides(first) ? *first : decides(second) ? *second : *third;
  Node& caller = &decider == first ? *second : *first;
  const Ms timeout = GENERATE(100ms, 2'000ms);
  wires.suspend(decider);
  for (const auto& [least, most] : {std::pair{200ms, 225ms}, std::pair{0ms, 1ms}}) {
    const SteadyMs began = wires.steady;
    std::optional<Decision> decision;
    wires.act(caller, [&](Engine& engine, Now at) {
      decision = engine.decide(at, {CallId{++last_id}, renewal(30min), {.timeout = timeout}});
    });
    if (!decision) REQUIRE(wires.run_until([&] { return !caller.decisions.empty(); }));
    CHECK((decision ? *decision : std::exchange(caller.decisions, {}).front()).outcome <= Outcome::kept);
    CHECK(wires.steady - began >= least);
    CHECK(wires.steady - began <= most);
  }
  CHECK(ttl_on(caller) > 29min);
}

TEST_CASE_METHOD(Pausing, "pause: a decider in doubt holds up only the calls on sessions", "[decide]") {
  const std::string prefix = GENERATE("session", "counter");
  std::string key = prefix;
  while (!first->member().decides(first->store->hash(key))) key += 'x';
  wires.suspend(*first);
  wires.run(400ms);
  wires.suspend(*first, false);
  wires.act(*second, [&](Engine& engine, Now at) {
    const crdt::Operation increment{
        .key = key, .action = crdt::Operation::Action::increment, .amount = 1, .ttl = hour};
    REQUIRE_FALSE(engine.decide(at, {CallId{++last_id}, increment, {.timeout = 2s}}));
  });
  wires.run(2 * wires.latency);
  CHECK(second->decisions.empty() == (prefix == "session"));
}

TEST_CASE_METHOD(Pausing, "pause: a node doubts for about a round trip after a stall", "[follow]") {
  Node& node = GENERATE(true, false) ? *first : *follower;
  CHECK_FALSE(wires.run_until([&] { return !is_trusted(node); }, 2s));
  pause(node, 300ms);
  CHECK_FALSE(is_trusted(node));
  const Ms took = time_to_trust(node);
  CHECK(took >= 2 * wires.latency);
  CHECK(took <= 20ms);
}

TEST_CASE_METHOD(Pausing, "pause: a follower that has acknowledged old notices probes twice", "[follow]") {
  REQUIRE(read("session") == "Ada");
  const std::size_t probes = sent_to<forwarded::Probe>(*first);
  wires.suspend(*follower);
  wires.erase(*third, "session");
  pause(*follower, 300ms);
  time_to_trust(*follower);
  CHECK(sent_to<forwarded::Probe>(*first) == probes + 2);
}

TEST_CASE_METHOD(Pausing, "pause: a neighbour that has crashed meanwhile is not awaited", "[follow]") {
  wires.suspend(*first);
  wires.cut(*second, *third);
  wires.run(300ms);
  wires.cut(*second, *first);
  wires.suspend(*first, false);
  CHECK(time_to_trust(*first) <= 50ms);
}

TEST_CASE_METHOD(Pausing, "pause: one neighbour's answer excuses the other", "[follow]") {
  wires.suspend(*first);
  wires.suspend(*second);
  wires.run(300ms);
  wires.suspend(*first, false);
  CHECK(time_to_trust(*first) <= 20ms);
}

TEST_CASE_METHOD(Pausing, "pause: a member whose neighbours are silent goes on within a second", "[follow]") {
  const auto [stall, doubt_max] = GENERATE(std::pair{300ms, 740ms}, std::pair{2'000ms, 1'001ms});
  wires.suspend(*second);
  wires.suspend(*third);
  pause(*first, stall);
  const Ms took = time_to_trust(*first);
  CHECK(took >= 600ms);
  CHECK(took <= doubt_max);
}

TEST_CASE_METHOD(Pausing, "pause: after a long stall, writes take a new link if the old one is dead",
                 "[follow]") {
  pause(*follower, 4s);
  const bool is_dead = GENERATE(true, false);
  if (is_dead) mute_first();
  set("k", "1");
  CHECK(outcome_of(set("k", "2"), is_dead ? 600ms : 10ms) == Outcome::written);
  wires.run(10ms);
  CHECK(wires.get(*third, "k") == "2");
}

/// The follower has a copy of "k", and none of "other".
struct DoubtedCopy : Pausing {
  DoubtedCopy() {
    write(*first, "k", "copy");
    write(*third, "other", "v");
    REQUIRE(read("k") == "copy");
    wires.run(2s);
  }
  void doubt_member() {
    wires.suspend(*first);
    REQUIRE(read("other") == "v");
    wires.run(100ms);
    REQUIRE(read("other") == "v");
    REQUIRE_FALSE(is_trusted(*follower));
  }
};

TEST_CASE_METHOD(DoubtedCopy, "pause: a read of a copy is hedged behind a pending erase of a tag",
                 "[follow]") {
  doubt_member();
  write(*third, "k", "newer");
  delegate({}, forwarded::Erase{{crdt::tag_hash(follower->store->tag("unrelated"))}});
  CHECK(read("k", {}, 10ms) == "newer");
  CHECK(read("other") == "waits");
}

TEST_CASE_METHOD(DoubtedCopy,
                 "pause: the copy answers a plain read or load after 25 ms without a hedge's value",
                 "[follow]") {
  doubt_member();
  wires.suspend(*second);
  CHECK(read("k", {}, 20ms) == "waits");
  CHECK(read("k", {}, 30ms) == "copy");
  CHECK(outcome_of(load("k"), 30ms) == Outcome::kept);
  CHECK(read("k", {.patience = 1s}) == "waits");

  wires.suspend(*first, false);
  wires.suspend(*second, false);
  wires.run(1s);
  CHECK(time_to_confirm(*third, "k") < 20ms);  // No load is left open.
}

TEST_CASE_METHOD(DoubtedCopy, "pause: a follower that has stalled itself answers no read from a copy",
                 "[follow]") {
  doubt_member();
  wires.suspend(*second);
  pause(*follower, 150ms);
  CHECK(read("k") == "waits");
}

}  // namespace
}  // namespace geolru::gossip
