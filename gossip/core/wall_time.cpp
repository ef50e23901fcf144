// gossip/core/wall_time.cpp – see wall_time.hpp.
#include "gossip/core/wall_time.hpp"

#include <algorithm>

namespace geolru::gossip {

std::optional<ClockStep> WallTime::review(SteadyMs now, WallMs system, const PeerMedian& peers) {
  const Ms passed = now - reviewed_at_;
  if (follows_ == Follows::nothing || passed < review_period) return std::nullopt;
  reviewed_at_ = now;
  // With a small drift one review is worth less than a millisecond. Then several save up for one.
  const Ms forward_most = std::min(near_, near_ * (now - saving_since_).count() / follow_time.count());
  if (forward_most != Ms{0}) saving_since_ = now;
  const Ms ahead = system - at(now);
  if (ahead <= near_ && ahead >= -near_) {
    step_.reset();
    apart_since_.reset();
    move(std::clamp(ahead, -passed / 10, forward_most));
    return std::nullopt;
  }
  const Ms offset = Ms{apart(system, now)};
  const bool stays = step_ && offset - step_->offset <= near_ && step_->offset - offset <= near_;
  if (!stays) step_ = Step{offset, now};
  if (!apart_since_) {
    apart_since_ = now;
    told_.reset();
  }
  const ClockStep step{ahead, fate_of(now, ahead, peers)};
  if (step.fate != ClockStep::Fate::followed) return tell(now, step);
  step_.reset();
  apart_since_.reset();
  move(ahead);
  return step;
}

/// Once for each reason, however often the system's clock goes on moving.
std::optional<ClockStep> WallTime::tell(SteadyMs now, const ClockStep& step) {
  if (now - *apart_since_ < told_after || told_ == step.fate) return std::nullopt;
  told_ = step.fate;
  return step;
}

ClockStep::Fate WallTime::fate_of(SteadyMs now, Ms ahead, const PeerMedian& peers) const {
  if (peers.vouches_for(ahead, near_)) return ClockStep::Fate::followed;
  // Where the ways there and back differ, what the peers' clocks seem to show is off; what they cannot show is certain.
  const bool seems_right = peers.agrees_with(Ms{0}, near_) || !peers.allows(ahead, near_);
  if (peers.peers >= 2 && peers.allows(Ms{0}, near_) && seems_right) return ClockStep::Fate::peers_contradict;
  return now - step_->since >= step_settles ? ClockStep::Fate::followed : ClockStep::Fate::unsettled;
}

}  // namespace geolru::gossip
