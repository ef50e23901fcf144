// demo/sim/scenarios/sums.hpp – members and followers of all regions add to the same counters, counts and hashes, while
// links fail and nodes pause. Each addition is another power of four, so a total shows which additions it contains.
//
//   Once   No addition counts twice, and none counts that was refused.
//   Sum    After the faults, every node has every acknowledged addition, and every field that was written. An erase
//          excuses its key, and a node that stops during the faults excuses all keys. Evictions excuse nothing while
//          the reserve has room and another region keeps the key.
//   Erase  No addition remains that a node had seen when it erased the key.
#pragma once

#include <cstdint>
#include <ostream>

#include "demo/sim/world/transcript.hpp"

namespace geolru::sim {

/// Draws a cluster and its faults from `seed`. Counts the additions that had to add up, or throws a Violation.
CheckOutcome check_sums(std::uint64_t seed, std::ostream* out);

}  // namespace geolru::sim
