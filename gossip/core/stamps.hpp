// gossip/core/stamps.hpp – operations on tables with one stamp for each origin, such as watermarks and GC horizons. Pure functions.
#pragma once

#include "gossip/wire/message.hpp"

namespace geolru::gossip {

/// The highest floor that lies above the other side's closed stamp of that origin, or zero: up to there the
/// other side may hold what was seen overwritten here, by writes that are no longer remembered. The floor of `but` is left out.
[[nodiscard]] Hlc unsafe_up_to(const Stamps& gc_horizons, const Stamps& peer_watermarks,
                               Origin but = Origin::none);

/// Raises an entry, but adds none beyond limits::digest_rows_max: peers may name any number of origins.
void learn_stamp(Stamps& stamps, Origin origin, Hlc to);
/// The same for many, in any order, without moving what is known once for each that is new.
void learn_stamps(Stamps& stamps, Stamps news);

}  // namespace geolru::gossip
