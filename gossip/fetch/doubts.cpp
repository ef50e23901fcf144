#include "gossip/fetch/doubts.hpp"

#include <algorithm>
#include <utility>

namespace geolru::gossip {

void Doubts::note_awake(Now now) {
  // A node with neighbours wakes at least for each heartbeat.
  const Ms gap = now.steady - std::min(std::exchange(awake_at_, now.steady), now.steady);
  if (gap < timing::near_heartbeat_idle * 3 / 2) return;
  stalled_from_ = now.wall - gap;
  stalled_until_ = now.wall;
  resumed_at_ = now.steady;
}

bool Doubts::is_behind(Now now) {
  note_awake(now);
  if (now.steady >= resumed_at_ + timing::unreachable_after) return false;
  return std::ranges::any_of(cluster_.membership.all(), [&](const auto& row) {
    const auto& [origin, member] = row;
    const WallMs known = cluster_.watermarks.of(origin).ms();
    const bool may_run =
        now.steady < resumed_at_ + timing::suspect_after || is_heard(now, links_.with(origin));
    return origin != store_.self() && member.region == options_.region && !member.left && may_run &&
           known >= stalled_from_ - timing::suspect_after && known < stalled_until_;
  });
}

bool Doubts::may_owners_be_silent(Now now) const {
  const auto silent = std::ranges::count_if(links_.established(), [&](const auto& row) {
    return row.second->is_near() && !is_heard(now, row.second);
  });
  return options_.copies != 0 && std::cmp_greater_equal(silent, options_.copies);
}

bool Doubts::is_in_step(Now now) const {
  const auto is_late = [&](const Member* member) {
    if (member->region != options_.region) return false;
    const Link* const link = links_.with(member->origin);
    return link == nullptr || link->streams.in() != Link::In::live ||
           cluster_.watermarks.stalled_for(member->origin, now.steady) >= timing::near_heartbeat_idle * 3 / 2;
  };
  return std::ranges::none_of(cluster_.freshness.running_members(), is_late) &&
         cluster_.freshness.is_caught_up(now);
}

}  // namespace geolru::gossip
