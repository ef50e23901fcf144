// gossip/cluster/clock_watch.hpp – quarantines this node while its clock disagrees with its peers' clocks.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include <optional>
#include <vector>

#include "gossip/core/skew.hpp"
#include "gossip/link/context.hpp"

namespace geolru::gossip {

class ClockWatch : Component {
 public:
  explicit ClockWatch(Context& context) : Component{context}, drift_max_{store_.options().max_drift} {}

  enum class Change : std::uint8_t { none, quarantined, recovered };
  /// Called every round. Compares this node's clock with the median of all clocks. Entering quarantine takes
  /// at least two peers. If only one peer is left, that peer's clock decides whether the quarantine ends.
  Change on_tick(Now now);

  /// Returns true while this node is quarantined, and therefore sends no stamps.
  [[nodiscard]] bool is_wrong() const { return is_wrong_; }
  /// Returns the number of peers whose clock offset certainly exceeded `max_drift` in the last round.
  [[nodiscard]] std::size_t clocks_apart() const { return clocks_apart_; }
  /// Returns the median offset of the peers' clocks, as of the last round or as of `now`.
  [[nodiscard]] const PeerMedian& peers() const { return peers_; }
  [[nodiscard]] PeerMedian peers(Now now) const { return peer_median(measure(now).offsets); }

 private:
  struct PeerClocks {
    std::vector<const Link*> links;
    std::vector<Offset> offsets;  // How far the peer of each link is ahead of this node.
  };
  [[nodiscard]] PeerClocks measure(Now now) const;
  void warn_if_apart(Now now, const Link& link, Offset ahead);

  const Ms drift_max_;
  PeerMedian peers_;
  std::size_t clocks_apart_ = 0;
  bool is_wrong_ = false;
  std::optional<SteadyMs> agrees_since_;  // Start of the agreement that will end the quarantine.
  PerLink<std::optional<SteadyMs>> warned_at_{links_};
};

}  // namespace geolru::gossip
