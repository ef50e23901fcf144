#include "gossip/cluster/origin_evictor.hpp"

#include <utility>

namespace geolru::gossip {

crdt::RetentionPriority OriginEvictor::priority_of(Now now, Origin origin) const {
  using enum crdt::RetentionPriority;
  if (origin == store_.self() || origin == Origin::others || links_.with(origin) != nullptr) return kept;
  const Member* member = membership_.find(origin);
  if (member != nullptr && !member->left && !looks_gone(now, *member)) return kept;
  return member != nullptr || watermarks_.was_member(origin) ? gone : stranger;
}

bool OriginEvictor::looks_gone(Now now, const Member& member) const {
  const WallMs recent = store_.clock().now(now.wall) - timing::unreachable_after;
  if (member.stamp.ms() > recent || watermarks_.of(member.origin).ms() > recent) return false;
  return !links_.any_established(
      [&](const Link& link) { return link.progress.watermarks().find(member.origin).ms() > recent; });
}

void OriginEvictor::evict_for_watermark(Now now, Origin origin) {
  if (!watermarks_.is_full() || !watermarks_.of(origin).is_zero()) return;
  watermarks_.drop(limits::origins_dropped_at_once, [&](Origin each) { return priority_of(now, each); });
}

void OriginEvictor::evict_for_numbers(Now now) {
  Origins& origins = links_.origins();
  if (!origins.is_full()) return;
  std::vector<crdt::Droppable<Origins::Number>> rows;
  for (const auto& [origin, number] : origins.by_origin())
    rows.push_back({priority_of(now, origin), watermarks_.of(origin), number});
  std::vector<bool> evicted(origins.end()), kept(origins.end(), true);
  for (const Origins::Number number : crdt::least_of(std::move(rows), limits::origins_dropped_at_once)) {
    evicted[number] = true;
    kept[number] = false;
  }
  for (Link& link : links_) link.progress.forget(evicted);
  origins.keep_only(kept);
}

bool OriginEvictor::evict_from_store(Now now) {
  return store_.evict_origins([&](Origin each) { return priority_of(now, each); });
}

}  // namespace geolru::gossip
