// demo/sim/scenarios/keys_in_use.hpp – checks that a full region keeps the keys that are in use, through a join and a
// rolling restart during a flood of new keys. Beside the promises of Keepers, it checks this one:
//
//   One copy  No node resyncs once it is ready.
#pragma once

#include <cstdint>
#include <ostream>

#include "demo/sim/world/transcript.hpp"

namespace geolru::sim {

/// Draws a cluster from `seed`. Throws a Violation. `out`, if not null, gets the transcript.
/// Counts the uses of kept keys that were checked.
CheckOutcome check_use(std::uint64_t seed, std::ostream* out);

}  // namespace geolru::sim
