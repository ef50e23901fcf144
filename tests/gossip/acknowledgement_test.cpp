// tests/gossip/acknowledgement_test.cpp – waiting for a write that a neighbour made, as a decider does.
#include "tests/gossip/regions.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

bool ask_writer(Wires& wires, Wires::Node& waiter, const Stamp& write) {
  return !wires.wait(waiter, {write, Wait::Goal::acknowledged, {.regions = 1}, 1s});
}

bool is_acknowledgements(const Received& message) {
  return std::holds_alternative<Acknowledgements>(message);
}

}  // namespace

TEST_CASE(
    "acknowledgements: a neighbour's write is acknowledged one local round trip later than an own write",
    "[stream]") {
  TwoRegions cluster{3, 5ms};
  Wires& wires = cluster.wires;
  for (Wires::Node* writer : cluster.eu) {
    for (Wires::Node* waiter : cluster.eu) {
      if (waiter == writer) continue;
      CAPTURE(writer->index, waiter->index);
      const Stamp write = wires.set(*writer, "key", "value");
      REQUIRE(ask_writer(wires, *waiter, write));
      CHECK(waiter->engine->acknowledged(write).regions == 0);
      wires.run(4 * wires.latency);
      CHECK(waiter->engine->acknowledged(write).regions == 1);
      CHECK(waiter->engine->acknowledged(write).neighbours == 2);
    }
  }
}

TEST_CASE("acknowledgements: the writer reports at once those that came before the request", "[stream]") {
  TwoRegions cluster{2, 5ms};
  Wires& wires = cluster.wires;
  auto &writer = *cluster.eu[0], &waiter = *cluster.eu[1];
  const Stamp write = wires.set(writer, "key", "value");
  wires.expedite(writer);
  wires.run(2 * wires.latency);
  REQUIRE(waiter.engine->acknowledged(write).regions == 0);
  REQUIRE(ask_writer(wires, waiter, write));
  wires.run(2 * wires.latency);
  CHECK(waiter.engine->acknowledged(write).regions == 1);
  REQUIRE(waiter.confirmed.size() == 1);
  CHECK(waiter.confirmed.front().is_everywhere);
}

TEST_CASE("acknowledgements: a region that has only an earlier write does not count", "[stream]") {
  TwoRegions cluster{2, 5ms};
  Wires& wires = cluster.wires;
  auto &writer = *cluster.eu[0], &waiter = *cluster.eu[1];
  const Stamp earlier = wires.set(writer, "key", "1");
  REQUIRE(ask_writer(wires, waiter, earlier));
  wires.run(50ms);
  for (const Wires::Node* far : cluster.us) wires.stall(writer, *far);
  const Stamp write = wires.set(writer, "key", "2");
  REQUIRE(ask_writer(wires, waiter, write));
  wires.run(50ms);
  CHECK(waiter.engine->acknowledged(earlier).regions == 1);
  CHECK(waiter.engine->acknowledged(write).regions == 0);
}

TEST_CASE("acknowledgements: reports end with the wait, and an invented write causes none", "[stream]") {
  TwoRegions cluster{2, 5ms};
  Wires& wires = cluster.wires;
  auto &writer = *cluster.eu[0], &waiter = *cluster.eu[1];
  const Stamp write = wires.set(writer, "key", "value");
  REQUIRE(ask_writer(wires, waiter, write));
  REQUIRE(ask_writer(wires, waiter, {Hlc::at(wires.wall(writer) + hour), writer.origin()}));
  wires.run(2s);
  wires.arrivals.clear();
  wires.set(writer, "key", "later");
  wires.run(3s);
  CHECK(std::ranges::none_of(wires.arrivals, [](const Wires::Arrival& arrival) {
    return is_acknowledgements(decoded(arrival.frame));
  }));
}

TEST_CASE("acknowledgements: a node with room counts only once it has a large value", "[stream]") {
  TwoRegions cluster{3, 5ms, roomy()};
  Wires& wires = cluster.wires;
  auto &writer = *cluster.eu[0], &waiter = *cluster.eu[GENERATE(0U, 1U)];
  const auto holders = [&](std::span<Wires::Node* const> nodes) {
    return static_cast<std::size_t>(std::ranges::count_if(nodes, [&](const Wires::Node* node) {
      return node != &waiter && node->store->get("large", wires.wall(*node));
    }));
  };
  const Stamp large = wires.set(writer, "large", std::string(4 << 20, 'x'));
  const Stamp small = wires.set(writer, "small", "value");
  REQUIRE(!wires.wait(waiter, {large, Wait::Goal::acknowledged, {.regions = 1, .neighbours = 2}, 10s}));
  REQUIRE(!wires.wait(writer, {small, Wait::Goal::confirmed}));
  wires.run(3 * wires.latency);
  CHECK(writer.confirmed.size() == 1);  // The large value delays no confirmation.
  REQUIRE(holders(cluster.us) == 0);
  CHECK(wires.run_until(
      [&] {
        const Acknowledged counted = waiter.engine->acknowledged(large);
        REQUIRE(counted.regions <= holders(cluster.us));
        REQUIRE(counted.neighbours <= holders(cluster.eu));
        return counted.regions == 1 && counted.neighbours == 2;
      },
      500ms));
}

TEST_CASE("acknowledgements: with two copies, only a large write's own confirmation awaits a copy",
          "[stream]") {
  Setup setup = roomy();
  setup.engine.copies = 2;
  TwoRegions cluster{3, 1ms, setup};
  Wires& wires = cluster.wires;
  Wires::Node& writer = *cluster.eu[0];
  const auto is_copied = [&] {
    return std::ranges::any_of(cluster.eu, [&](const Wires::Node* node) {
      return node != &writer && node->store->get("large", wires.wall(*node));
    });
  };
  REQUIRE(!wires.wait(writer, {wires.set(writer, "large", std::string(4 << 20, 'x'))}));
  REQUIRE(!wires.wait(writer, {wires.set(writer, "small", "value")}));
  wires.run(3 * wires.latency);
  REQUIRE(writer.confirmed.size() == 1);
  REQUIRE_FALSE(is_copied());
  const int stalls = GENERATE(0, 1, 2);
  for (int i = 1; i <= stalls; ++i) wires.stall(writer, *cluster.eu[static_cast<std::size_t>(i)]);
  REQUIRE(wires.run_until([&] { return writer.confirmed.size() == 2 || is_copied(); }, 300ms));
  CHECK(is_copied() == (stalls != 2));
  wires.run(2 * wires.latency);
  REQUIRE(writer.confirmed.size() == 2);
  CHECK(writer.confirmed.back().is_everywhere == (stalls != 2));
}

TEST_CASE("acknowledgements: a large value that was superseded or declined is not awaited", "[stream]") {
  const bool has_room = GENERATE(true, false);
  Wires wires;
  wires.latency = 5ms;
  Setup small = roomy();
  if (!has_room) small.store.capacity_bytes = 1 << 20;
  Wires::Node& writer = wires.add(in_region("eu", roomy()));
  const Wires::Node& far = wires.add(joining({&writer}, in_region("us", small)));
  wires.run(5s);
  const Stamp large = wires.set(writer, "large", std::string(4 << 20, 'x'));
  wires.run(wires.latency);
  if (has_room) wires.erase(writer, "large");
  REQUIRE(!wires.wait(writer, {large, Wait::Goal::acknowledged, {.regions = 1}, 10s}));
  CHECK(wires.run_until([&] { return writer.engine->acknowledged(large).regions == 1; }, 200ms));
  CHECK(!far.store->get("large", wires.wall(far)));
}

TEST_CASE("acknowledgements: a neighbour of an earlier protocol is not asked", "[stream]") {
  Wires wires;
  auto& node = wires.add();
  Hello hello = hello_of(wires, node);
  hello.version = GENERATE(5U, 6U, 7U);
  Wires::Stranger& peer = wires.stranger(node);
  wires.say(peer, hello);
  CHECK(ask_writer(wires, node, {Hlc::at(wires.wall(node)), hello.origin}));
  CHECK(heard(peer, is_acknowledgements) == (hello.version == 7));
}

}  // namespace geolru::gossip
