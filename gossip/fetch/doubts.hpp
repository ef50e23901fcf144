// gossip/fetch/doubts.hpp – tells when a key may exist although all of its sources have denied it, or it
// has none. Not thread-safe: the engine serialises all calls.
#pragma once

#include "gossip/fetch/sources.hpp"

namespace geolru::gossip {

class Doubts : Component {
 public:
  Doubts(Context& context, const ClusterState& cluster) : Component{context}, cluster_{cluster} {}

  /// Called whenever the engine wakes. A long gap between two calls means that this node has stalled.
  void note_awake(Now now);
  /// Returns true if this node has just stalled, and has yet to receive what a neighbour wrote meanwhile.
  [[nodiscard]] bool is_behind(Now now);
  /// Returns true if so many linked neighbours are silent that they may have been all the owners of a key.
  /// A silent neighbour owns no keys any more, so no fetch asks it.
  [[nodiscard]] bool may_owners_be_silent(Now now) const;
  /// Returns true if this node has caught up, and every neighbour streams to it without delay.
  [[nodiscard]] bool is_in_step(Now now) const;

 private:
  const ClusterState& cluster_;
  SteadyMs awake_at_ = SteadyMs::max(), resumed_at_ = SteadyMs::min();
  WallMs stalled_from_{}, stalled_until_{};
};

}  // namespace geolru::gossip
