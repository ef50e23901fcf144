// tests/gossip/late_neighbour_test.cpp – which misses and claims of a member go on without a neighbour that pauses.
#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

struct PausedNeighbour {
  explicit PausedNeighbour(std::size_t copies = 2, std::size_t count = 3) {
    while (nodes.size() < count) {
      const Setup setup{.engine = {.copies = copies}};
      nodes.push_back(&wires.add(nodes.empty() ? setup : joining({nodes.front()}, setup)));
    }
    wires.run(5s);
  }
  /// Returns a key of which the node is the first owner.
  std::string key_of(const Wires::Node& owner) const {
    std::vector<crdt::Owners::Member> all;
    for (const Wires::Node* node : nodes)
      all.push_back({node->origin(), node->store->options().capacity_bytes});
    const crdt::Owners owners{all, owner.origin(), 2};
    for (int i = 0;; ++i) {
      std::string key = "k" + std::to_string(i);
      if (owners.ranked(owner.store->hash(key), 1).front() == owner.origin()) return key;
    }
  }
  Ms time_until(const std::function<bool()>& holds) {
    const SteadyMs began = wires.steady;
    REQUIRE(wires.run_until(holds));
    return wires.steady - began;
  }
  /// The first node misses a key of the second.
  Ms miss(const FetchRequest& request) {
    nodes[0]->fetched.clear();
    wires.fetch(*nodes[0], key_of(*nodes[1]), request);
    return time_until([&] { return !nodes[0]->fetched.empty(); });
  }
  void leave_only_stub() {
    wires.set(*nodes[1], key_of(*nodes[1]), "v");
    give_stub(wires, *nodes[0], *nodes[1], key_of(*nodes[1]));
  }
  void claim(Wires::Node& node, LoaderTime load_time) {
    const crdt::KeyHash hash = node.store->hash(key_of(*nodes[1]));
    wires.act(node, [&](Engine& engine, Now at) {
      as_member(engine).claim(at, hash, ClaimId{++node.claims}, false, load_time);
    });
  }

  Wires wires;
  std::vector<Wires::Node*> nodes;
};

TEST_CASE("late: a plain miss waits 27 ms for one silent neighbour, and the next miss not at all",
          "[fetch]") {
  PausedNeighbour region;
  region.wires.freeze(*region.nodes[1]);
  CHECK(region.miss({.is_precious = false}) == 27ms);
  CHECK(region.nodes[0]->fetched.back().is_unreachable);
  CHECK(region.miss({.is_precious = false}) <= 2ms);
  CHECK(region.nodes[0]->stats().late_neighbours_passed == 2);
}

TEST_CASE("late: a load waits for a silent neighbour as long as its loader takes", "[fetch]") {
  PausedNeighbour region;
  region.wires.freeze(*region.nodes[1]);
  const auto [load_time, expected] =
      GENERATE(table<LoaderTime, Ms>({{2ms, 27ms}, {100ms, 102ms}, {std::nullopt, 250ms}}));
  region.claim(*region.nodes[0], load_time);
  CHECK(region.time_until([&] { return !region.nodes[0]->claimed.empty(); }) - expected <= 2ms);
  CHECK(region.nodes[0]->claimed.back().answer == Claimed::Answer::granted);
  CHECK(region.nodes[0]->stats().late_neighbours_passed == (load_time ? 1 : 0));
  region.wires.freeze(*region.nodes[1], false);
  region.wires.run(10ms);
  region.wires.freeze(*region.nodes[1]);
  region.wires.end_claim(*region.nodes[0], region.key_of(*region.nodes[1]));
  region.leave_only_stub();
  CHECK(region.miss({.purpose = FetchPurpose::load, .load_time = load_time}) == expected);
}

TEST_CASE("late: a claim that awaits a running load stays with its owner", "[fetch]") {
  PausedNeighbour region;
  region.claim(*region.nodes[2], 2ms);
  region.wires.run(10ms);
  region.claim(*region.nodes[0], 2ms);
  region.wires.run(10ms);
  region.wires.freeze(*region.nodes[1]);
  region.claim(*region.nodes[0], 2ms);
  region.wires.run(150ms);
  CHECK(region.nodes[0]->claimed.empty());
  CHECK(region.nodes[0]->stats().late_neighbours_passed == 0);
}

// Swarm seed 732921710: a member woke from a pause, and ran its timers before it had read the owner's reminder.
TEST_CASE("late: a claim does not take its own node's pause for the owner's silence", "[fetch]") {
  PausedNeighbour region;
  region.claim(*region.nodes[1], 2ms);
  region.claim(*region.nodes[0], 2ms);
  region.wires.run(10ms);
  for (int pause = 0; pause < 2; ++pause) {
    region.wires.steady += 290ms;
    region.wires.run(200ms);
    CHECK(region.nodes[0]->claimed.empty());
  }
}

// Swarm seed 695185558.
TEST_CASE("late: a claim returns to an owner whose pause ends before the next one has granted", "[fetch]") {
  PausedNeighbour region;
  region.claim(*region.nodes[1], 2ms);
  for (const std::size_t waiter : {0U, 2U}) region.claim(*region.nodes[waiter], 2ms);
  region.wires.run(10ms);
  region.wires.freeze(*region.nodes[1]);
  region.wires.run(210ms);
  region.wires.freeze(*region.nodes[1], false);
  region.wires.run(500ms);
  for (const std::size_t waiter : {0U, 2U}) CHECK(region.nodes[waiter]->claimed.empty());
  region.wires.set(*region.nodes[1], region.key_of(*region.nodes[1]), "loaded");
  region.wires.end_claim(*region.nodes[1], region.key_of(*region.nodes[1]));
  region.wires.run(10ms);
  for (const std::size_t waiter : {0U, 2U})
    CHECK(region.nodes[waiter]->claimed.at(0).answer == Claimed::Answer::found);
}

TEST_CASE("late: a miss waits for a silent neighbour that may have the only copy", "[fetch]") {
  FetchRequest request{.is_precious = false};
  std::size_t copies = 2;
  bool has_stub = false, are_two_silent = false, is_one_lost = false;
  SECTION("of a session or a lock") { request.is_precious = true; }
  SECTION("in a checked fetch") { request.patience = 250ms; }
  SECTION("before an atomic call") { request.purpose = FetchPurpose::rewrite; }
  SECTION("with one copy") { copies = 1; }
  SECTION("of a key that is known to exist") { has_stub = true; }
  SECTION("beside another silent one") { are_two_silent = true; }
  SECTION("after the loss of another") { is_one_lost = true; }
  PausedNeighbour region{copies, is_one_lost ? 4U : 3U};
  if (is_one_lost) {
    region.wires.freeze(*region.nodes[3]);
    region.wires.run(15s);
  }
  region.wires.freeze(*region.nodes[1]);
  if (are_two_silent) region.wires.freeze(*region.nodes[2]);
  if (has_stub) region.leave_only_stub();
  CHECK(region.miss(request) == 250ms);
}

}  // namespace
}  // namespace geolru::gossip
