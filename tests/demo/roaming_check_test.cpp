// The simulator's check of users who move between regions during a partition.
#include "demo/sim/scenarios/roaming.hpp"
#include "tests/support/catch.hpp"

TEST_CASE("roaming: sessions keep their last change, their last TTL and their logout", "[sim]") {
  for (std::uint64_t seed = 5; seed < 9; ++seed) {
    INFO("seed " << seed);
    CHECK_NOTHROW(geolru::sim::check_roaming(seed, nullptr));
  }
}
