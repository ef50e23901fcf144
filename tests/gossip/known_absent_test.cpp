// tests/gossip/known_absent_test.cpp – when a member asks no neighbour for a key of which it has no record.
#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

struct RegionWithRoom {
  static Setup of_member() {
    Setup setup = roomy();
    setup.engine.copies = 2;
    setup.engine.serves_followers = true;
    return setup;
  }
  RegionWithRoom() { wires.run(5s); }

  /// Returns whether a miss on `node` makes the first member ask its neighbours.
  bool asks(Wires::Node& node, const FetchRequest& request) {
    const std::uint64_t before = first.stats().fetches;
    node.fetched.clear();
    wires.fetch(node, "absent", request);
    REQUIRE(wires.run_until([&] { return !node.fetched.empty(); }, 2s));
    return first.stats().fetches != before;
  }

  Wires wires;
  Wires::Node& first = wires.add(of_member());
  Wires::Node& second = wires.add(joining({&first}, of_member()));
  Wires::Node& third = wires.add(joining({&first}, of_member()));
};

TEST_CASE_METHOD(RegionWithRoom, "absent: only loads and confirming callers skip the neighbours",
                 "[absent]") {
  Setup following{.engine = {.follows = true}};
  following.engine.preferred_member = first.address();
  Wires::Node& follower = wires.add(joining({&first}, following), Wires::Listens::no);
  wires.run(2s);
  for (Wires::Node* node : {&first, &follower}) {
    CHECK_FALSE(asks(*node, {.id = FetchId{1}, .expects_confirmed = true}));
    CHECK_FALSE(node->fetched[0].is_unreachable);
    CHECK(asks(*node, {.id = FetchId{2}}));
    CHECK(asks(*node, {.id = FetchId{3}, .purpose = FetchPurpose::rewrite}));
  }
  CHECK_FALSE(asks(first, {.purpose = FetchPurpose::load}));
}

TEST_CASE_METHOD(RegionWithRoom, "absent: a loaded value may wait for a packet, and a write never does",
                 "[absent]") {
  const auto load = [&](std::string_view key) {
    const WallMs wall = wires.wall(first);
    REQUIRE(first.store->finish_load(first.store->begin_load(key, wall), key, "v", hour, wall));
  };
  load("before");
  wires.set(first, "written", "v");
  wires.run(1s);
  CHECK(first.frames_that_may_wait == 0);
  load("alone");
  wires.run(1s);
  CHECK(first.frames_that_may_wait == 2);
}

TEST_CASE_METHOD(RegionWithRoom, "absent: a member asks after a short stall of its own", "[absent]") {
  const bool has_had_round = GENERATE(false, true);
  const FetchRequest request{.hash = first.store->hash("absent"), .expects_confirmed = true};
  const Now woken{.steady = wires.now(first).steady + 300ms, .wall = wires.wall(first) + 300ms};
  if (has_had_round) first.engine->wake(woken);
  first.engine->fetch(woken, {&request, 1});
  CHECK(first.stats().fetches == 1);
}

TEST_CASE_METHOD(RegionWithRoom, "absent: a member asks while a neighbour is late", "[absent]") {
  wires.stall(third, first);
  wires.run(1200ms);
  CHECK(asks(first, {.expects_confirmed = true}));
  CHECK(asks(first, {.purpose = FetchPurpose::load}));
}

TEST_CASE_METHOD(RegionWithRoom, "absent: a member without a link to the writer asks the third", "[absent]") {
  wires.cut(first, third);
  wires.run(GENERATE(4s, 15s));
  wires.set(first, "new", "v");
  REQUIRE(wires.run_until([&] { return wires.get(second, "new") == "v"; }));
  wires.fetch(third, "new", {.id = FetchId{1}, .expects_confirmed = true});
  REQUIRE(wires.run_until([&] { return !third.fetched.empty(); }));
  CHECK(third.fetched[0].found);
}

TEST_CASE_METHOD(RegionWithRoom, "absent: a silent neighbour delays no miss, and leaves no doubt",
                 "[absent]") {
  for (const Wires::Node* other : {&first, &second}) wires.cut(*other, third);
  wires.run(4s);
  wires.fetch(first, "absent", {.id = FetchId{1}});
  REQUIRE(wires.run_until([&] { return !first.fetched.empty(); }, 100ms));
  CHECK_FALSE(first.fetched[0].is_unreachable);
  wires.run(10s);
  CHECK_FALSE(first.store->may_lack_keys());
}

}  // namespace
}  // namespace geolru::gossip
