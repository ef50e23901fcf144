#include "gossip/liveness/stalls.hpp"

#include <algorithm>
#include <utility>

namespace geolru::gossip {

void Stalls::note_awake(Now now) {
  // A node with neighbours wakes at least for each heartbeat.
  const Ms gap = now.steady - std::min(std::exchange(awake_at_, now.steady), now.steady);
  if (gap < timing::near_heartbeat_idle * 3 / 2) return;
  stalled_from_ = now.wall - gap;
  stalled_until_ = now.wall;
  resumed_at_ = now.steady;
}

bool Stalls::is_behind(Now now) {
  note_awake(now);
  if (now.steady >= resumed_at_ + timing::unreachable_after) return false;
  return std::ranges::any_of(membership_.all(), [&](const auto& row) {
    const auto& [origin, member] = row;
    const WallMs known = watermarks_.of(origin).ms();
    const bool may_run =
        now.steady < resumed_at_ + timing::suspect_after || is_heard(now, links_.with(origin));
    return origin != store_.self() && member.region == options_.region && !member.left && may_run &&
           known >= stalled_from_ - timing::suspect_after && known < stalled_until_;
  });
}

}  // namespace geolru::gossip
