#include "gossip/cluster/origin_table_evictor.hpp"

#include <utility>

namespace geolru::gossip {

crdt::RetentionPriority OriginTableEvictor::priority_of(Now now, Origin origin) const {
  using enum crdt::RetentionPriority;
  if (origin == store_.self() || origin >= Origin::all || links_.with(origin) != nullptr) return kept;
  const Member* member = view_.membership.find(origin);
  if (member != nullptr && !member->left && !view_.peers.looks_gone(now, *member)) return kept;
  return member != nullptr || view_.watermarks.was_member(origin) ? gone : stranger;
}

void OriginTableEvictor::evict_for_watermark(Now now, Origin origin) {
  if (!view_.watermarks.is_full() || !view_.watermarks.of(origin).is_zero()) return;
  view_.watermarks.drop(limits::origins_dropped_at_once, [&](Origin each) { return priority_of(now, each); });
}

void OriginTableEvictor::evict_for_numbers(Now now) {
  OriginNumbering& origins = links_.origins();
  if (!origins.is_full()) return;
  std::vector<crdt::Droppable<OriginNumbering::Number>> rows;
  for (const auto& [origin, number] : origins.by_origin())
    rows.push_back({priority_of(now, origin), view_.watermarks.of(origin), number});
  std::vector<bool> evicted(origins.end()), kept(origins.end(), true);
  for (const OriginNumbering::Number number :
       crdt::least_of(std::move(rows), limits::origins_dropped_at_once)) {
    evicted[number] = true;
    kept[number] = false;
  }
  for (Link& link : links_) link.progress.forget(evicted);
  origins.keep_only(kept);
}

bool OriginTableEvictor::evict_from_store(Now now) {
  return store_.evict_origins([&](Origin each) { return priority_of(now, each); });
}

}  // namespace geolru::gossip
