// gossip/core/skew.hpp – estimates the offsets of peers' wall clocks. Value types.
// Estimates use the wall times in messages and never stamps, because a wrong clock advances other nodes'
// stamps. As in Marzullo and Owicki (1983), an offset is an interval as wide as the unknown network delay.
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

/// Returns a wall time minus a steady time.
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
  /// Returns true if agrees_with() holds and, however asymmetric the delays were, the error is at most twice
  /// `tolerance`. A message that waited in a paused node can have a one-way delay of seconds.
  [[nodiscard]] bool vouches_for(Ms ahead, Ms tolerance) const {
    return agrees_with(ahead, tolerance) && std::min(low.least, high.least) >= ahead - 2 * tolerance &&
           std::max(low.most, high.most) <= ahead + 2 * tolerance;
  }
  /// Returns true if some split of the round trips puts the median within `tolerance` of the offset `ahead`.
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
  /// Records a message that was sent at `theirs` and had an unknown delay. If the message shows the clock
  /// beyond the measured upper bound, that bound rises until the next measurement. The reason is that a node
  /// which resumes from a pause reads old replies, whose round trips seem too short.
  void heard(WallMs theirs, SteadyMs now) {
    if (latest_) latest_->most = std::max(latest_->most, clock_difference(theirs, now));
    narrow({clock_difference(theirs, now), Ms::max()});
  }

  /// Records a reply that was sent at `theirs`, to a request that this node sent `round_trip` ago.
  void measured(WallMs theirs, SteadyMs now, Ms round_trip) {
    latest_ = Offset{clock_difference(theirs, now), clock_difference(theirs, now) + round_trip};
    narrow(*latest_);
  }

  /// Discards all earlier samples. Called when the peer refuses a stamp (its clock is further behind than
  /// estimated), or when this node's steady clock was paused (the peer's clock is further ahead).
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

  /// Estimates, from the narrowest known bounds, the peer's wall time. A message sent now arrives no earlier.
  [[nodiscard]] std::optional<WallMs> estimate(SteadyMs now) const {
    if (!bounds_) return std::nullopt;
    const Ms ahead = bounds_->most == Ms::max() ? bounds_->least : bounds_->middle();
    return WallMs{now.time_since_epoch() + ahead};
  }

 private:
  /// Intersects the bounds with `sample`. A disjoint sample means that a clock was set, and replaces them.
  void narrow(Offset sample) {
    if (!bounds_ || sample.least > bounds_->most || sample.most < bounds_->least) {
      bounds_ = sample;
    } else {
      bounds_ = Offset{std::max(bounds_->least, sample.least), std::min(bounds_->most, sample.most)};
    }
  }

  std::optional<Offset> latest_;  // The last measured offset. Invariant: both bounds are finite.
  std::optional<Offset> bounds_;  // The intersection of all samples since either clock was last set.
};

}  // namespace geolru::gossip
