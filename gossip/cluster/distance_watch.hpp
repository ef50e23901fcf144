// gossip/cluster/distance_watch.hpp – warns of a neighbour that is too far away to share this node's region.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include <optional>

#include "gossip/link/context.hpp"

namespace geolru::gossip {

class DistanceWatch : Component {
 public:
  explicit DistanceWatch(Context& context) : Component{context} {}

  /// Called periodically. Logs the problem when it begins.
  void on_tick(Now now);
  void add_to(Health& health) const;

 private:
  [[nodiscard]] std::optional<Words> problem() const;

  bool is_logged_ = false;
};

}  // namespace geolru::gossip
