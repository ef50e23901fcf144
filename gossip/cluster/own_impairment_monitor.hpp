// gossip/cluster/own_impairment_monitor.hpp – the reasons why this member is less fit to serve than its neighbours. Not
// thread-safe: the engine serialises all calls.
//
// An impaired member points callers elsewhere, and still serves those that stay, because a better member may be out
// of their reach. It *stands aside* only while it has a good neighbour, so every side of a partition keeps a member in
// service.
#pragma once

#include "gossip/cluster/cluster_view.hpp"
#include "gossip/cluster/dialer.hpp"
#include "gossip/cluster/own_clock_quarantine.hpp"
#include "gossip/liveness/lifecycle.hpp"
#include "gossip/liveness/own_replication_lag_detector.hpp"

namespace geolru::gossip {

class OwnImpairmentMonitor : Component {
 public:
  enum class Aside : std::uint8_t { no, wrong_clock, emptied, bootstrapping, far_behind };

  OwnImpairmentMonitor(Context& context, const ClusterView& view, const Dialer& dialer,
                       const OwnClockQuarantine& clock_skew, const Lifecycle& lifecycle)
      : Component{context}, view_{view}, dialer_{dialer}, clock_skew_{clock_skew}, lifecycle_{lifecycle} {}

  /// `has_caught_up` says whether a catch-up has completed since the store was last emptied.
  void on_round(Now now, bool has_caught_up);
  /// Called before this node closes its links and empties its store.
  void on_emptying(Now now) { relinks_by_ = has_good_neighbour(now) ? suspect_at(now.steady) : now.steady; }
  /// Called when a neighbour has announced that it stands aside. Two impaired members would otherwise take turns
  /// with every message, so one that is left without a good neighbour serves until its next round.
  void on_neighbour_aside(Now now) { serves_this_round_ = !has_good_neighbour(now); }
  [[nodiscard]] OwnReplicationLagDetector& replication_lag() { return replication_lag_; }

  [[nodiscard]] Aside aside(Now now) const;
  [[nodiscard]] bool stands_aside(Now now) const { return aside(now) != Aside::no; }
  /// Returns the text for the log and for health. Requires stands_aside().
  [[nodiscard]] EscapedLogText describe(Now now) const;
  /// Returns true if this node has a running neighbour without a link. The members that reach everybody then decide.
  [[nodiscard]] bool misses_neighbour() const { return misses_neighbour_; }
  /// Returns the seeds' addresses that refuse this node, if that must keep it from becoming warm. Otherwise a deploy
  /// with a wrong setting would go on, and replace all members by empty ones.
  [[nodiscard]] std::vector<Address> refusing_seeds(Now now) const;

 private:
  [[nodiscard]] Aside impairment(Now now) const;
  [[nodiscard]] bool has_good_neighbour(Now now) const;

  const ClusterView& view_;
  const Dialer& dialer_;
  const OwnClockQuarantine& clock_skew_;
  const Lifecycle& lifecycle_;
  OwnReplicationLagDetector replication_lag_{context_, view_.watermarks};
  // Set while the emptied store awaits its bootstrap. Until this time, the node is expected to link again.
  std::optional<SteadyMs> relinks_by_;
  bool misses_neighbour_ = false, was_aside_ = false, serves_this_round_ = false;
};

}  // namespace geolru::gossip
