// tests/gossip/max_ttl_test.cpp – nodes with different values of max_ttl in one cluster.
#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

constexpr Ms short_ttl = 20s;

Setup with_max_ttls(Ms own, Ms other, Setup setup = {}) {
  setup.store.max_ttl = own;
  setup.store.other_max_ttl = other;
  setup.engine.serves_followers = true;
  return setup;
}

TEST_CASE("max_ttl: nodes link only if each knows the value of the other", "[max_ttl]") {
  const auto [own, other, links] = GENERATE(table<Ms, Ms, bool>({{short_ttl, 0s, true},
                                                                 {short_ttl, 2 * hour, true},
                                                                 {hour, short_ttl, true},
                                                                 {hour, 0s, false},
                                                                 {hour, 2 * hour, false},
                                                                 {2 * hour, short_ttl, false}}));
  const bool follows = GENERATE(true, false);
  CAPTURE(own.count(), other.count(), follows);
  Wires wires;
  Wires::Node& first = wires.add(with_max_ttls(short_ttl, hour));
  Setup setup = with_max_ttls(own, other, joining({&first}));
  setup.engine.follows = follows;
  Wires::Node& second = wires.add(setup, follows ? Wires::Listens::no : Wires::Listens::yes);
  wires.run(2s);
  CHECK((follows ? first.engine->gauges().followers == 1 : streams(first, second)) == links);
  const auto is_refusal = [&](const Log& log) {
    const char* const remedy = follows ? "set max_ttl to 20000 ms" : "in two deploys";
    return log.severity == Severity::error && log.text.find(remedy) != std::string::npos;
  };
  for (const Wires::Node* node : {&first, &second})
    CHECK(std::ranges::any_of(node->logs, is_refusal) != links);
}

TEST_CASE("max_ttl: a node that a deploy has skipped keeps its link, and gets shorter TTLs", "[max_ttl]") {
  Wires wires;
  Wires::Node& relay = wires.add(with_max_ttls(short_ttl, hour, in_region("a")));
  Wires::Node& skipped = wires.add(with_max_ttls(short_ttl, 0s, joining({&relay}, in_region("a"))));
  Wires::Node& raised = wires.add(with_max_ttls(hour, short_ttl, joining({&relay}, in_region("b"))));
  Setup of_follower = with_max_ttls(short_ttl, 0s, joining({&relay}, in_region("a")));
  of_follower.engine.follows = true;
  of_follower.engine.preferred_member = relay.address();
  Wires::Node& follower = wires.add(of_follower, Wires::Listens::no);
  wires.run(10s);
  CHECK_FALSE(relay.logged("a linked node lacks other_max_ttl"));
  wires.set(raised, "k", "v", hour);
  wires.run(5s);
  wires.fetch(follower, "k");
  wires.run(1s);
  CHECK(relay.store->ttl("k", wires.wall(relay)) > 50min);
  for (Wires::Node* node : {&skipped, &follower}) {
    CHECK(wires.get(*node, "k") == "v");
    CHECK(node->store->ttl("k", wires.wall(*node)) < short_ttl);
  }
  CHECK(relay.logged("a linked node lacks other_max_ttl"));
  wires.erase(raised, "k");
  wires.run(5s);
  for (Wires::Node* node : {&skipped, &follower}) {
    CHECK_FALSE(node->store->ttl("k", wires.wall(*node)));
    CHECK(node->stats().rejected_frames == 0);
  }
}

TEST_CASE("max_ttl: the GC horizon of a dead node stops no stream to a node that has forgotten it",
          "[max_ttl]") {
  Wires wires;
  Setup forgetful = with_max_ttls(short_ttl, hour);
  forgetful.store.stub_slots = 2;
  forgetful.store.stub_age_min = 0ms;
  Wires::Node& keeper = wires.add(forgetful);
  Wires::Node& dead = wires.add(with_max_ttls(short_ttl, 0s, joining({&keeper})));
  settle(wires, keeper, dead);
  for (int i = 0; i < 50; ++i) wires.erase(dead, std::to_string(i));
  wires.run(1s);
  wires.act(dead, [](Engine& engine, Now now) { engine.leave(now); });
  wires.run(1min);
  REQUIRE_FALSE(keeper.store->gc_horizons().empty());
  Wires::Node& plain = wires.add(with_max_ttls(short_ttl, 0s, joining({&keeper})));
  wires.run(40s);
  CHECK(streams(keeper, plain));
  CHECK(keeper.stats().resyncs + plain.stats().resyncs == 0);
  CHECK(keeper.stats().catch_ups <= 3);
  CHECK(plain.stats().audit_repairs == 0);
}

}  // namespace
}  // namespace geolru::gossip
