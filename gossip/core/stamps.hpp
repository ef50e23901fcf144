// gossip/core/stamps.hpp – pure functions on tables with one stamp per origin (watermarks, GC horizons).
#pragma once

#include <utility>

#include "gossip/wire/message.hpp"

namespace geolru::gossip {

/// Returns the highest GC horizon that is above the peer's watermark for the same origin, or zero. This node
/// has forgotten writes up to that stamp which the peer may lack, so the peer's older values may be stale.
/// The origin `excluded` is ignored.
[[nodiscard]] Hlc unsafe_up_to(const Stamps& gc_horizons, const Stamps& peer_watermarks,
                               Origin excluded = Origin::none);

/// The *alias* of an origin stands for its writes of ordinary keys. A GC horizon above its node's watermark is
/// announced under the alias. A resync then drops the ordinary values, and yet covers no logout that nobody has seen.
/// The watermark of an origin also covers its alias.
inline constexpr std::uint64_t alias_offset = 0x9e3779b97f4a7c15;
[[nodiscard]] constexpr Origin alias_of(Origin origin) {
  return Origin{std::to_underlying(origin) + alias_offset};
}
[[nodiscard]] constexpr Origin origin_behind(Origin alias) {
  return Origin{std::to_underlying(alias) - alias_offset};
}

/// Raises the stamp of `origin` to `to`. A new origin is ignored once the table has limits::digest_rows_max
/// rows, because a faulty peer could report any number of origins.
void learn_stamp(Stamps& stamps, Origin origin, Hlc to);
/// Raises each origin's stamp to its stamp in `updates`, which need not be sorted. The row limit applies.
void learn_stamps(Stamps& stamps, Stamps updates);

}  // namespace geolru::gossip
