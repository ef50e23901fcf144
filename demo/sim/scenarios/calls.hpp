// demo/sim/scenarios/calls.hpp – checks atomic calls, touches and confirmed writes in a cluster of its own.
#pragma once

#include <cstdint>
#include <ostream>

#include "demo/sim/world/transcript.hpp"

namespace geolru::sim {

/// Draws a cluster from `seed`, with full nodes and snapshots. Runs CallUsers through crashes and
/// cuts, and then through resets and a rolling restart. Throws a Violation. `out`, if not null, gets the
/// transcript. Counts the calls that were checked for linearizability.
CheckOutcome check_calls(std::uint64_t seed, std::ostream* out);

}  // namespace geolru::sim
