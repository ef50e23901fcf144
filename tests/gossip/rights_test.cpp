#include "tests/gossip/sharing.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::gossip;
namespace crdt = geolru::crdt;

using Answer = Claimed::Answer;

TEST_CASE("rights: a large value, too, is loaded once, and all who wait have it", "[gossip]") {
  Region region;
  Wires& wires = region.wires;
  const std::string large(crdt::limits::whole_value_bytes_max + 1, 'x');
  const auto order = region.ranked("k");
  const std::size_t holder = GENERATE(0, 1, 2);  // by its rank: the keeper itself, or others
  wires.claim(*order[holder], "k");
  wires.run(5ms);
  for (Wires::Node* node : order) {
    if (node != order[holder]) wires.claim(*node, "k");
  }
  wires.run(5ms);
  REQUIRE(region.answer(*order[holder]) == Answer::granted);
  region.load(*order[holder], "k", large);
  wires.run(200ms);
  for (Wires::Node* node : order) {
    CHECK(region.answer(*node) == (node == order[holder] ? Answer::granted : Answer::found));
    CHECK(wires.get(*node, "k") == large);
  }
  CHECK(region.sum(&EngineStats::rights_given) == 1);
}

TEST_CASE("rights: a keeper that has no room for a value passes it on", "[gossip]") {
  Setup small;
  small.store.capacity_bytes = std::size_t{1} << 17;
  Region region{3, small};
  Wires& wires = region.wires;
  std::string key = "k";
  while (region.ranked(key).front() != region.nodes.front()) key += 'k';
  const std::string value(200'000, 'x');
  const auto order = region.ranked(key);
  for (Wires::Node* node : {order[1], order[2]}) {
    wires.claim(*node, key);
    wires.run(5ms);
  }
  REQUIRE(region.answer(*order[1]) == Answer::granted);
  wires.stall(*order[1], *order[2]);  // what it loads comes by way of the keeper alone
  region.load(*order[1], key, value);
  wires.run(10ms);
  CHECK(wires.get(*order[0], key) == "-");
  CHECK(region.answer(*order[2]) == Answer::found);
  CHECK(wires.get(*order[2], key) == value);
}

TEST_CASE_METHOD(Region, "rights: after a load that was overtaken by an erase the next who waits loads",
                 "[gossip]") {
  const auto order = ranked("k");
  for (std::size_t i : {1, 2}) {
    wires.claim(*order[i], "k");
    wires.run(5ms);
  }
  REQUIRE(answer(*order[1]) == Answer::granted);
  crdt::Load begun = order[1]->store->begin_load("k", wires.wall(*order[1]));
  wires.erase(*order[3], "k");
  wires.run(5ms);
  CHECK_FALSE(order[1]->store->finish_load(std::move(begun), "k", "old", hour, wires.wall(*order[1])));
  wires.end_claim(*order[1], "k");
  wires.run(5ms);
  CHECK(answer(*order[2]) == Answer::granted);
  load(*order[2], "k", "new");
  wires.run(5ms);
  for (Wires::Node* node : nodes) CHECK(wires.get(*node, "k") == "new");
}
