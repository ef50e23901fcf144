// demo/sim/scenarios/late_joiner.hpp – checks that a node hears of writes in bounded time while it copies the cluster's
// store. Serialised.
#pragma once

#include <cstdint>
#include <ostream>

#include "demo/sim/faults/faults.hpp"

namespace geolru::sim {

/// Runs a healthy cluster with the nodes, regions and delays of `shape`. One node joins late, over links so
/// slow that its catch-up takes many seconds, and meanwhile each of its peers writes. Throws a Violation if a
/// write takes more than a second longer than its way. Returns the hash of the transcript, which goes to
/// `out` unless that is null.
std::uint64_t check_late_joiner(const Faults& shape, std::ostream* out);

}  // namespace geolru::sim
