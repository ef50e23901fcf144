#include "gossip/cluster/past.hpp"

#include <algorithm>
#include <utility>

namespace geolru::gossip {

/// After a change of its region, a member's remembered regions may have been renamed too.
Past::Past(Context& context, Absences& absences, const Lifecycle& lifecycle)
    : Component{context}, absences_{absences}, lifecycle_{lifecycle} {
  const std::optional<Remembered>& remembered = options_.restart.remembered;
  if (remembered && remembered->region == options_.region) undecided_ = &*remembered;
}

void Past::on_tick(Now now) {
  if (lifecycle_.is_overdue(now)) decide(now, false);
}

void Past::on_caught_up(Now now, Ms witnessed) {
  if (undecided_ == nullptr) return;
  if (witnessed > std::clamp(now.wall - undecided_->at, Ms{0}, timing::member_lifetime)) decide(now, true);
}

void Past::decide(Now now, bool has_witness) {
  const Remembered* const remembered = std::exchange(undecided_, nullptr);
  if (remembered == nullptr || (remembered->regions.empty() && remembered->neighbours.empty())) return;
  // Digests do not name dead neighbours, so a witness cannot pass those on.
  std::size_t dead = 0;
  for (const auto& [identity, in_step] : remembered->neighbours) {
    if (has_witness && !Silence{remembered->at - in_step}.is_lost()) continue;
    absences_.presume_dead(identity, in_step);
    ++dead;
  }
  if (has_witness) {
    return outbox_.log(
        now, Severity::info, Topic::members_file, "decided",
        "members file: a peer has kept running, so its view of the cluster counts instead",
        dead == 0 ? Words{} : Words{"; neighbours that were lost and are still awaited: ", dead});
  }
  absences_.inherit(remembered->regions);
  std::string names;
  for (const auto& [name, in_step] : remembered->regions) names += (names.empty() ? "" : ", ") + name;
  outbox_.log(now, Severity::info, Topic::members_file, "decided",
              "members file: no peer is known to have kept running, so the remembered regions and "
              "neighbours counted as absent unless they were heard; other regions: ",
              names.empty() ? "none" : names, "; neighbours: ", dead);
}

WallMs Past::applied_before(Now now) const {
  WallMs oldest = WallMs::max();
  if (undecided_ == nullptr) return oldest;
  const WallMs horizon = store_.clock().now(now.wall) - store_.options().retention();
  for (const auto& [name, in_step] : undecided_->regions) {
    if (in_step > horizon) oldest = std::min(oldest, in_step);
  }
  return oldest;
}

}  // namespace geolru::gossip
