// tests/gossip/spares_test.cpp – a write counts as safe only once a neighbour holds its value.
#include "gossip/replication/handover/spare_copy_confirmer.hpp"
#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

/// Three neighbours with room for 200 entries each. The first is the writer.
struct SpareRegion {
  explicit SpareRegion(std::size_t copies = 1, std::size_t bytes_of_second = roomy().store.capacity_bytes) {
    for (std::size_t i = 0; i < 3; ++i) {
      Setup setup = joining({nodes.begin(), nodes.end()}, roomy());
      setup.engine.copies = copies;
      setup.store.capacity_entries = 200;
      if (i == 1) setup.store.capacity_bytes = bytes_of_second;
      nodes.push_back(&wires.add(setup));
    }
    wires.run(2s);
  }

  /// Fills every node with entries that its readers have just used, so that it turns new writes away.
  void crowd() {
    for (int i = 0; i < 260; ++i) wires.set(*nodes[1 + i % 2], "old" + std::to_string(i), "value");
    wires.run(1s);
    for (Wires::Node* node : nodes) {
      for (int i = 0; i < 2 * 260; ++i) static_cast<void>(wires.get(*node, "old" + std::to_string(i / 2)));
    }
  }
  [[nodiscard]] bool is_safe(const Stamp& write) {
    return wires.wait(writer(), {write, Wait::Goal::acknowledged, {.neighbours = 1}}).value();
  }
  [[nodiscard]] bool waits_for(const Stamp& write, Ms timeout = 1s) {
    wires.expedite(writer());
    return wires.run_until([&] { return is_safe(write); }, timeout);
  }
  [[nodiscard]] bool is_held_by(std::size_t node, const std::string& key) const {
    const auto held = nodes[node]->store->peek(nodes[node]->store->hash(key));
    return held && held->block;
  }
  [[nodiscard]] bool is_spared(const std::string& key) const {
    return is_held_by(1, key) || is_held_by(2, key);
  }
  [[nodiscard]] std::size_t spares_offered() const {
    std::size_t count = 0;
    for (const Wires::Arrival& arrival : wires.arrivals) {
      const Received received = decoded(arrival.frame);
      const auto* message = std::get_if<ReceivedHandover>(&received);
      if (message != nullptr && message->kind == HandoverKind::spare) count += message->records.size();
    }
    return count;
  }
  [[nodiscard]] Wires::Node& writer() { return *nodes[0]; }

  Wires wires;
  std::vector<Wires::Node*> nodes;
};

}  // namespace

TEST_CASE("spares: a safe write of a full region survives the crash of its writer", "[gossip]") {
  const std::size_t copies = GENERATE(0, 1, 2);
  const int writes_per_wait = GENERATE(1, 30);
  INFO(copies << " copies, " << writes_per_wait << " writes for each wait");
  SpareRegion region{copies};
  region.crowd();
  for (int i = 1; i <= 30; ++i) {
    const Stamp write = region.wires.set(region.writer(), "new" + std::to_string(i), "value");
    if (i % writes_per_wait == 0) REQUIRE(region.waits_for(write));
  }
  CHECK(region.spares_offered() <= 2 * 30);
  for (const std::size_t other : {1, 2}) region.wires.cut(region.writer(), *region.nodes[other]);
  for (int i = 1; i <= 30; ++i) CHECK(region.is_spared("new" + std::to_string(i)));
}

TEST_CASE("spares: a region with room, or without a waiting caller, sends none", "[gossip]") {
  SpareRegion region;
  CHECK(region.waits_for(region.wires.set(region.writer(), "waited", "value")));
  CHECK(region.is_spared("waited"));
  const Stamp unhurried = region.wires.set(region.writer(), "unhurried", "value");
  region.wires.run(2s);
  CHECK(region.is_safe(unhurried));
  region.crowd();
  region.wires.set(region.writer(), "not waited", "value");
  region.wires.run(2s);
  CHECK(region.spares_offered() == 0);
}

TEST_CASE("spares: a large value is safe only once its bytes have arrived", "[gossip]") {
  SpareRegion region;
  if (GENERATE(false, true)) region.crowd();
  for (int i = 0; i < 4; ++i) {
    const std::string key = "large" + std::to_string(i);
    REQUIRE(region.waits_for(region.wires.set(region.writer(), key, std::string(2'000'000, 'x'))));
    CHECK(region.is_spared(key));
  }
}

TEST_CASE("spares: a value goes to the next in rank if a neighbour is too small or silent", "[gossip]") {
  const bool is_silent = GENERATE(false, true);
  SpareRegion region{0, is_silent ? roomy().store.capacity_bytes : 100'000};
  region.crowd();
  if (is_silent) region.wires.stall(*region.nodes[1], region.writer());
  CHECK(region.waits_for(region.wires.set(region.writer(), "key", std::string(200'000, 'x')), 5s));
  CHECK(region.is_held_by(2, "key"));
}

TEST_CASE("spares: a write that is superseded, or that nobody can hold, needs none", "[gossip]") {
  SpareRegion region{1, 100'000};
  region.wires.cut(region.writer(), *region.nodes[2]);
  region.crowd();
  const Stamp erased = region.wires.set(region.writer(), "erased", "value");
  region.wires.erase(region.writer(), "erased");
  CHECK(region.waits_for(erased));
  CHECK(region.waits_for(region.wires.set(region.writer(), "large", std::string(200'000, 'x'))));
  CHECK_FALSE(region.is_held_by(1, "large"));
}

TEST_CASE("spares: no write is safe without a live neighbour", "[gossip]") {
  SpareRegion region;
  for (const std::size_t other : {1, 2}) region.wires.stall(region.writer(), *region.nodes[other]);
  for (const std::size_t other : {1, 2}) region.wires.stall(*region.nodes[other], region.writer());
  CHECK_FALSE(region.waits_for(region.wires.set(region.writer(), "key", "value"), 5s));
}

TEST_CASE("spares: a wait covers a bounded number of earlier writes", "[gossip][slow]") {
  SpareRegion region;
  region.crowd();
  for (int i = 0; i < 20; ++i) region.wires.set(region.writer(), "long ago" + std::to_string(i), "value");
  crdt::Store& store = *region.writer().store;
  for (int round = 0; round < 2; ++round) {
    for (std::uint64_t i = 0; i < SpareCopyConfirmer::changes_covered; ++i)
      store.erase("busy", region.wires.wall(region.writer()));
    region.wires.run(1s);
  }
  CHECK(region.waits_for(region.wires.set(region.writer(), "key", "value")));
  CHECK(region.is_spared("key"));
  CHECK(region.spares_offered() <= 2);
}

}  // namespace geolru::gossip
