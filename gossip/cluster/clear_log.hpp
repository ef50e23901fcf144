// gossip/cluster/clear_log.hpp – logs each clear that takes effect on this node, with its writer. A clear
// empties every region, so an operator must be able to trace it. Not thread-safe: the engine serialises all
// calls.
#pragma once

#include "gossip/core/membership.hpp"
#include "gossip/link/context.hpp"

namespace geolru::gossip {

class ClearLog : Component {
 public:
  /// A clear that the store already has, from a snapshot, is not logged.
  ClearLog(Context& context, const Membership& membership)
      : Component{context}, membership_{membership}, logged_{store_.clears()} {}

  /// Logs the store's latest clear if it is new. `follower` names the follower that asked this node for it.
  void log_news(Now now, const Words* follower = nullptr) {
    if (store_.clears() != logged_) log_latest(now, follower);
  }

 private:
  void log_latest(Now now, const Words* follower);
  [[nodiscard]] Words name_of_writer(Origin writer) const;

  const Membership& membership_;
  std::uint64_t logged_;
};

}  // namespace geolru::gossip
