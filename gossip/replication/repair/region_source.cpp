#include "gossip/replication/repair/region_source.hpp"

#include <algorithm>
#include <utility>

namespace geolru::gossip {

void RegionSource::on_progress(Now now, const Link& link, bool is_settled) {
  const Ms elapsed = now.steady - noticed_at_;
  if (elapsed < timing::round_interval) return;
  noticed_at_ = now.steady;
  const std::uint64_t bytes = link.activity.bytes_in();
  const std::uint64_t before = std::min(std::exchange(noticed_bytes_, bytes), bytes);
  round_bytes_ = elapsed < 2 * timing::round_interval
                     ? static_cast<std::uint32_t>(std::min<std::uint64_t>(bytes - before, UINT32_MAX))
                     : 0;
  tell_neighbours({.is_settled = is_settled, .round_bytes = round_bytes_});
}

bool RegionSource::must_give_way(Now now, bool is_settled) const {
  return std::ranges::any_of(sources_, [&](const auto& row) {
    const auto& [origin, source] = row;
    return now.steady < source.runs_until &&
           (source.is_settled != is_settled ? source.is_settled : origin < store_.self());
  });
}

/// A notice that does not fit into the send window is dropped. At worst, a write then crosses once more.
void RegionSource::tell_neighbours(const CatchUpNotice& notice) {
  for (const auto& [origin, link] : links_.established()) {
    if (link->speaks_handover() && outbox_.can_send(*link, Priority::control)) outbox_.send(*link, notice);
  }
}

void RegionSource::on_notice(Now now, const Link& link, const CatchUpNotice& notice) {
  if (!is_taken(now)) sources_.clear();
  taken_until_ = now.steady + timing::catch_up_stall;
  if (sources_.size() < limits::catch_ups_kept_max)
    sources_[link.peer().origin] = {notice.is_complete ? now.steady : taken_until_, notice.is_settled};
  round_bytes_ = notice.round_bytes;
  if (!notice.is_complete) return;
  invited_ = link.id;
  on_tick(now);
}

void RegionSource::on_neighbour_sends(Now now, const Link& link) {
  if (!is_taken(now) || !sources_.contains(link.peer().origin)) return;
  taken_until_ = now.steady + timing::catch_up_stall;
  if (link.id == invited_) invited_ = {};
}

void RegionSource::on_tick(Now now) {
  if (!is_taken(now)) invited_ = {};
  if (Link* const link = links_.find(invited_)) digests_.send(now, *link, Request::push);
}

}  // namespace geolru::gossip
