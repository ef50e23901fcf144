// gossip/cluster/own_clock_quarantine.hpp – stops this node from sending writes while its clock is off (quarantine).
// Not thread-safe: the engine serialises all calls.
#pragma once

#include <optional>
#include <vector>

#include "gossip/core/skew.hpp"
#include "gossip/link/context.hpp"

namespace geolru::gossip {

class OwnClockQuarantine : Component {
 public:
  explicit OwnClockQuarantine(Context& context)
      : Component{context}, max_drift_{store_.options().max_drift} {}

  /// A node waits in quarantine until its corrected clock reaches its stamps, if they lead by at most this much.
  static constexpr Ms lead_max{10'000};

  enum class Change : std::uint8_t { none, quarantined, recovered };
  /// Called periodically. Stops this node's sending (quarantine) while its clock is far from the median of
  /// all clocks. Starting a quarantine needs at least two peers to compare with; ending it needs only one.
  Change on_tick(Now now);

  /// Begins a quarantine that lasts until the wall time is within `max_drift` of the hybrid clock. Returns false if
  /// the node was in quarantine already.
  bool wait_out_lead(Now now);

  [[nodiscard]] bool is_wrong() const { return is_off_ || leads_; }
  /// Returns true if the quarantine only lasts because this node's stamps are still ahead.
  [[nodiscard]] bool only_leads() const { return leads_ && !is_off_; }
  /// Returns the number of peers whose clock offset certainly exceeded `max_drift` in the last round.
  [[nodiscard]] std::size_t clocks_apart() const { return clocks_apart_; }
  /// Returns true while this node must keep its idle links too, and measure their clocks. A minority whose nodes are
  /// neighbours would otherwise never see that it is outvoted.
  [[nodiscard]] bool needs_all_clocks() const { return is_wrong() || clocks_apart_ != 0; }
  /// Returns the median offset of the peers' clocks, as measured by the last on_tick().
  [[nodiscard]] const PeerMedian& peers() const { return peers_; }
  [[nodiscard]] PeerMedian peers(Now now) const { return peer_median(measure(now).offsets); }

 private:
  struct PeerClocks {
    std::vector<const Link*> links;
    std::vector<Offset> offsets;  // How far the peer of each link is ahead of this node.
  };
  [[nodiscard]] PeerClocks measure(Now now) const;
  void compare_with_peers(Now now);
  void warn_if_apart(Now now, const Link& link, Offset ahead);

  const Ms max_drift_;
  PeerMedian peers_;
  std::size_t clocks_apart_ = 0;
  bool is_off_ = false;                   // The wall time is far from the peers' median.
  bool leads_ = false;                    // The hybrid clock is ahead of the corrected wall time.
  std::optional<SteadyMs> agrees_since_;  // In quarantine: when this clock began to agree with the peers'.
  PerLink<std::optional<SteadyMs>> warned_at_{links_};
};

}  // namespace geolru::gossip
