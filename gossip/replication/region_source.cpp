#include "gossip/replication/region_source.hpp"

namespace geolru::gossip {

void RegionSource::on_progress(Now now) {
  if (now.steady < next_notice_at_) return;
  next_notice_at_ = now.steady + timing::round_interval;
  tell_neighbours({});
}

/// A notice that does not fit into the send window is dropped. At worst, a write then crosses once more.
void RegionSource::tell_neighbours(const CatchUpNotice& notice) {
  for (const auto& [origin, link] : links_.established()) {
    if (link->speaks_handover() && outbox_.can_send(*link, Priority::control)) outbox_.send(*link, notice);
  }
}

void RegionSource::on_notice(Now now, Link& link, const CatchUpNotice& notice) {
  if (!link.is_near()) return;
  if (!is_taken(now)) sources_.clear();
  if (sources_.size() < limits::catch_ups_kept_max && sources_.insert(link.peer().origin).second)
    taken_at_ = now.steady;
  taken_until_ = now.steady + timing::catch_up_stall;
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
