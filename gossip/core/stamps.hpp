// gossip/core/stamps.hpp – pure functions on tables with one stamp per origin (watermarks, GC horizons).
#pragma once

#include "gossip/wire/message.hpp"

namespace geolru::gossip {

/// Returns the highest GC horizon that exceeds the peer's watermark for the same origin, or zero. Up to that
/// stamp the peer may hold values whose overwrites this node no longer remembers. Ignores `excluded`.
[[nodiscard]] Hlc unsafe_up_to(const Stamps& gc_horizons, const Stamps& peer_watermarks,
                               Origin excluded = Origin::none);

/// Raises the stamp of `origin`. Adds no row beyond limits::digest_rows_max, as peers can invent origins.
void learn_stamp(Stamps& stamps, Origin origin, Hlc to);
/// Applies learn_stamp() to `updates`, in any order. Merges a large batch instead of inserting each row.
void learn_stamps(Stamps& stamps, Stamps updates);

}  // namespace geolru::gossip
