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

/// Three members with two copies, and a follower of `writer`, on slow links.
struct SlowCopies {
  static Setup of_member() {
    Setup setup = roomy();
    setup.engine.copies = 2;
    setup.engine.serves_followers = true;
    setup.store.capacity_bytes = 128 << 20;
    setup.store.reserve_bytes = 1 << 20;
    setup.store.key_rules.add("session", crdt::KeyRule::session);
    return setup;
  }
  Setup of_follower() {
    Setup setup = joining({&writer}, roomy());
    setup.engine.follows = true;
    setup.engine.preferred_member = writer.address();
    return setup;
  }
  SlowCopies() {
    wires.latency = 20ms;
    wires.run(15s);
    REQUIRE(writer.engine->gauges().followers == 1);
  }

  /// Writes the large values `prefix`0 to `prefix`49, and returns the last write.
  Stamp burst(const std::string& prefix) {
    Stamp last;
    for (int i = 0; i < 50; ++i) last = wires.set(writer, prefix + std::to_string(i), large);
    return last;
  }
  [[nodiscard]] bool is_copied(std::string_view key) const {
    return wires.get(second, key) == large || wires.get(third, key) == large;
  }

  const std::string large = std::string(300'000, 'x');
  Wires wires;
  Wires::Node& writer = wires.add(of_member());
  Wires::Node& second = wires.add(joining({&writer}, of_member()));
  Wires::Node& third = wires.add(joining({&writer}, of_member()));
  Wires::Node& follower = wires.add(of_follower(), Wires::Listens::no);
};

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
      CHECK(waiter->member().acknowledged(write).regions == 0);
      wires.run(4 * wires.latency);
      CHECK(waiter->member().acknowledged(write).regions == 1);
      CHECK(waiter->member().acknowledged(write).neighbours == 2);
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
  REQUIRE(waiter.member().acknowledged(write).regions == 0);
  REQUIRE(ask_writer(wires, waiter, write));
  wires.run(2 * wires.latency);
  CHECK(waiter.member().acknowledged(write).regions == 1);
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
  CHECK(waiter.member().acknowledged(earlier).regions == 1);
  CHECK(waiter.member().acknowledged(write).regions == 0);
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
        const Acknowledged counted = waiter.member().acknowledged(large);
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

TEST_CASE_METHOD(SlowCopies, "copies: a confirmation on any node lasts as long as chunks move", "[stream]") {
  Wires::Node& asker = *std::array{&writer, &second, &follower}[GENERATE(0U, 1U, 2U)];
  const bool freezes = GENERATE(false, true);
  CAPTURE(asker.index, freezes);
  const auto stall = [&](bool is_stalled) {
    for (const Wires::Node* neighbour : {&second, &third}) wires.stall(writer, *neighbour, is_stalled);
  };
  burst("earlier");
  REQUIRE(!wires.wait(asker, {burst("page")}));
  const CallId id{asker.claims};
  for (int i = 0; i < 4; ++i) {
    wires.run(100ms);
    stall(true);
    wires.run(400ms);
    stall(false);
  }
  REQUIRE(!wires.wait(asker, {wires.set(writer, "small", "value")}));
  REQUIRE(wires.run_until([&] { return !asker.confirmed.empty(); }));
  REQUIRE_FALSE(is_copied("page49"));
  REQUIRE(asker.confirmed.size() == 1);
  CHECK(asker.confirmed.front().id != id);
  CHECK(asker.engine->is_waiting(id));

  stall(freezes);
  REQUIRE(wires.run_until([&] { return asker.confirmed.size() == 2; }, freezes ? 1'600ms : 20s));
  CHECK(asker.confirmed.back().is_everywhere == !freezes);
  CHECK(is_copied("page49") == !freezes);
  CHECK_FALSE(asker.engine->is_waiting(id));
}

TEST_CASE_METHOD(SlowCopies, "copies: a follower's small set neither awaits nor confirms its large ones",
                 "[stream]") {
  const auto set = [&](std::uint64_t id, std::string_view value) {
    const std::string key = std::to_string(id);
    const CallRequest request{CallId{id}, {.key = key, .value = value, .ttl = hour}, {.confirms = true}};
    wires.act(follower,
              [&](Engine& engine, Now at) { as_follower(engine).delegate(at, request, forwarded::Set{}); });
  };
  // These are more writes than a member confirms at a time.
  for (std::uint64_t id = 1; id <= 70; ++id) set(id, large);
  set(71, "small");
  REQUIRE(wires.run_until([&] { return !follower.decisions.empty(); }));
  REQUIRE(follower.decisions.front().id == CallId{71});
  for (std::size_t i = 1; i <= 70; ++i) {
    REQUIRE(wires.run_until([&] { return follower.decisions.size() > i; }));
    REQUIRE(is_copied(std::to_string(static_cast<std::uint64_t>(follower.decisions[i].id))));
  }
}

TEST_CASE_METHOD(SlowCopies, "copies: a large session awaits a skipped neighbour that takes its chunks",
                 "[stream]") {
  wires.latency = 200ms;
  wires.run(3s);
  REQUIRE(!wires.wait(writer, {burst("session")}));
  wires.run(260ms);
  REQUIRE_FALSE(is_copied("session49"));
  REQUIRE(writer.confirmed.empty());
  REQUIRE(!wires.wait(writer, {wires.set(writer, "session50", large)}));
  CHECK(wires.wait(writer, {wires.set(writer, "small", "value")}) == false);
  REQUIRE(wires.run_until([&] { return writer.confirmed.size() == 2; }));
  CHECK((is_copied("session49") && is_copied("session50")));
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
  CHECK(wires.run_until([&] { return writer.member().acknowledged(large).regions == 1; }, 200ms));
  CHECK(!far.store->get("large", wires.wall(far)));
}

TEST_CASE("acknowledgements: a neighbour is asked for those of its own write", "[stream]") {
  Wires wires;
  auto& node = wires.add();
  const Hello hello = hello_of(wires, node);
  Wires::Stranger& peer = wires.stranger(node);
  wires.say(peer, hello);
  CHECK(ask_writer(wires, node, {Hlc::at(wires.wall(node)), hello.origin}));
  CHECK(heard(peer, is_acknowledgements));
}

}  // namespace geolru::gossip
