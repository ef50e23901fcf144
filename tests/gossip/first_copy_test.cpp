// tests/gossip/first_copy_test.cpp – where a new member takes its first copy from, and what it says meanwhile.
#include <set>

#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

/// Two regions with a data set that takes some seconds to copy.
struct Joining {
  static constexpr int values = 400;

  explicit Joining(std::size_t writers_afar) {
    for (std::size_t i = 0; i < writers_afar; ++i) afar.push_back(&add("us"));
    wires.run(2s);
    for (int i = 0; i < values; ++i) wires.set(neighbour, std::to_string(i), std::string(50'000, 'x'));
    wires.run(3s);
    wires.latency = 50ms;
  }
  Wires::Node& add(const char* region) {
    return wires.add(joining({&neighbour}, in_region(region, roomy())));
  }
  /// Lets the sources reach the joiner only twice a second, each time with one send window.
  void trickle(const std::vector<const Wires::Node*>& sources, const Wires::Node& joiner, Ms span) {
    for (Ms passed{}; passed < span; passed += 500ms) {
      for (const Wires::Node* source : sources) wires.stall(*source, joiner, false);
      wires.run(1ms);
      for (const Wires::Node* source : sources) wires.stall(*source, joiner);
      wires.run(499ms);
    }
  }
  [[nodiscard]] std::size_t values_sent(const Wires::Node& from, const Wires::Node& to) const {
    std::size_t count = 0;
    for (const Wires::Arrival& arrival : wires.arrivals) {
      if (arrival.from != from.index || arrival.to != to.index) continue;
      const Received message = decoded(arrival.frame);
      if (const auto* records = std::get_if<ReceivedRecords>(&message))
        count +=
            static_cast<std::size_t>(std::ranges::count_if(records->records, &crdt::Incoming::has_value));
    }
    return count;
  }

  Wires wires;
  Wires::Node& neighbour = wires.add(
      in_region("eu", {.store = {.capacity_bytes = std::size_t{64} << 20, .max_ttl = hour, .shards = 16}}));
  std::vector<Wires::Node*> afar;
};

TEST_CASE("first copy: another region is asked only if the neighbour is as silent as a dead one",
          "[stream]") {
  const Ms pause = GENERATE(1'500ms, 8'000ms);
  Joining test{4};
  Wires::Node& joiner = test.add("eu");
  REQUIRE(test.wires.run_until([&] { return joiner.store->stats().live > 5; }, 5s));
  test.wires.stall(test.neighbour, joiner);
  test.wires.run(pause);
  test.wires.stall(test.neighbour, joiner, false);
  test.wires.run(20s);
  CHECK(joiner.store->stats().live == Joining::values);
  std::size_t from_afar = 0;
  for (const Wires::Node* writer : test.afar) from_afar += test.values_sent(*writer, joiner);
  CHECK((from_afar != 0) == (pause > 3s));
  if (pause < 3s) CHECK(test.values_sent(joiner, test.neighbour) == 0);
}

TEST_CASE("first copy: the joining goes on while another region replaces the silent neighbours", "[stream]") {
  Joining test{1};
  const std::vector<Wires::Node*> neighbours{&test.neighbour, &test.add("eu"), &test.add("eu")};
  test.wires.run(20s);
  Setup setup = joining({&test.neighbour}, in_region("eu", roomy()));
  setup.engine.connect_timeout = 2s;  // Less than a silent source may keep its turn.
  Wires::Node& joiner = test.wires.add(setup);
  REQUIRE(test.wires.run_until([&] { return joiner.store->stats().live > 100; }, 10s));
  for (const Wires::Node* neighbour : neighbours) test.wires.stall(*neighbour, joiner);
  REQUIRE(test.wires.run_until([&] { return !joiner.engine->health(test.wires.now(joiner)).joining; }, 30s));
  CHECK(joiner.store->stats().live == Joining::values);
}

TEST_CASE("first copy: the writers of another region choose another relay than a member that copies",
          "[stream]") {
  Joining test{6};
  Wires::Node& joiner = test.add("eu");
  REQUIRE(test.wires.run_until([&] { return joiner.store->stats().live > 0; }, 5s));
  test.trickle({&test.neighbour}, joiner, 2'500ms);
  REQUIRE(joiner.store->stats().live < Joining::values);
  std::set<std::size_t> have_chosen, still_choose;
  for (const Wires::Arrival& arrival : test.wires.arrivals) {
    const Received message = decoded(arrival.frame);
    const auto* digest = std::get_if<Digest>(&message);
    if (arrival.to != joiner.index || digest == nullptr) continue;
    still_choose.erase(arrival.from);
    if (digest->role != Role::ingress) continue;
    have_chosen.insert(arrival.from);
    still_choose.insert(arrival.from);
  }
  CHECK_FALSE(have_chosen.empty());
  CHECK(still_choose.empty());
}

TEST_CASE("first copy: its progress is logged and counted", "[stream]") {
  Wires wires;
  Setup setup;
  setup.engine.seeds = {"10.9.9.9:7400"};
  Wires::Node& joiner = wires.add(setup);
  Wires::Stranger& source = wires.stranger(joiner);
  wires.say(source, hello_of(wires, joiner));
  wires.say(source, Digest{.role = Role::member});
  for (const std::uint8_t percent : std::array<std::uint8_t, 5>{5, 10, 15, 20, 25}) {
    CHECK_FALSE(joiner.logged("copying the data"));
    wires.run(1s);
    wires.say(source, Heartbeat{.wall = wires.wall(joiner), .scanned_percent = percent});
    CHECK(joiner.stats().copy_percent == percent);
  }
  CHECK(joiner.logged("copying the data of the cluster: 25 % done, about 15 s left"));
}

}  // namespace
}  // namespace geolru::gossip
