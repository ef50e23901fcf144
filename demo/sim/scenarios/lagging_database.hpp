// demo/sim/scenarios/lagging_database.hpp – checks a cluster against the database that it caches.
//
// Writers commit a row and then erase its key or its tag. Readers load rows from the replica of their region,
// which lags, and stops while the region is cut off. Once a node has applied an erase, it must not serve a value
// that lacks the commit, if that value's loader reported the replica's time or had not received the erase. Where a
// floor has lifted the value above the erase, it may live as long as its source or its node was behind.
#pragma once

#include <cstdint>
#include <ostream>

#include "demo/sim/world/transcript.hpp"

namespace geolru::sim {

/// Draws a cluster and its faults from `seed`. Throws a Violation. `out`, if not null, gets the transcript.
/// Counts the stored values that lacked a commit, and to which the promise applied.
CheckOutcome check_database(std::uint64_t seed, std::ostream* out);

}  // namespace geolru::sim
