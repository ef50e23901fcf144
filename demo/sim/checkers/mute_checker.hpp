// demo/sim/checkers/mute_checker.hpp – a peer that does not answer costs few fetches: it is asked for nothing more
// until something came from it. Serialised.
#pragma once

#include <map>
#include <utility>

#include "demo/sim/checkers/checker.hpp"

namespace geolru::sim {

/// Counts the fetches that one node sends another after the first that went unanswered was due, with no byte
/// from the other in between.
class MuteChecker final : public RuleChecker {
 public:
  using RuleChecker::RuleChecker;

  void sending(NodeId from, NodeId to, const Frame& frame) override;
  void delivering(NodeId to, NodeId from, const gossip::Received*, const Frame&) override {
    unanswered_.erase({to, from});
  }
  void heard(NodeId to, NodeId from) override { unanswered_.erase({to, from}); }
  void started(NodeId node) override;
  void stepped(NodeId node) override { asks_[node] = asks_of(node); }

 private:
  [[nodiscard]] std::uint64_t asks_of(NodeId node) const {
    return world_.engine(node).stats().fetch_asks_out;
  }

  struct Unanswered {
    Us since{};
    Us counted_at{};
    unsigned late = 0;
  };

  /// A peer is asked, waited for and given up within this, the lateness of timers included.
  static constexpr Us due_after{1'000'000};
  /// One for each link that the two nodes may have beside each other: a link of which nothing was asked is
  /// not known to be mute.
  static constexpr unsigned late_max = 2;
  /// Time until an unanswered link counts as mute. All fetches sent on it during that time count as one.
  static constexpr Us mute_after{250'000};
  /// A fetch of one key is smaller.
  static constexpr std::size_t frame_bytes_max = 512;

  std::map<std::pair<NodeId, NodeId>, Unanswered> unanswered_;  // by who asks, and whom
  std::map<NodeId, std::uint64_t> asks_;                        // by node: when it was last looked at
};

}  // namespace geolru::sim
