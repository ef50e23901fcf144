#include "gossip/cluster/staleness_tracker.hpp"

#include <algorithm>

namespace geolru::gossip {

std::optional<Ms> StalenessTracker::lag_of(Now now, Origin origin) const {
  const Hlc watermark = watermarks_.of(origin);
  if (watermark.is_zero()) return std::nullopt;
  return std::max(store_.clock().now(now.wall) - watermark.ms(), Ms{0});
}

std::map<std::string, RegionStaleness> StalenessTracker::staleness(Now now) const {
  struct Lags {
    std::optional<Ms> least, most_reachable;
    Ms most{};
  };
  std::map<std::string_view, Lags> regions;
  for (const Member* member : peers_.running_members(lost_)) {
    if (member->region == options_.region) continue;
    Lags& lags = regions[member->region];
    const std::optional<Ms> lag = lag_of(now, member->origin);
    // Without a watermark, anything that the member has written since it started may be missing.
    lags.most = std::max(lags.most, lag.value_or(store_.clock().now(now.wall) - member->began));
    if (!lag) continue;
    lags.least = std::min(lags.least.value_or(*lag), *lag);
    if (!PeerSilence{now, watermarks_, member->origin}.is_lost())
      lags.most_reachable = std::max(lags.most_reachable.value_or(*lag), *lag);
  }
  std::map<std::string, RegionStaleness> staleness;
  for (const auto& [region, lags] : regions) {
    if (lags.least)
      staleness[std::string{region}] = {.age = lags.most_reachable.value_or(*lags.least),
                                        .age_of_all = lags.most};
  }
  for (const auto& [name, region] : absent_peers_.regions()) {
    const Ms age = std::max(store_.clock().now(now.wall) - region.heard, Ms{0});
    if (region.since && name != options_.region) staleness.try_emplace(name, RegionStaleness{age, age});
  }
  return staleness;
}

crdt::AppliedBefore StalenessTracker::applied_before(Now now) const {
  std::vector<const Member*> members = peers_.members_not_replaced();
  for (const Member& member : lost_) {
    if (membership_.find(member.origin) == nullptr) members.push_back(&member);
  }
  // `heard_until` returns the time up to which this node has a member's writes. Without a watermark, that is
  // the later of the two nodes' start times: this node started empty, so earlier writes outdate nothing here.
  const Member* own = membership_.find(store_.self());
  const auto heard_until = [&](const Member& member) {
    const Hlc watermark = watermarks_.of(member.origin);
    return watermark.is_zero() ? std::max(member.began, own != nullptr ? own->began : WallMs{})
                               : watermark.ms();
  };
  std::map<std::string_view, WallMs> regions;
  for (const Member* member : members)
    regions[member->region] = std::max(regions[member->region], heard_until(*member));
  crdt::AppliedBefore oldest;
  for (const Member* member : members) {
    const WallMs heard = heard_until(*member);
    // Skips a member that has left, but only once its watermark is close to its departure. Until then, its
    // last writes may still be in flight.
    if (member->left && member->stamp.ms() < suspect_at(heard)) continue;
    if (regions[member->region] - heard >= timing::member_lifetime) continue;
    oldest.of_all = std::min(oldest.of_all, heard);
    if (!watermarks_.of(member->origin).is_zero()) oldest.of_known = std::min(oldest.of_known, heard);
    if (peers_.is_alive(now, member->origin)) oldest.of_heard = std::min(oldest.of_heard, heard);
  }
  // This node may have started after the records of an absent region's members had expired.
  const WallMs horizon = store_.clock().now(now.wall) - store_.options().patience();
  for (const auto& [name, region] : absent_peers_.regions()) {
    if (region.is_inherited && region.since > horizon) oldest.of_all = std::min(oldest.of_all, *region.since);
  }
  return oldest;
}

bool StalenessTracker::has_applied(Now now, const Stamp& write) const {
  // A write that has expired on every node counts as applied, because its watermark may have been dropped.
  const bool has_expired = write.hlc.ms() + store_.options().retention() < store_.clock().now(now.wall);
  if (has_expired || write.origin == store_.self()) return true;
  return write.hlc <= std::max(watermarks_.of(write.origin), watermarks_.of(Origin::all)) &&
         !store_.hides_replicas();
}

bool StalenessTracker::is_caught_up(Now now) const {
  const Ms allowed = timing::lag_worth_pushing + store_.options().max_drift;
  const auto is_behind = [&](Origin origin, WallMs reachable) {
    return reachable - watermarks_.of(origin).ms() > allowed;
  };
  for (const auto& [origin, link] : links_.established()) {
    if (link->progress.is_quarantined() || !is_heard(now, link)) continue;
    if (is_behind(origin, store_.clock().now(now.wall))) return false;
    // For other members' writes, compare with the peer's watermark, as the peer cannot supply anything newer.
    for (const auto& [other, member] : membership_.all()) {
      const Hlc theirs = link->progress.watermarks().find(other);
      if (other != store_.self() && theirs > link->progress.watermarks().floor() &&
          is_behind(other, theirs.ms()))
        return false;
    }
  }
  return true;
}

void StalenessTracker::on_members_lost(Now now, std::vector<Member> lost) {
  lost.insert(lost.begin(), lost_.begin(), lost_.end());
  lost_.clear();
  const WallMs horizon = store_.clock().now(now.wall) - store_.options().patience();
  for (const Member* member : lost.empty() ? FailureDetector::Members{} : peers_.running_members(lost)) {
    const bool has_expired = member->region != options_.region && membership_.find(member->origin) == nullptr;
    if (has_expired && watermarks_.of(member->origin).ms() >= horizon) lost_.push_back(*member);
  }
  // Truncation keeps the members that were lost first, because they have the greatest lags.
  if (lost_.size() > limits::members_max) lost_.resize(limits::members_max);
}

}  // namespace geolru::gossip
