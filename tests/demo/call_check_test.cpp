// The simulator's check of atomic calls, touches and confirmed writes. The swarm runs it for every seed.
#include "demo/sim/call_check.hpp"

#include "demo/sim/freeze_check.hpp"
#include "demo/sim/use_check.hpp"
#include "tests/support/catch.hpp"

TEST_CASE("calls: counters, tokens and sessions keep their promises through faults and a rolling restart",
          "[sim]") {
  for (std::uint64_t seed = 0; seed < 2; ++seed) {
    INFO("seed " << seed);
    CHECK(geolru::sim::check_calls(seed, nullptr).atomic_calls > 50);
  }
}

TEST_CASE("calls: a frozen node executes no request late, and lets no token be taken twice", "[sim]") {
  for (std::uint64_t seed = 0; seed < 20; ++seed) CHECK_NOTHROW(geolru::sim::check_freeze(seed, nullptr));
}

TEST_CASE("calls: a full region keeps its keys in use through a join and a rolling restart", "[sim]") {
  // With a paused joiner, two joiners, a drain after a join, and a stub that is forgotten during its fetch.
  for (const std::uint64_t seed : {3U, 4U, 9U, 62U, 110U, 640U, 657U}) {
    INFO("seed " << seed);
    CHECK(geolru::sim::check_use(seed, nullptr).uses > 500);
  }
}
