// demo/sim/scenarios/overflow.hpp – checks kept values through a partition in which reserves overflow.
//
//   Ended  After the heal, no node serves a session that was logged out or overwritten, whatever has overflowed.
//   Kept   Every member holds every other session, if only ordinary keys have caused the overflow and all members
//          have the same lists.
#pragma once

#include <cstdint>
#include <ostream>

#include "demo/sim/world/transcript.hpp"

namespace geolru::sim {

/// Draws a cluster from `seed`, and throws a Violation. Counts the sessions, unless the heal has needed no resync.
/// `out`, if not null, gets the transcript.
CheckOutcome check_overflow(std::uint64_t seed, std::ostream* out);

}  // namespace geolru::sim
