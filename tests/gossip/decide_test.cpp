// Atomic calls and confirmed writes between engines. The simulator checks them under random faults.
#include <algorithm>
#include <string>

#include "tests/gossip/deciders.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace decide_test {

using namespace deciders;

TEST_CASE("decide: counts go round a late decider, and the one that was sent is not repeated", "[atomic]") {
  Deciders region;
  const std::string cell = std::string{crdt::cell_prefix} + '\0' + "calls";
  Node &decider = *region.ranked(cell)[0], &caller = *region.ranked(cell)[1];
  region.call(caller, plus_one(cell));
  region.wires.freeze(decider);
  const CallId sent = region.begin(caller, plus_one(cell), {.timeout = 1s});
  region.wires.run(30ms);
  CHECK(region.time_of([&] { CHECK(value_of(region.call(caller, plus_one(cell))) == "2"); }) < 10ms);
  region.wires.freeze(decider, false);
  CHECK(region.await(caller, sent).outcome == Outcome::written);
  region.wires.run(1s);
  CHECK(value_of(region.call(decider, {.key = cell})) == "3");
}

TEST_CASE(
    "decide: a key's first owner decides, without a message for itself and in one round trip for others",
    "[decide]") {
  Deciders region;
  const crdt::KeyHash hash = region.first.store->hash("k");
  CHECK(std::ranges::count_if(region.nodes, [&](Node* node) { return node->member().decides(hash); }) == 1);
  CHECK(region.time_of([&] { CHECK(value_of(region.call(region.first, plus_one("k"))) == "1"); }) == 0ms);
  CHECK(region.time_of([&] { CHECK(value_of(region.call(region.third, plus_one("k"))) == "2"); }) == 2ms);
  CHECK(region.wires.get(region.third, "k") == "2");
  CHECK(region.first.stats().decisions == 2);
}

TEST_CASE("decide: a search of the region shares its round trip with a claim or a call", "[decide]") {
  Deciders region;
  Wires& wires = region.wires;
  Node& node = region.third;
  const auto fetch = [&](FetchRequest::Purpose purpose) {
    wires.fetch(node, "k", {.purpose = purpose});
    REQUIRE(wires.run_until([&] { return !node.fetched.empty(); }));
  };
  SECTION("a fetch") {
    CHECK(region.time_of([&] { fetch(FetchRequest::Purpose::fetch); }) == 2ms);
  }
  SECTION("a load") {
    const bool has_forgotten = GENERATE(false, true);
    if (has_forgotten) node.store->adopt_gc_horizons({{node.origin(), Hlc::at(wires.wall(node) - 60s)}});
    wires.claim(node, "k");
    wires.run(2ms);
    REQUIRE(node.claimed.size() == 1);
    CHECK(region.time_of([&] { fetch(FetchRequest::Purpose::load); }) == 0ms);
    CHECK(node.stats().fetches == (has_forgotten ? 1 : 0));
  }
  SECTION("a confirmed call on a new key, after stubs were forgotten") {
    for (Node* each : region.nodes)
      each->store->adopt_gc_horizons({{node.origin(), Hlc::at(wires.wall(node) - 60s)}});
    CHECK(region.time_of(
              [&] { CHECK(value_of(region.call(node, plus_one("k"), {.confirms = true})) == "1"); }) == 6ms);
  }
}

TEST_CASE("decide: an answer omits a value that the caller has", "[decide]") {
  Deciders region;
  const std::string value(20'000, 'v');
  const auto copies_sent_for = [&](const crdt::Operation& operation) {
    const std::uint64_t before = region.first.stats().bytes_out;
    const Decision decision = region.call(region.third, operation);
    REQUIRE(decision.entry);
    CHECK(decision.entry->value() == value);
    CHECK(decision.entry->is_hash());
    region.wires.run(1s);
    return (region.first.stats().bytes_out - before) / value.size();
  };
  // The stream takes one copy to each neighbour.
  CHECK(copies_sent_for(
            {.key = "k", .action = Action::set, .value = value, .ttl = 60s, .entry = {.is_hash = true}}) ==
        2);
  CHECK(copies_sent_for({.key = "k", .action = Action::expire, .ttl = 90s}) == 2);
}

TEST_CASE("decide: a new TTL returns the decider's value, if the caller has an older one", "[decide]") {
  Deciders region;
  region.call(region.third, {.key = "k", .action = Action::set, .value = "old", .ttl = hour});
  region.wires.run(1s);
  const CallId id = region.begin(
      region.third, {.key = "k", .action = Action::expire, .value = GENERATE("", "new"), .ttl = 90s});
  region.wires.set(region.first, "k", "new");
  CHECK(value_of(region.await(region.third, id)) == "new");
  CHECK(region.wires.get(region.third, "k") == "new");
}

TEST_CASE("decide: a node that is alone in its region decides at once", "[decide]") {
  Wires wires;
  Node& node = wires.add();
  wires.act(node, [](Engine& engine, Now at) {
    CHECK(engine.decide(at, {CallId{1}, plus_one("k")}).value_or(Decision{}).outcome == Outcome::written);
  });
}

TEST_CASE("decide: a call sees a write that has reached its node but not the decider", "[decide]") {
  Deciders region;
  const std::string value(GENERATE(10, 5'000), 'v');
  region.wires.stall(region.second, region.first);
  region.wires.set(region.second, "k", value);
  region.wires.run(5ms);
  const Decision taken =
      region.call(region.third, {.key = "k", .condition = Condition::present, .action = Action::erase});
  REQUIRE(taken.taken);
  CHECK(taken.taken->value() == value);
}

TEST_CASE("decide: a call sees its node's clear, which has not been sent yet", "[decide]") {
  Deciders region;
  region.call(region.third, plus_one("k"));
  region.wires.run(5ms);
  region.third.store->clear(region.wires.wall(region.third));
  CHECK(value_of(region.call(region.third, plus_one("k"))) == "1");
}

TEST_CASE("decide: a value that the decider and the caller have evicted is fetched", "[decide]") {
  Deciders region;
  region.wires.set(region.second, "k", "41");
  region.wires.run(5ms);
  for (Node* node : {&region.first, &region.third}) {
    for (crdt::ScanPoint at; !node->store->drop_unconfirmed(node->store->clock().last(), {}, at, 1'000);) {
    }
    REQUIRE(region.wires.get(*node, "k") == "-");
  }
  CHECK(value_of(region.call(GENERATE(true, false) ? region.first : region.third, plus_one("k"))) == "42");
}

TEST_CASE("decide: a value is absent only once its holder has been silent for 3 s", "[decide]") {
  Deciders region;
  region.wires.set(region.second, "k", "41");
  region.wires.run(5ms);
  for (Node* node : {&region.first, &region.third}) {
    for (crdt::ScanPoint at; !node->store->drop_unconfirmed(node->store->clock().last(), {}, at, 1'000);) {
    }
    region.wires.stall(region.second, *node);
  }
  Node& caller = GENERATE(true, false) ? region.first : region.third;
  const bool may_be_alone = GENERATE(true, false);
  const Reach reach = GENERATE(Reach::automatic, Reach::everywhere);
  for (int i = 0; i < 3; ++i) {  // After the first request, the holder is skipped.
    CHECK(
        region.call(caller, plus_one("k"), {.reach = reach, .alone_if_unreachable = may_be_alone}).outcome ==
        Outcome::unreachable);
  }
  CHECK(value_of(region.call(caller, plus_one("k"), {.timeout = patience_for_takeover})) == "1");
}

TEST_CASE("decide: a neighbour sends a large value in parts, and fetches one before it acts on it",
          "[decide]") {
  Deciders region;
  std::string large(600'000, 'v');
  large[300'000] = large.back() = '!';
  const Decision added = region.call(
      region.third,
      {.key = "k", .condition = Condition::absent, .action = Action::set, .value = large, .ttl = hour});
  CHECK(added.stamp.origin == region.first.store->self());
  CHECK((value_of(added) == large));
  const Decision taken =
      region.call(region.second, {.key = "k", .condition = Condition::present, .action = Action::erase});
  CHECK(taken.stamp.origin == region.first.store->self());
  CHECK((taken.taken && taken.taken->value() == large));
}

TEST_CASE("decide: the decider fetches a value whose holder the caller cannot reach", "[decide]") {
  Deciders region;
  region.wires.set(region.second, "k", "41");
  region.wires.run(5ms);
  for (Node* node : {&region.first, &region.third}) {
    for (crdt::ScanPoint at; !node->store->drop_unconfirmed(node->store->clock().last(), {}, at, 1'000);) {
    }
  }
  region.wires.cut(region.second, region.third);
  CHECK(value_of(region.call(region.third, plus_one("k"))) == "42");
}

TEST_CASE("decide: a request that arrives after its caller has given up is not executed", "[decide]") {
  Deciders region;
  region.wires.run(1s);
  region.wires.stall(region.third, region.first);
  CHECK(region.call(region.third, plus_one("k")).outcome == Outcome::unknown);
  region.wires.stall(region.third, region.first, false);
  region.wires.run(1s);
  CHECK(region.wires.get(region.first, "k") == "-");
}

TEST_CASE("decide: a call whose link is reset is not executed after it has ended", "[decide]") {
  Deciders region;
  region.wires.run(1s);
  region.wires.stall(region.third, region.first);
  const CallId id = region.begin(region.third, plus_one("k"));
  // Only the caller sees the reset, and the request is still on its way to the decider.
  const LinkId link = link_between(region.third, region.first).value().id;
  region.wires.act(region.third, [&](Engine& engine, Now at) { engine.disconnected(at, link, "reset"); });
  CHECK(region.await(region.third, id).outcome == Outcome::unknown);
  region.wires.stall(region.third, region.first, false);
  region.wires.run(1s);
  CHECK(region.wires.get(region.first, "k") == "-");
}

TEST_CASE("decide: a node that has stalled decides again only after its neighbours have yielded",
          "[decide]") {
  Deciders region;
  region.wires.steady += 2'500ms;
  const CallId id = region.begin(region.first, plus_one("k"));
  CHECK_FALSE(Deciders::has_ended(region.first, id));
  CHECK(value_of(region.await(region.first, id)) == "1");
}

TEST_CASE("decide: a node that has stalled does not wait for a neighbour that left meanwhile", "[decide]") {
  Deciders region;
  region.wires.stall(region.first, region.third);
  region.wires.stall(region.third, region.first);
  region.wires.act(region.third, [](Engine& engine, Now at) { engine.leave(at, 100ms); });
  region.wires.run(500ms);
  region.wires.steady += 2'500ms;
  region.wires.cut(region.first, region.third);
  const CallId id = region.begin(region.first, plus_one("k"), {.timeout = patience_for_takeover});
  CHECK(region.wires.run_until([&] { return Deciders::has_ended(region.first, id); }, 1s));
  CHECK(value_of(region.await(region.first, id)) == "1");
}

TEST_CASE("decide: a node that has stalled does not wait for a neighbour that has restarted", "[decide]") {
  Deciders region;
  region.wires.steady += 2'500ms;
  region.wires.stall(region.first, region.third);
  const CallId id = region.begin(region.first, plus_one("k"), {.timeout = patience_for_takeover});
  region.wires.act(region.third, [](Engine& engine, Now at) { engine.leave(at, 0ms); });
  region.wires.run(2ms);
  region.wires.cut(region.first, region.third);
  Setup successor = joining({&region.first}, sharing(roomy()));
  successor.engine.name = "n" + std::to_string(region.third.index + 1);
  successor.engine.advertise = region.third.address();
  region.wires.add(successor);
  region.wires.run(1s);
  int decided = 0;  // The successor has taken some of the keys.
  for (int key = 0; key < 50; ++key)
    decided += region.first.member().decides(region.first.store->hash(std::to_string(key))) ? 1 : 0;
  CHECK(decided != 0);
  CHECK(value_of(region.await(region.first, id)) == "1");
}

TEST_CASE("decide: a call that may decide alone goes to the successor of a silent decider", "[decide]") {
  Deciders region;
  for (const Node* node : {&region.second, &region.third}) {
    region.wires.stall(*node, region.first);
    region.wires.stall(region.first, *node);
  }
  const Decision decision = region.call(region.third, plus_one("k"),
                                        {.timeout = patience_for_takeover, .alone_if_unreachable = true});
  CHECK_FALSE(decision.was_alone);
  CHECK(decision.stamp.origin == region.second.origin());
}

TEST_CASE("decide: a successor waits for the last decision of a node that drains", "[decide]") {
  Deciders region;
  region.wires.stall(region.first, region.second);
  region.wires.stall(region.first, region.third);
  region.call(region.first, plus_one("k"));
  region.wires.act(region.first, [](Engine& engine, Now at) { as_member(engine).drain(at); });
  const CallId id = region.begin(region.second, plus_one("k"));
  region.wires.run(20ms);
  region.wires.stall(region.first, region.second, false);
  CHECK(value_of(region.await(region.second, id)) == "2");
  CHECK(region.second.member().decides(region.first.store->hash("k")));
}

TEST_CASE("decide: a request that crosses the decider's goodbye goes to the successor", "[decide]") {
  Deciders region;
  region.wires.stall(region.third, region.first);
  const CallId id = region.begin(region.third, plus_one("k"));
  region.wires.act(region.first, [](Engine& engine, Now at) { engine.leave(at, 50ms); });
  CHECK(value_of(region.await(region.third, id)) == "1");
  CHECK(region.second.stats().decisions == 1);
}

TEST_CASE("decide: a joining node decides only after every neighbour has yielded", "[decide]") {
  Deciders region;
  Node& joiner = region.wires.add(sharing(joining({&region.first, &region.second, &region.third})));
  region.nodes.push_back(&joiner);
  std::string key = "k";
  while (region.ranked(key)[0] != &joiner || region.ranked(key)[1] != &region.third) key += 'k';
  const crdt::KeyHash hash = joiner.store->hash(key);
  REQUIRE(region.wires.run_until([&] { return streams(joiner, region.third); }));
  region.wires.stall(joiner, region.third);
  for (int i = 0; i < 1'000; ++i) {
    region.wires.run(1ms);
    REQUIRE_FALSE((joiner.member().decides(hash) && region.third.member().decides(hash)));
  }
  region.wires.stall(joiner, region.third, false);
  CHECK(region.wires.run_until([&] { return joiner.member().decides(hash); }, 1s));
}

TEST_CASE("decide: the last node of a region goes on deciding while it drains", "[decide]") {
  Deciders region;
  for (Node* node : region.nodes)
    region.wires.act(*node, [](Engine& engine, Now at) { as_member(engine).drain(at); });
  for (Node* node : region.nodes) CHECK(region.call(*node, plus_one("k")).outcome == Outcome::written);
  CHECK(region.wires.get(*region.nodes.back(), "k") == "3");
}

TEST_CASE("decide: an unanswered call is unknown and is not sent again, and a silent decider gets no more",
          "[decide]") {
  Deciders region;
  region.wires.run(5ms);
  region.wires.stall(region.first, region.third);
  CHECK(region.call(region.third, plus_one("k")).outcome == Outcome::unknown);
  CHECK(region.call(region.third, plus_one("k")).outcome == Outcome::unreachable);
  CHECK(region.wires.get(region.first, "k") == "1");
  CHECK(region.third.stats().atomic_calls_unanswered == 2);
  const Decision alone = region.call(region.third, plus_one("k"), {.alone_if_unreachable = true});
  CHECK((alone.outcome == Outcome::written && alone.was_alone));
}

TEST_CASE("decide: the successor takes over from a decider whose links are lost", "[decide]") {
  Deciders region;
  region.call(region.third, plus_one("k"));
  region.wires.cut(region.first, region.second);
  region.wires.cut(region.first, region.third);
  region.wires.run(1ms);
  CHECK(value_of(region.call(region.third, plus_one("k"))) == "2");
}

TEST_CASE("decide: a swap that has lost gets the next turn, but holds other calls up only briefly",
          "[decide]") {
  Deciders region;
  region.call(region.first, plus_one("k"));
  crdt::Operation swap{
      .key = "k", .condition = Condition::unchanged, .action = Action::amend, .value = "10", .ttl = hour};
  const Decision lost = region.call(region.third, swap);
  REQUIRE(lost.outcome == Outcome::conflict);
  const CallId waiting = region.begin(region.first, plus_one("k"));
  if (GENERATE(true, false)) {
    swap.seen = crdt::identify_entry(lost.entry.get());
    CHECK(region.await(region.third, region.begin(region.third, swap, {}, lost.id)).outcome ==
          Outcome::written);
    CHECK(value_of(region.await(region.first, waiting)) == "11");
  } else {
    CHECK(region.time_of([&] { CHECK(value_of(region.await(region.first, waiting)) == "2"); }) <= 50ms);
  }
}

TEST_CASE("decide: a touch costs a swap only one more attempt, although other calls wait", "[decide]") {
  Deciders region;
  region.call(region.first, plus_one("k"));
  crdt::Operation swap{
      .key = "k", .condition = Condition::unchanged, .action = Action::amend, .value = "10", .ttl = hour};
  const auto retry = [&](const Decision& lost) {
    REQUIRE(lost.outcome == Outcome::conflict);
    swap.seen = crdt::identify_entry(lost.entry.get());
    return region.await(region.third, region.begin(region.third, swap, {}, lost.id));
  };
  const Decision first_loss = region.call(region.third, swap);
  const CallId waiting = region.begin(region.first, plus_one("k"));
  const crdt::Operation touch{.key = "k", .action = Action::expire, .ttl = 60s};
  REQUIRE(region.first.store->execute(touch, {}, region.wires.wall(region.first)).outcome ==
          Outcome::written);
  const Decision second_loss = retry(first_loss);
  CHECK(value_of(region.await(region.first, waiting)) == "2");
  CHECK(retry(second_loss).outcome == Outcome::written);
}

TEST_CASE("decide: a caller that is slower than its reservation gets a longer one", "[decide]") {
  Deciders region;
  crdt::Operation swap{
      .key = "k", .condition = Condition::unchanged, .action = Action::amend, .value = "0", .ttl = hour};
  region.call(region.first, plus_one("k"));
  Decision last = region.call(region.third, swap);
  for (int attempt = 0; attempt < 4 && last.outcome == Outcome::conflict; ++attempt) {
    region.begin(region.second, plus_one("k"));
    region.wires.run(300ms);
    swap.seen = crdt::identify_entry(last.entry.get());
    last = region.await(region.third, region.begin(region.third, swap, {}, last.id));
  }
  CHECK(last.outcome == Outcome::written);
}

TEST_CASE("decide: calls whose answers exceed the decider's send window are all executed once", "[decide]") {
  Deciders region;
  const std::vector<CallId> ids = region.overfill_window_to(region.third);
  for (const LinkView& link : region.first.member().links())
    CHECK(link.unsent <= limits::link_unsent_bytes_max);
  region.wires.stall(region.first, region.third, false);
  for (const CallId id : ids) REQUIRE(region.await(region.third, id).outcome == Outcome::kept);
  CHECK(region.first.engine->stats().decisions == 1 + ids.size());
}

TEST_CASE("decide: calls beyond the limit are refused at once", "[decide]") {
  Deciders region;
  region.wires.stall(region.third, region.first);
  for (std::size_t i = 0; i < limits::atomic_calls_max; ++i) region.begin(region.third, plus_one("k"));
  CHECK(region.third.decisions.empty());
  CHECK(Deciders::has_ended(region.third, region.begin(region.third, plus_one("k"))));
  CHECK(region.third.engine->check().empty());
}

TEST_CASE("confirm: a write is on every neighbour after one round trip", "[decide]") {
  Deciders region;
  const Stamp write = region.wires.set(region.third, "k", "v");
  CHECK(region.time_of([&] { CHECK(region.confirm(region.third, write)); }) == 2ms);
  for (Node* node : region.nodes) CHECK(region.wires.get(*node, "k") == "v");
}

TEST_CASE("confirm: a silent neighbour is waited for once, and again after it has caught up", "[decide]") {
  Deciders region;
  const auto write = [&] { return region.confirm(region.third, region.wires.set(region.third, "k", "v")); };
  region.wires.stall(region.third, region.second);
  CHECK(region.time_of([&] { CHECK_FALSE(write()); }) == 250ms);
  CHECK(region.time_of([&] { CHECK_FALSE(write()); }) <= 2ms);
  CHECK(region.third.stats().confirmations_skipped == 2);
  region.wires.stall(region.third, region.second, false);
  region.wires.run(20ms);
  CHECK(write());
}

TEST_CASE("confirm: only a late neighbour is asked again, and is reported if that recurs", "[decide]") {
  Deciders region;
  const auto is_reported = [&] {
    const Health health = region.first.engine->health(region.wires.now(region.first));
    return std::ranges::count(health.problems, "neighbour_slow", &Problem::code) == 1;
  };
  for (int i = 0; i < 5; ++i) {
    CHECK_FALSE(is_reported());
    region.wires.stall(region.second, region.first);
    const Stamp write = region.wires.set(region.first, "k", "v");
    const std::uint64_t frames = region.third.stats().frames_in;
    region.wires.act(region.first, [&](Engine& engine, Now at) {
      REQUIRE_FALSE(engine.wait(at, CallId{++region.last_id}, {write}));
    });
    region.wires.run(190ms);
    CHECK(region.third.stats().frames_in - frames <= 6);
    region.wires.stall(region.second, region.first, false);
    region.wires.run(100ms);
    CHECK(region.first.confirmed.back().is_everywhere);
  }
  CHECK(is_reported());
  region.wires.run(30s);
  CHECK_FALSE(is_reported());
}

/// Adds a node that has copied the region's values, but cannot complete its link with `third`.
Node& add_joiner(Deciders& region) {
  region.wires.set(region.first, "k", "old");
  Node& joiner = region.wires.add(sharing(joining({&region.first})));
  region.wires.stall(region.third, joiner);
  region.wires.run(100ms);
  REQUIRE(joiner.store->peek(joiner.store->hash("k")));
  REQUIRE_FALSE(joiner.engine->is_ready(region.wires.now(joiner)));
  return joiner;
}

TEST_CASE("admission: a joiner is not waited for, and serves no value that may have been replaced",
          "[decide]") {
  Deciders region;
  Node& joiner = add_joiner(region);
  region.wires.stall(region.second, joiner);
  CHECK(region.time_of([&] {
    CHECK(region.confirm(region.second, region.wires.set(region.second, "k", "new")));
  }) < 5ms);
  CHECK(region.wires.get(joiner, "k") == "-");
  CHECK_FALSE(joiner.store->get_unused("k", region.wires.wall(joiner)));
  region.wires.set(joiner, "own", "v");
  CHECK(region.wires.get(joiner, "own") == "v");

  region.wires.fetch(joiner, "k");
  region.wires.run(5ms);
  REQUIRE(joiner.fetched.size() == 1);
  REQUIRE(joiner.fetched.front().record.block);
  CHECK(joiner.fetched.front().record.block->value() == "new");
}

TEST_CASE("admission: a ready node has every earlier write, and confirms the next promptly", "[decide]") {
  Deciders region;
  Node& joiner = add_joiner(region);
  region.wires.set(region.third, "k", "new");
  region.wires.stall(region.third, joiner, false);
  REQUIRE(region.wires.run_until([&] { return joiner.engine->is_ready(region.wires.now(joiner)); }, 100ms));
  CHECK(region.wires.get(joiner, "k") == "new");
  for (Node* node : region.nodes) {
    CHECK(region.time_of([&] { CHECK(region.confirm(*node, region.wires.erase(*node, "k"))); }) < 5ms);
    CHECK(region.wires.get(joiner, "k") == "-");
  }
}

TEST_CASE("admission: a joiner that is not admitted serves after connect_timeout", "[decide]") {
  Deciders region;
  Node& joiner = add_joiner(region);
  region.wires.run(5'200ms);
  CHECK(joiner.engine->is_ready(region.wires.now(joiner)));
  CHECK(region.wires.get(joiner, "k") == "old");
}

TEST_CASE("admission: nodes that join at once are ready only with links to each other", "[decide]") {
  Deciders region;
  std::vector<Node*> joiners;
  joiners.reserve(6);
  for (std::size_t i = 0; i < 6; ++i)
    joiners.push_back(&region.wires.add(sharing(joining({region.nodes[i % 3]}))));
  const auto is_ready = [&](const Node* node) { return node->engine->is_ready(region.wires.now(*node)); };
  const auto are_all_ready = [&] {
    for (const Node* one : joiners) {
      for (const Node* other : joiners) {
        if (one != other && is_ready(one) && is_ready(other)) REQUIRE(streams(*one, *other));
      }
    }
    return std::ranges::all_of(joiners, is_ready);
  };
  CHECK(region.wires.run_until(are_all_ready, 100ms));
}

TEST_CASE("confirm: a decider confirms its write for the caller", "[decide]") {
  Deciders region;
  const bool is_in_call = GENERATE(true, false);
  region.wires.stall(region.first, region.second);
  const CallId id = region.begin(region.third, plus_one("k"), {.confirms = is_in_call});
  region.wires.run(100ms);
  CHECK(Deciders::has_ended(region.third, id) == !is_in_call);
  region.wires.stall(region.first, region.second, false);
  const Decision decision = region.await(region.third, id);
  CHECK((is_in_call || region.confirm(region.third, decision.stamp)));
  CHECK(region.wires.get(region.second, "k") == "1");
}

TEST_CASE("confirm: a full send window delays a request or its result, and loses neither", "[decide]") {
  Deciders region;
  const bool delays_request = GENERATE(true, false);
  Node& asker = delays_request ? region.first : region.third;
  Node& writer = delays_request ? region.third : region.first;
  const Stamp write = region.call(writer, plus_one("n"), {.is_alone = true}).stamp;
  REQUIRE(region.confirm(writer, write));
  region.overfill_window_to(region.third);
  region.wires.act(asker, [&](Engine& engine, Now at) {
    CHECK_FALSE(engine.wait(at, CallId{++region.last_id}, {write}).has_value());
  });
  region.wires.run(20ms);
  region.wires.stall(region.first, region.third, false);
  REQUIRE(region.wires.run_until([&] { return !asker.confirmed.empty(); }, 10s));
  CHECK(asker.confirmed.front().is_everywhere);
}

TEST_CASE("confirm: an invented write fails at once, and no neighbour is skipped for it", "[decide]") {
  Deciders region;
  const Hlc future = Hlc::at(region.wires.wall(region.third) + hour);
  CHECK_FALSE(region.confirm(region.third, {future, region.third.origin()}));
  CHECK_FALSE(region.confirm(region.third, {future, region.first.origin()}));
  CHECK_FALSE(region.confirm(region.third, {future, Origin{77}}));
  CHECK(region.confirm(region.third, region.wires.set(region.third, "k", "v")));
}

}  // namespace decide_test
}  // namespace geolru::gossip
