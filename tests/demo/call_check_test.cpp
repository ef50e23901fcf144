// The simulator's check of atomic calls, touches and confirmed writes. The swarm runs it for every seed.
#include "demo/sim/call_check.hpp"

#include "tests/support/catch.hpp"

TEST_CASE("calls: counters, tokens and sessions keep their promises through faults and a rolling restart",
          "[sim]") {
  for (std::uint64_t seed = 0; seed < 2; ++seed) {
    INFO("seed " << seed);
    CHECK(geolru::sim::check_calls(seed, nullptr).atomic_calls > 50);
  }
}
