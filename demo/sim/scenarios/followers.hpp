// demo/sim/scenarios/followers.hpp – runs followers through a deploy of the members without faults, in which
// follower_users.hpp checks the promises that faults suspend.
#pragma once

#include <cstdint>
#include <ostream>

namespace geolru::sim {

/// Returns the hash of the transcript. Throws Violation.
std::uint64_t check_followers(std::uint64_t seed, std::ostream* out);

struct Fleet {
  unsigned regions = 1;
  unsigned members = 3, followers = 0;  ///< Each region has these many.
};

/// Returns the messages that one confirmed write adds to the fleet's idle traffic, on average. If there are followers,
/// one of them writes, and two others hold the key.
[[nodiscard]] double messages_per_confirmed_write(const Fleet& fleet);

}  // namespace geolru::sim
