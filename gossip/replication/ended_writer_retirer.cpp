#include "gossip/replication/ended_writer_retirer.hpp"

#include <algorithm>
#include <ranges>
#include <vector>

namespace geolru::gossip {

void EndedWriterRetirer::on_gossip_round(Now now, bool has_all_writes) {
  retire_rows_if_due(now);
  if (cluster_.watermarks.of(Origin::all) < announced_)
    announced_ = merged_ = {};  // This node has started over.
  // A peer that is absent during a merge has to resync, so the merge waits for it while the table has room.
  const bool has_absent_peer = cluster_.absent_peers.acknowledged(/*counts_dead=*/true).has_value();
  const std::size_t rows_max = has_absent_peer ? options_.watermarks_max * 7 / 4 : options_.watermarks_max;
  if (has_all_writes && cluster_.watermarks.all().size() > rows_max) merge_oldest(now);
}

void EndedWriterRetirer::retire_rows_if_due(Now now) {
  const auto is_scanning = [](const Link& link) { return link.streams.out() == Link::Out::scanning; };
  if (now.steady < rows_due_at_ || links_.any_established(is_scanning)) return;
  const Ms patience = store_.options().patience();
  rows_due_at_ = now.steady + patience / 24;
  store_.retire_writers(store_.clock().now(now.wall) - patience);
}

void EndedWriterRetirer::merge_oldest(Now now) {
  if (announced_ == merged_) {
    if (const Hlc up_to = mergeable_up_to(now); up_to > merged_)
      cluster_.watermarks.advance(Origin::all, up_to, now.steady, /*quiet=*/timing::member_lifetime);
    announced_ = cluster_.watermarks.of(Origin::all);
    merge_at_ = now.steady + timing::member_lifetime;
  } else if (now.steady >= merge_at_) {
    merged_ = announced_;
    store_.merge_horizons_up_to(merged_);
  }
}

/// Returns a stamp that leaves an eighth of the table free. It is older than every write that this node may lack.
Hlc EndedWriterRetirer::mergeable_up_to(Now now) const {
  auto stamps = std::ranges::to<std::vector>(std::views::values(cluster_.watermarks.all()));
  const auto last = stamps.end() - static_cast<std::ptrdiff_t>(options_.watermarks_max * 7 / 8 + 1);
  std::ranges::nth_element(stamps, last);
  const WallMs complete_before = std::min(store_.clock().now(now.wall) - store_.options().patience(),
                                          cluster_.freshness.applied_before(now).of_all);
  return std::min(
      {*last, Hlc::at(complete_before), cluster_.absent_peers.acknowledged(true).value_or(*last)});
}

}  // namespace geolru::gossip
