// gossip/liveness/stalls.hpp – notices that this node has stood still.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include "gossip/liveness/peers.hpp"

namespace geolru::gossip {

class Stalls : Component {
 public:
  Stalls(Context& context, const Watermarks& watermarks, const Membership& membership)
      : Component{context}, watermarks_{watermarks}, membership_{membership} {}

  /// After a stall of this length, a neighbour may have taken over this node's keys.
  static constexpr Ms takeover_min =
      timing::suspect_after - timing::near_heartbeat_idle - timing::round_interval;

  /// Called whenever the engine wakes. A long gap between two calls means that this node has stalled.
  void note_awake(Now now);
  /// Returns true if this node has just stalled, and has yet to receive what a neighbour wrote meanwhile.
  [[nodiscard]] bool is_behind(Now now);

 private:
  const Watermarks& watermarks_;
  const Membership& membership_;
  SteadyMs awake_at_ = SteadyMs::max(), resumed_at_ = SteadyMs::min();
  WallMs stalled_from_{}, stalled_until_{};
};

}  // namespace geolru::gossip
