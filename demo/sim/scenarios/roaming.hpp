// demo/sim/scenarios/roaming.hpp – checks the sessions of users who move between regions during a partition.
//
// Each user touches, changes and perhaps ends a session on one side, and about 20 s later on the other side,
// through members and followers. The touches go on while the partition heals. Afterwards these rules hold:
//
//   Logout   No node serves a session that was erased by its key or its tag, even if a load followed the erase.
//   Change   Every node serves the last change, in spite of older changes and of up to 60 concurrent touches.
//   Expiry   The session lasts as long as its last change asked for. If neither side has changed the session, it
//            lasts as long as the later side's touches asked for, against up to three earlier touches. No member
//            of the later side misses such a session while the partition heals.
//
// In a seed whose members evict sessions, overflow their reserve or restart, a session may be lost or expire
// early. It must still never show an older value or outlive its logout.
#pragma once

#include <cstdint>
#include <ostream>

#include "demo/sim/world/transcript.hpp"

namespace geolru::sim {

/// Draws a cluster and its users from `seed`. Throws a Violation. `out`, if not null, gets the transcript.
/// Counts the sessions that were checked.
CheckOutcome check_roaming(std::uint64_t seed, std::ostream* out);

}  // namespace geolru::sim
