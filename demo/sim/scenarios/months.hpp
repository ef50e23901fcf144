// demo/sim/scenarios/months.hpp – checks entries that outlive the retention, in a cluster without `max_ttl`. The
// cluster runs for four months, of which all nodes sleep through most. Members are replaced, and one partition lasts
// up to 48 days.
//
//   Lasts  Every node serves an entry until its TTL ends, or for ever if it has no expiry.
//   Ends   No node serves an entry that was erased, changed or given a shorter TTL, on either side of the partition.
#pragma once

#include <cstdint>
#include <ostream>

#include "demo/sim/world/transcript.hpp"

namespace geolru::sim {

/// Draws a cluster from `seed`, and throws a Violation. Counts the reads of entries that are older than the retention.
/// `out`, if not null, gets the transcript.
CheckOutcome check_months(std::uint64_t seed, std::ostream* out);

}  // namespace geolru::sim
