// gossip/core/skew.hpp – estimates the offsets of peers' wall clocks. Value types.
// Estimates use the wall times in messages, not hybrid clock stamps, which one fast clock advances on all
// nodes. An offset is an interval as wide as the unknown network delay (Marzullo and Owicki, 1983).
#pragma once

#include <algorithm>
#include <optional>
#include <utility>
#include <vector>

#include "gossip/wire/message.hpp"

namespace geolru::gossip {

/// The bounds on how far a peer's clock is ahead of this node's clock. Negative values mean behind.
struct Offset {
  Ms least{}, most{};
  [[nodiscard]] Ms middle() const { return least + (most - least) / 2; }
  friend bool operator==(const Offset&, const Offset&) = default;
};

[[nodiscard]] inline Ms clock_difference(WallMs wall, SteadyMs steady) {
  return wall.time_since_epoch() - steady.time_since_epoch();
}

/// The median of the peers' clock offsets: the two middle offsets, which are equal for an odd number of
/// peers. A peer counts once, however many links it has.
struct PeerMedian {
  std::size_t peers = 0;
  Offset low{}, high{};

  [[nodiscard]] Ms middle() const { return low.middle() + (high.middle() - low.middle()) / 2; }
  /// Returns true if the median is within `tolerance` of the offset `ahead`, assuming symmetric delays.
  [[nodiscard]] bool agrees_with(Ms ahead, Ms tolerance) const {
    return peers != 0 && low.middle() >= ahead - tolerance && high.middle() <= ahead + tolerance;
  }
  /// Like agrees_with(), but also requires the median's whole interval to lie within 2 × `tolerance` of
  /// `ahead`. Delays can be far from symmetric: a message may wait for seconds in a paused node.
  [[nodiscard]] bool vouches_for(Ms ahead, Ms tolerance) const {
    return agrees_with(ahead, tolerance) && std::min(low.least, high.least) >= ahead - 2 * tolerance &&
           std::max(low.most, high.most) <= ahead + 2 * tolerance;
  }
  /// Returns true if, given the measurement error, the median offset could be within `tolerance` of `ahead`.
  [[nodiscard]] bool allows(Ms ahead, Ms tolerance) const {
    const auto is_allowed = [&](const Offset& one) {
      return one.least <= ahead + tolerance && one.most >= ahead - tolerance;
    };
    return peers != 0 && is_allowed(low) && is_allowed(high);
  }
};

[[nodiscard]] inline PeerMedian peer_median(std::vector<Offset> others) {
  if (others.empty()) return {};
  PeerMedian median{.peers = others.size()};
  for (const auto bound : {&Offset::least, &Offset::most}) {
    std::ranges::sort(others, {}, bound);
    median.low.*bound = others[(others.size() - 1) / 2].*bound;
    median.high.*bound = others[others.size() / 2].*bound;
  }
  return median;
}

/// Returns the median offset of all clocks, including this node's. With fewer than two peers the result
/// always contains 0, because two nodes cannot tell which of their clocks is wrong.
[[nodiscard]] inline Offset median_offset(std::vector<Offset> others) {
  others.push_back({Ms{0}, Ms{0}});
  const PeerMedian all = peer_median(std::move(others));
  return {all.low.least, all.high.most};  // For an even number of clocks, this spans both middle offsets.
}

/// Tracks a peer's wall clock against this node's steady clock, so local wall time steps do not affect it.
class PeerClock {
 public:
  /// Records a message sent at the peer's wall time `theirs`, which gives a lower bound on the offset. If
  /// this lower bound exceeds the measured upper bound, the upper bound is raised to match. That happens
  /// after this node was paused: it then reads old replies, and measures round trips that are too short.
  void heard(WallMs theirs, SteadyMs now) {
    if (latest_) latest_->most = std::max(latest_->most, clock_difference(theirs, now));
    narrow({clock_difference(theirs, now), Ms::max()});
  }

  /// Records a reply sent at the peer's wall time `theirs`, to a request that was sent `round_trip` ago.
  void measured(WallMs theirs, SteadyMs now, Ms round_trip) {
    latest_ = Offset{clock_difference(theirs, now), clock_difference(theirs, now) + round_trip};
    narrow(*latest_);
  }

  /// Replaces all samples with the peer's wall time `theirs`. Called when the estimate proves wrong: the peer
  /// has refused a write as too far ahead of its clock, or this node's steady clock was paused.
  void disproved(WallMs theirs, SteadyMs now) {
    bounds_ = Offset{clock_difference(theirs, now), Ms::max()};
    latest_.reset();
  }

  /// Returns the offset from the last measured round trip, or nullopt if there is no measurement.
  [[nodiscard]] std::optional<Offset> offset(SteadyMs now, WallMs wall) const {
    if (!latest_) return std::nullopt;
    const Ms own = clock_difference(wall, now);
    return Offset{latest_->least - own, latest_->most - own};
  }

  /// Estimates the peer's current wall time from all samples. Returns nullopt if there is no sample.
  [[nodiscard]] std::optional<WallMs> estimate(SteadyMs now) const {
    if (!bounds_) return std::nullopt;
    const Ms ahead = bounds_->most == Ms::max() ? bounds_->least : bounds_->middle();
    return WallMs{now.time_since_epoch() + ahead};
  }

 private:
  /// Intersects `bounds_` with `sample`. If they do not overlap, a clock has jumped: keeps only `sample`.
  void narrow(Offset sample) {
    if (!bounds_ || sample.least > bounds_->most || sample.most < bounds_->least) {
      bounds_ = sample;
    } else {
      bounds_ = Offset{std::max(bounds_->least, sample.least), std::min(bounds_->most, sample.most)};
    }
  }

  std::optional<Offset> latest_;  // The peer's wall time minus local steady time, as last measured; finite.
  std::optional<Offset> bounds_;  // Peer's wall time minus steady time, from all samples since a clock jump.
};

}  // namespace geolru::gossip
