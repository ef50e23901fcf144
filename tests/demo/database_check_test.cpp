// Loads against a database: the simulator's check, which the swarm runs for every seed, and the members whose
// watermarks backdate a load.
#include "demo/sim/scenarios/lagging_database.hpp"

#include "demo/sim/scenarios/cluster.hpp"
#include "tests/support/catch.hpp"

namespace geolru::sim {
namespace {

/// Nodes 0 and 2 form one region, and nodes 1 and 3 the other.
struct TwoRegions {
  TwoRegions() {
    for (unsigned i = 0; i < faults.nodes; ++i) world.start(world.add(node_spec(faults, i)));
    pass(3s);
  }

  void pass(Us time) { world.events().run_until(world.now() + time); }
  Ms backdating() { return world.wall(0) - world.store(0).begin_load("key", world.wall(0)).as_of().ms(); }

  const Faults faults{.regions = 2, .nodes = 4, .max_ttl = Ms{3'600'000}};
  World world{world_options(faults)};
};

TEST_CASE("database: no old row outlives its erase, through a cut and other faults", "[sim]") {
  std::uint64_t old_rows = 0;
  for (std::uint64_t seed = 0; seed < 8; ++seed) {
    INFO("seed " << seed);
    old_rows += check_database(seed, nullptr).checked;
  }
  CHECK(old_rows > 20);
}

TEST_CASE("database: a member without a watermark does not prolong the life of an old row", "[sim]") {
  CHECK(check_database(933304527, nullptr).checked > 0);
}

TEST_CASE_METHOD(TwoRegions, "database: a load is backdated to a cut for as long as that lasts", "[sim]") {
  CHECK(backdating() < 1'500ms);
  world.cut_off(0);
  pass(400s);
  CHECK(backdating() >= 400s);
  // Verifications do not wait for members that are cut off.
  CHECK(world.wall(0) - world.store(0).heard_before() < 1'500ms);
  world.reconnect(0);
  pass(70s);
  CHECK(backdating() < 1'500ms);
}

TEST_CASE_METHOD(TwoRegions, "database: a member that left or was replaced backdates no load", "[sim]") {
  const NodeId gone = GENERATE(1, 2);
  SECTION("left") { world.leave(gone); }
  SECTION("replaced") {
    world.crash(gone);
    world.start(gone);
  }
  pass(10s);
  CHECK(backdating() < 1'500ms);
}

TEST_CASE_METHOD(TwoRegions, "database: a member that crashed backdates loads for five minutes", "[sim]") {
  world.crash(GENERATE(1, 2));
  pass(100s);
  CHECK(backdating() >= 100s);
  pass(220s);
  CHECK(backdating() < 1'500ms);
}

}  // namespace
}  // namespace geolru::sim
