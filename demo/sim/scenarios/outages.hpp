// demo/sim/scenarios/outages.hpp – checks that rare, large outages cost no session that they did not touch. Each
// check draws a cluster from `seed`, throws a Violation, and counts the sessions that it has checked. `out`,
// if not null, gets the transcript.
#pragma once

#include <cstdint>
#include <ostream>

#include "demo/sim/world/transcript.hpp"

namespace geolru::sim {

/// A full region with two or three copies loses a zone. In some seeds, its members first restart in turn.
CheckOutcome check_zone_loss(std::uint64_t seed, std::ostream* out);

/// The nodes of a full region are replaced during a cut, after the records of the other region's members have
/// expired. They then write more new keys than their stub budget holds.
CheckOutcome check_long_cut(std::uint64_t seed, std::ostream* out);

}  // namespace geolru::sim
