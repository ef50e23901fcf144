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
