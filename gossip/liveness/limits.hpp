// gossip/liveness/limits.hpp – the limits on silence, and the times that follow from them. Only this folder
// may name the limits.
#pragma once

#include "gossip/core/timing.hpp"

namespace geolru::gossip::timing {

inline constexpr Ms quiet_after{2'000}, suspect_after{3'000}, unreachable_after{10'000};

/// Within this time, all neighbours notice a node's silence or return, and move its keys.
inline constexpr Ms takeover_wait = suspect_after;
/// A peer is assumed to have all nodes' writes up to this long before the last stamp that it acknowledged.
inline constexpr Ms acknowledgement_margin = unreachable_after;

}  // namespace geolru::gossip::timing
