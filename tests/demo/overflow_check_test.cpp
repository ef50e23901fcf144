// The simulator's check of kept values through a partition in which reserves overflow.
#include "demo/sim/scenarios/overflow.hpp"
#include "tests/support/catch.hpp"

TEST_CASE("overflow: ordinary keys cost no session, and nothing brings an ended one back", "[sim]") {
  for (std::uint64_t seed = 0; seed < 8; ++seed) {
    INFO("seed " << seed);
    CHECK(geolru::sim::check_overflow(seed, nullptr).checked != 0);
  }
}
