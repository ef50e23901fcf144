// tests/gossip/zones_test.cpp – how members and followers use their zones.
#include "tests/gossip/helpers.hpp"
#include "tests/support/catch.hpp"

namespace geolru::gossip {
namespace {

/// A region with two copies, and a member for each letter of `zones`.
struct Zoned {
  explicit Zoned(std::string_view zones) {
    for (const char zone : zones) {
      Setup setup = members.empty() ? Setup{} : joining({members.front()});
      setup.engine.zone = zone;
      setup.engine.copies = 2;
      setup.engine.serves_followers = true;
      members.push_back(&wires.add(setup));
      placement.push_back({members.back()->origin(), 1, 0, static_cast<std::uint64_t>(zone)});
    }
    wires.run(10s);
  }

  Wires wires;
  std::vector<Wires::Node*> members;
  std::vector<crdt::Owners::Member> placement;
};

TEST_CASE("zones: a fetch asks the owner of its own zone first", "[zones]") {
  Zoned region{"aabb"};
  Wires::Node &reader = *region.members[0], &mate = *region.members[1];
  const crdt::Owners owners{region.placement, reader.origin(), 2};
  std::uint64_t fetched = 0;
  for (int i = 0; i < 40; ++i) {
    const std::string key = std::to_string(i);
    const crdt::KeyHash hash = reader.store->hash(key);
    if (owners.owns(hash)) continue;
    // The reader learns of the write before its value can arrive.
    region.wires.stall(*region.members[2], reader);
    const Stamp write = region.wires.set(*region.members[2], key, "v");
    region.wires.run(5ms);
    const WallMs now = region.wires.wall(reader);
    static_cast<void>(reader.store->apply({.meta = region.members[2]->store->peek(hash)->meta},
                                          *reader.store->clock().admit(write.hlc, now), {}, now));
    region.wires.fetch(reader, key);
    region.wires.run(5ms);
    region.wires.stall(*region.members[2], reader, false);
    ++fetched;
  }
  CHECK(fetched > 10);
  CHECK(mate.stats().values_out_by_fetch == fetched);
  CHECK(reader.stats().fetch_asks_out == fetched);
}

TEST_CASE("zones: a follower prefers its own zone, and leaves it only while that has no member", "[zones]") {
  Zoned region{"abbc"};
  Setup setup = joining({region.members[1]});
  setup.engine.follows = true;
  setup.engine.zone = "a";
  std::vector<Wires::Node*> followers(6);
  for (Wires::Node*& follower : followers) follower = &region.wires.add(setup, Wires::Listens::no);
  region.wires.run(2s);
  CHECK(region.members[0]->engine->gauges().followers == followers.size());
  for (const Wires::Node* follower : followers) region.wires.cut(*follower, *region.members[0]);
  region.wires.run(15s);
  for (const Wires::Node* follower : followers)
    CHECK(follower->engine->is_ready(region.wires.now(*follower)));
  region.wires.heal();
  region.wires.run(15s);
  CHECK(region.members[0]->engine->gauges().followers == followers.size());
  for (const MemberView& view : followers[0]->engine->members(region.wires.now(*followers[0])))
    CHECK(view.zone.size() == 1);
}

TEST_CASE("zones: the members of a zone with more than its share of the capacity warn", "[zones]") {
  const auto [zones, warnings] = GENERATE(table<std::string, int>({{"aabb", 0}, {"abc", 0}, {"aab", 2}}));
  Zoned region{zones};
  const auto has_warned = [](const Wires::Node* node) { return node->logged("zone \"a\" has 67 %"); };
  CHECK(std::ranges::count_if(region.members, has_warned) == warnings);
  CHECK_FALSE(region.members.back()->logged("of the region's capacity"));
}

TEST_CASE("zones: names that differ only by case are reported", "[zones]") {
  Zoned region{"aA"};
  CHECK(region.members[0]->logged("count as two zones"));
}

}  // namespace
}  // namespace geolru::gossip
