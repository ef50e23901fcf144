// gossip/cluster/clock_watch.hpp – a node whose own clock is the wrong one finds out; two that cannot tell which is wrong say how far
// they are apart. Serialised by the engine.
#pragma once

#include <optional>
#include <span>
#include <vector>

#include "crdt/clock.hpp"
#include "gossip/core/skew.hpp"
#include "gossip/link/context.hpp"

namespace geolru::gossip {

class ClockWatch : Component {
 public:
  explicit ClockWatch(Context& context) : Component{context}, drift_max_{store_.options().max_drift} {}

  enum class Change : std::uint8_t { none, found_wrong, right_again };
  /// Compares this clock with the peers'. To be called every round.
  Change review(Now now);

  /// This clock is so far off that nothing is streamed until it is right again.
  [[nodiscard]] bool is_wrong() const { return is_wrong_; }
  /// Linked nodes whose clocks were certainly apart from this one by more than the drift, at the last review.
  [[nodiscard]] std::size_t clocks_apart() const { return clocks_apart_; }
  /// The peers' clocks at the last review, and now.
  [[nodiscard]] const PeerMedian& peers() const { return peers_; }
  [[nodiscard]] PeerMedian peers(Now now) const { return peer_median(offsets_of(clocks_of_peers(now))); }

 private:
  struct ClockOfPeer {
    Link* link = nullptr;
    Offset ahead;  // of this node's
  };
  [[nodiscard]] std::vector<ClockOfPeer> clocks_of_peers(Now now) const;
  [[nodiscard]] static std::vector<Offset> offsets_of(std::span<const ClockOfPeer> clocks);
  void tell_apart(Now now, std::span<const ClockOfPeer> clocks);

  const Ms drift_max_;
  PeerMedian peers_;
  std::size_t clocks_apart_ = 0;
  bool is_wrong_ = false;
  std::optional<SteadyMs> right_since_;  // while it is taken to be wrong
  PerLink<std::optional<SteadyMs>> warned_at_{
      links_};  // When the distance to the peer's clock was last logged.
};

}  // namespace geolru::gossip
