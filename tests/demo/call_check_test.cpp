// The simulator's check of atomic calls, touches and confirmed writes. The swarm runs it for every seed.
#include "demo/sim/scenarios/calls.hpp"

#include "demo/sim/scenarios/freeze.hpp"
#include "demo/sim/scenarios/keys_in_use.hpp"
#include "tests/support/catch.hpp"

TEST_CASE("calls: counters, tokens and sessions keep their promises through faults and a rolling restart",
          "[sim]") {
  for (std::uint64_t seed = 0; seed < 2; ++seed) {
    INFO("seed " << seed);
    CHECK(geolru::sim::check_calls(seed, nullptr).checked > 50);
  }
}

TEST_CASE("calls: a frozen node executes no request late, and lets no token be taken twice", "[sim]") {
  for (std::uint64_t seed = 0; seed < 20; ++seed) CHECK_NOTHROW(geolru::sim::check_freeze(seed, nullptr));
  // The node closes all its links as it resumes.
  CHECK_NOTHROW(geolru::sim::check_freeze(89577291, nullptr));
}

TEST_CASE("calls: a full region keeps its keys in use through a join and a rolling restart",
          "[sim][campaign]") {
  // With a paused joiner, two joiners, a drain after a join, and a stub that is forgotten during its fetch.
  for (const std::uint64_t seed : {3U, 4U, 9U, 62U, 110U, 640U, 657U}) {
    INFO("seed " << seed);
    CHECK(geolru::sim::check_use(seed, nullptr).checked > 500);
  }
}

TEST_CASE("calls: the promises hold in the races of a restart", "[sim]") {
  const auto [seed, race] = GENERATE(table<std::uint64_t, std::string>({
      {743, "a key is created while a call's fetch waits for a joiner of another region"},
      {643, "a node that is cut off leaves before its admission"},
  }));
  INFO("seed " << seed << ": " << race);
  CHECK_NOTHROW(geolru::sim::check_calls(seed, nullptr));
}

TEST_CASE("calls: keys in use survive the races of a hand-over", "[sim][campaign]") {
  const auto [seed, race] = GENERATE(table<std::uint64_t, std::string>({
      {1794, "a write is on its way to a node that begins to drain"},
      {414, "a key is written during the walk"},
      {580, "a fetch asks the new owner too early, and the old one too late"},
      {802, "a joiner offers all that it has just copied"},
      {747, "a key in use is in the third band of a node with a snapshot"},
      {2457, "a joiner that is still behind relays an amendment"},
      {33, "a writer's watermark arrives by a faster path than its own link"},
      {3589, "a new ingress doubts an early amendment"},
      {4184, "two joiners rank above the node that has the key"},
      {1816, "a stream stops right after a joiner's resync"},
      {2198, "a duplicate link ends a joiner's resync"},
      {102510344, "a key is offered back to a node that counts a paused joiner as its owner"},
      {1149141304, "a decider doubts the lock that a joiner has just copied from it"},
  }));
  INFO("seed " << seed << ": " << race);
  CHECK_NOTHROW(geolru::sim::check_use(seed, nullptr));
}
