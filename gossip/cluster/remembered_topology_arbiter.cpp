#include "gossip/cluster/remembered_topology_arbiter.hpp"

#include <algorithm>
#include <utility>

namespace geolru::gossip {

/// After a change of its region, a member's remembered regions may have been renamed too.
RememberedTopologyArbiter::RememberedTopologyArbiter(Context& context, AbsentPeers& absent_peers,
                                                     const Lifecycle& lifecycle)
    : Component{context}, absent_peers_{absent_peers}, lifecycle_{lifecycle} {
  const std::optional<RememberedCluster>& remembered = options_.restart.remembered;
  if (!remembered || remembered->region != options_.region) return;
  file_ = &*remembered;
  stage_ = Stage::undecided;
}

void RememberedTopologyArbiter::on_tick(Now now) {
  if (stage_ == Stage::decided) return;
  if (store_.newest(store_.self()).is_zero()) no_writes_before_ = now.wall;
  if (lifecycle_.is_overdue(now)) inherit(now);
  if (stage_ != Stage::provisional || may_meet_witness(now)) return;
  absent_peers_.confirm_provisional();
  stage_ = Stage::decided;
}

/// A witness is recognised at the end of its catch-up, which may take long.
bool RememberedTopologyArbiter::may_meet_witness(Now now) const {
  return !first_caught_up_ || now.steady - *first_caught_up_ < options_.connect_timeout ||
         links_.any_established([](const Link& link) {
           return link.roles.peer_role() != Role::none && link.streams.in() != Link::In::live;
         });
}

void RememberedTopologyArbiter::on_caught_up(Now now, Ms witnessed) {
  if (stage_ == Stage::decided) return;
  first_caught_up_ = first_caught_up_.value_or(now.steady);
  if (witnessed > std::clamp(now.wall - file_->at, Ms{0}, timing::member_lifetime)) yield_to_witness(now);
}

void RememberedTopologyArbiter::expect_no_witness(Now now) {
  inherit(now);
  absent_peers_.publish_provisional();
}

void RememberedTopologyArbiter::inherit(Now now) {
  if (stage_ != Stage::undecided) return;
  const bool is_empty = file_->regions.empty() && file_->neighbours.empty();
  stage_ = is_empty ? Stage::decided : Stage::provisional;
  if (is_empty) return;
  for (const auto& [identity, in_step] : file_->neighbours) absent_peers_.presume_dead(identity, in_step);
  absent_peers_.inherit(file_->regions, AbsentPeers::From::file);
  std::string names;
  for (const auto& [name, in_step] : file_->regions) names += (names.empty() ? "" : ", ") + name;
  outbox_.log(now, Severity::info, Topic::members_file, "decided",
              "members file: no peer is known to have kept running, so the remembered regions and "
              "neighbours counted as absent unless they were heard; other regions: ",
              names.empty() ? "none" : names, "; neighbours: ", file_->neighbours.size());
}

void RememberedTopologyArbiter::yield_to_witness(Now now) {
  const bool has_inherited = std::exchange(stage_, Stage::decided) == Stage::provisional;
  if (file_->regions.empty() && file_->neighbours.empty()) return;
  absent_peers_.cancel_provisional();
  rows_trusted_before_ = has_inherited ? first_isolated_write() : WallMs::max();
  // Digests do not name dead neighbours, so a witness cannot pass those on.
  std::size_t dead = 0;
  for (const auto& [identity, in_step] : file_->neighbours) {
    if (PeerSilence{file_->at - in_step}.is_lost()) {
      absent_peers_.presume_dead(identity, in_step);
      ++dead;
    } else if (rows_trusted_before_ == WallMs::max()) {
      absent_peers_.forget_dead(identity);
    }
  }
  outbox_.log(now, Severity::info, Topic::members_file, "decided",
              "members file: a peer has kept running, so its view of the cluster counts instead",
              dead == 0 ? EscapedLogText{}
                        : EscapedLogText{"; neighbours that were lost and are still awaited: ", dead});
}

/// Returns a time before all writes that this member made while it was cut off, or WallMs::max() if there are none.
/// Its snapshot may hold such writes of earlier runs.
WallMs RememberedTopologyArbiter::first_isolated_write() const {
  WallMs first = store_.newest(store_.self()).is_zero() ? WallMs::max() : no_writes_before_;
  const std::optional<SavedState>& saved = options_.restart.restored;
  if (!saved) return first;
  WallMs last_write{};
  for (const Origin run : saved->included) last_write = std::max(last_write, store_.newest(run).ms());
  for (const auto& [name, in_step] : file_->regions) {
    if (last_write > suspect_at(in_step)) first = std::min(first, in_step);
  }
  return first;
}

WallMs RememberedTopologyArbiter::applied_before(Now now) const {
  WallMs oldest = WallMs::max();
  if (stage_ == Stage::decided) return oldest;
  const WallMs horizon = store_.clock().now(now.wall) - store_.options().patience();
  for (const auto& [name, in_step] : file_->regions) {
    if (in_step > horizon) oldest = std::min(oldest, in_step);
  }
  return oldest;
}

}  // namespace geolru::gossip
