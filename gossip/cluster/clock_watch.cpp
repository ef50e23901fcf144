// gossip/cluster/clock_watch.cpp – compares this node's clock with those of its peers. Serialised.
#include "gossip/cluster/clock_watch.hpp"

#include <cstdlib>

#include "gossip/core/timing.hpp"

namespace geolru::gossip {
namespace {

/// "1200 ms behind", of a clock that is that much ahead where it is negative.
Words behind_by(Ms behind) {
  return Words{Ms{std::abs(behind.count())}, behind.count() > 0 ? Words{" behind"} : Words{" ahead of"}};
}

}  // namespace

/// The clocks that are known by a round trip: each once, by the newest of its links.
std::vector<ClockWatch::ClockOfPeer> ClockWatch::clocks_of_peers(Now now) const {
  std::vector<ClockOfPeer> clocks;
  clocks.reserve(links_.established().size());
  for (const auto& [origin, link] : links_.established()) {
    const auto offset = link->clock.peer().offset(now.steady, now.wall);
    if (!offset) continue;
    const bool is_known = !clocks.empty() && clocks.back().link->peer().origin == origin;
    if (is_known) clocks.pop_back();
    clocks.push_back({link, *offset});
  }
  return clocks;
}

std::vector<Offset> ClockWatch::offsets_of(std::span<const ClockOfPeer> clocks) {
  std::vector<Offset> others;
  others.reserve(clocks.size() + 1);  // `median_offset` adds this node's
  for (const ClockOfPeer& clock : clocks) others.push_back(clock.ahead);
  return others;
}

/// An outlier is certainly off by more than half the drift from the median of all: beyond that, the times to which it lifts
/// other clocks could make honest nodes refuse each other.
ClockWatch::Change ClockWatch::review(Now now) {
  const std::vector<ClockOfPeer> others = clocks_of_peers(now);
  peers_ = peer_median(offsets_of(others));
  tell_apart(now, others);
  // To be found wrong takes two others; to be right again, any that are left.
  const Offset median =
      is_wrong_ && others.size() == 1 ? others.front().ahead : median_offset(offsets_of(others));
  const Ms limit = drift_max_ / 2;
  const bool is_off = median.least > limit || median.most < -limit;
  if (!is_wrong_) {
    if (!is_off) return Change::none;
    outbox_.log(now, Severity::error, Topic::own_clock, std::string_view{}, "this node's clock is ",
                behind_by(median.middle()),
                " the others': it serves and listens, and sends nothing until the clock is right");
    is_wrong_ = true;
    return Change::found_wrong;
  }
  if (others.empty() || is_off) {
    right_since_.reset();
    return Change::none;
  }
  if (!right_since_) right_since_ = now.steady;
  if (now.steady - *right_since_ < timing::clock_right_for) return Change::none;
  right_since_.reset();
  is_wrong_ = false;
  return Change::right_again;
}

/// Two clocks that are certainly apart by more than the drift: the one that is ahead has its writes taken late.
void ClockWatch::tell_apart(Now now, std::span<const ClockOfPeer> clocks) {
  clocks_apart_ = 0;
  for (const auto& [each, ahead] : clocks) {
    if (ahead.least <= drift_max_ && ahead.most >= -drift_max_) continue;
    Link& link = *each;
    ++clocks_apart_;
    if (warned_at_[link] && now.steady - *warned_at_[link] < timing::apart_told) continue;
    warned_at_[link] = now.steady;
    const Ms late = Ms{std::abs(ahead.middle().count())} - drift_max_;
    const bool is_behind = ahead.middle().count() > 0;
    outbox_.log(now, Severity::warning, Topic::clocks_apart, link, "the clock of this node is ",
                behind_by(ahead.middle()), " that of ", name_of(link),
                is_behind ? Words{": writes from there are taken here some "}
                          : Words{": writes from here are taken there some "},
                late, " late");
  }
}

}  // namespace geolru::gossip
