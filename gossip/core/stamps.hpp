// gossip/core/stamps.hpp – pure functions on tables with one stamp per origin (watermarks, GC horizons).
#pragma once

#include "gossip/wire/message.hpp"

namespace geolru::gossip {

/// Returns the highest GC horizon that exceeds the peer's watermark of the same origin, or zero. Up to that
/// time the peer may hold values whose overwrites this node has forgotten. Ignores the origin `excluded`.
[[nodiscard]] Hlc unsafe_up_to(const Stamps& gc_horizons, const Stamps& peer_watermarks,
                               Origin excluded = Origin::none);

/// Raises the stamp of `origin`. Adds no row beyond limits::digest_rows_max, since peers choose the origins.
void learn_stamp(Stamps& stamps, Origin origin, Hlc to);
/// Applies learn_stamp() to `updates`, in any order. Merges a large batch instead of inserting each row.
void learn_stamps(Stamps& stamps, Stamps updates);

}  // namespace geolru::gossip
