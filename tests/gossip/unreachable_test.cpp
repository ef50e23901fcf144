// tests/gossip/unreachable_test.cpp – when a miss proves that a key is absent, on members and on followers.
#include "tests/gossip/sharing.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

using Node = Wires::Node;

/// Members of one region, and a follower of the first. The first member or the follower reads.
struct Asked {
  explicit Asked(std::size_t count = 3, std::size_t copies = 2) {
    Setup setup;
    setup.engine.serves_followers = true;
    setup.engine.copies = copies;
    for (std::size_t i = 0; i < count; ++i)
      members.push_back(&wires.add(i == 0 ? setup : joining({members[0]}, setup)));
    wires.run(5s);
    follower = &add_follower(*members[0]);
  }
  Node& add_follower(const Node& member) {
    Setup setup;
    setup.engine.follows = true;
    setup.engine.preferred_member = member.address();
    Node& added = wires.add(setup, Wires::Listens::no);
    REQUIRE(wires.run_until([&] { return added.engine->is_ready(wires.now(added)); }));
    return added;
  }
  Node& reader() { return GENERATE(true, false) ? *follower : *members[0]; }
  void silence(const Node& node, bool is_silent = true) {
    for (const auto& other : wires.nodes()) {
      if (other.get() != &node) wires.stall(node, *other, is_silent);
    }
  }
  static void drop_values(Node& node) {
    for (crdt::ScanPoint at; !node.store->drop_unconfirmed(node.store->clock().last(), {}, at, 1'000);) {
    }
  }
  std::string read(Node& node, std::string_view key, Ms patience = {}) {
    node.fetched.clear();
    wires.fetch(node, key, {.patience = patience});
    REQUIRE(wires.run_until([&] { return !node.fetched.empty(); }));
    const FetchEnded& ended = node.fetched.back();
    if (ended.record.block) return std::string{ended.record.block->value()};
    return ended.is_unreachable ? "unreachable" : "absent";
  }

  Wires wires;
  std::vector<Node*> members;
  Node* follower = nullptr;
};

TEST_CASE("unreachable: a silent neighbour puts only the keys in doubt that it may hold") {
  Asked fleet;
  Node& reader = fleet.reader();
  fleet.wires.set(*fleet.members[1], "held", "v");
  fleet.wires.erase(*fleet.members[1], "erased");
  fleet.wires.run(1s);
  CHECK(fleet.read(reader, "unknown") == "absent");
  fleet.silence(*fleet.members[2]);
  CHECK(fleet.read(reader, "unknown") == "unreachable");
  CHECK(fleet.read(reader, "held") == "v");
  CHECK(fleet.read(reader, "erased") == "absent");
  fleet.wires.run(4s);
  CHECK(fleet.read(reader, "unknown") == "absent");
}

TEST_CASE("unreachable: a value stays in doubt while its only holder is silent and linked") {
  Asked fleet{3, 1};
  Node& reader = fleet.reader();
  fleet.wires.set(*fleet.members[1], "k", "v");
  fleet.wires.run(1s);
  Asked::drop_values(*fleet.members[0]);
  Asked::drop_values(*fleet.members[1]);
  fleet.silence(*fleet.members[2]);
  for (int second = 0; second < 7; ++second, fleet.wires.run(1s))
    CHECK(fleet.read(reader, "k") == "unreachable");
  fleet.silence(*fleet.members[2], false);
  fleet.wires.run(1s);
  CHECK(fleet.read(reader, "k") == "v");
}

TEST_CASE("unreachable: a patient read takes a late answer, and delays no other read of its key") {
  Asked fleet;
  Node& reader = fleet.reader();
  fleet.silence(*fleet.members[2]);
  fleet.wires.fetch(reader, "k", {.id = FetchId{1}, .patience = 2s});
  fleet.wires.fetch(reader, "k", {.id = FetchId{2}});
  fleet.wires.run(300ms);
  REQUIRE(reader.fetched.size() == 1);
  CHECK(reader.fetched[0].id == FetchId{2});
  CHECK(reader.fetched[0].is_unreachable);
  fleet.wires.run(1200ms);
  fleet.silence(*fleet.members[2], false);
  fleet.wires.run(50ms);
  REQUIRE(reader.fetched.size() == 2);
  CHECK_FALSE(reader.fetched[1].is_unreachable);
}

TEST_CASE("unreachable: a follower's fetch goes on at the next member, and ends without one") {
  Asked fleet;
  fleet.wires.set(*fleet.members[1], "k", "v");
  fleet.wires.run(1s);
  fleet.silence(*fleet.members[0]);
  SECTION("another member answers") { CHECK(fleet.read(*fleet.follower, "k") == "v"); }
  SECTION("none does") {
    fleet.silence(*fleet.members[1]);
    fleet.silence(*fleet.members[2]);
    const SteadyMs began = fleet.wires.steady;
    CHECK(fleet.read(*fleet.follower, "k") == "unreachable");
    CHECK(fleet.wires.steady - began < 2100ms);
  }
}

TEST_CASE("unreachable: a member that has stalled denies no key until it has its neighbour's writes") {
  const std::size_t count = GENERATE(1U, 2U);
  Asked fleet{count};
  Node& member = *fleet.members[0];
  if (count == 2) {
    fleet.silence(*fleet.members[1]);
    fleet.wires.set(*fleet.members[1], "k", "v");
  }
  fleet.wires.steady += 950ms;  // No node runs meanwhile.
  CHECK(fleet.read(*fleet.follower, "k") == (count == 2 ? "unreachable" : "absent"));
  if (count == 1) return;
  fleet.silence(*fleet.members[1], false);
  fleet.wires.run(1s);
  CHECK(fleet.read(member, "k") == "v");
  CHECK(fleet.read(*fleet.follower, "other") == "absent");
}

TEST_CASE("unreachable: a member that has stalled takes no follower until it has its neighbour's erases") {
  Asked fleet{2};
  fleet.wires.set(*fleet.members[1], "session", "v");
  fleet.wires.run(1s);
  fleet.wires.stall(*fleet.members[1], *fleet.members[0]);
  fleet.wires.erase(*fleet.members[1], "session");
  fleet.wires.steady += 950ms;
  CHECK(fleet.read(fleet.add_follower(*fleet.members[0]), "session") == "absent");
}

TEST_CASE("unreachable: a follower that never finds a member says once how to start one") {
  Wires wires;
  Setup setup;
  setup.engine.follows = true;
  setup.engine.preferred_member = "10.0.0.2:7400";
  Node& follower = wires.add(setup, Wires::Listens::no);
  const bool has_member = GENERATE(false, true);
  wires.run(2s);
  Setup serving;
  serving.engine.serves_followers = true;
  if (has_member) wires.add(serving);
  wires.run(200s);
  CHECK(std::ranges::count(follower.logs, Severity::error, &Log::severity) == (has_member ? 0 : 1));
  CHECK(follower.logged("python:geolru.gunicorn") == !has_member);
}

}  // namespace
}  // namespace geolru::gossip
