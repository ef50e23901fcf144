// gossip/replication/catch_up_resync.cpp – resyncs with a peer that has forgotten writes this node lacks.
//
// The peer sends the entries that this node lacks, and confirms the older ones that it holds. This node then
// drops every older value that was not confirmed, because a forgotten write may have overwritten it, and
// adopts the peer's GC horizons.
//
// A resync can resume on a later link. Confirmations up to the last resume token are kept, and later ones are
// repeated. The end adopts the GC horizons of every resumption, but advances the watermarks only to those of
// the first start: the peer may have confirmed a value, and then forgotten the write that replaced it.
#include <algorithm>
#include <utility>

#include "gossip/replication/catch_up_client.hpp"

namespace geolru::gossip {

void CatchUpClient::begin_resync(Now now, Link& link, Hlc behind) {
  for (const auto& [origin, gc_horizon] : link.progress.gc_horizons()) {
    if (!store_.clock().admit(gc_horizon, now.wall))
      return;  // Too far ahead of the clock; a later round tries again.
  }
  resync_ = Resync{.peer = link.peer().origin,
                   .peer_name = link.peer().name,
                   .peer_region = link.peer().region,
                   .begun_at = now.steady,
                   .with = link.id,
                   .up_to = std::max(behind, settled(now)),
                   .confirming = store_.begin_confirming()};
  replica_.expect_gc_horizons(link.progress.gc_horizons());
  store_.set_pending_gc_horizon(behind);
  requests_[link].current.reset();
  cut_off_.erase(link.peer().origin);
  outbox_.log(now, Severity::info, Topic::resync, link, "resync with ", name_of(link),
              ": writes may have been missed and forgotten there");
  request(now, link, Request::resync);
}

bool CatchUpClient::awaits_resync_with(const Link& link) const {
  return resync_ && resync_->with == LinkId{} && !resync_->ending && resync_->peer == link.peer().origin;
}

/// Returns the stamp up to which writes are old enough for the peer to forget them. The peer may do so during
/// a resync, so the resync asks it to confirm all entries up to this stamp, at a few bytes per entry.
Hlc CatchUpClient::settled(Now now) const {
  return Hlc::at(store_.clock().now(now.wall) - store_.options().stub_age_min);
}

void CatchUpClient::resume_resync(Now now, Link& link) {
  resync_->with = link.id;
  resync_->up_to = std::max(resync_->up_to, settled(now));
  // Use a new tag, so that entries confirmed after the last resume token no longer count as confirmed. The
  // peer resumes its scan at that token, and confirms them again if it still holds them.
  resync_->confirming = store_.begin_confirming();
  replica_.expect_gc_horizons(link.progress.gc_horizons());
  outbox_.log(now, Severity::info, Topic::resync, link, "go on with the resync with ", name_of(link));
  request(now, link, Request::resync);
}

/// Called when all records up to a resume token have arrived. Saves the tag of the entries that the peer has
/// confirmed so far, so that they stay confirmed if the link is lost.
void CatchUpClient::confirm_up_to_token() {
  resync_->has_advanced = true;
  crdt::ConfirmingRanges& confirmed = resync_->confirmed;
  const auto before = static_cast<std::uint32_t>(resync_->confirming) - 1;
  if (!confirmed.empty() && static_cast<std::uint32_t>(confirmed.back().second) == before) {
    confirmed.back().second = resync_->confirming;
  } else {
    confirmed.emplace_back(resync_->confirming, resync_->confirming);
  }
  resync_->confirming = store_.begin_confirming();
}

/// Called when the peer restarts its scan. Values that it confirmed earlier may have been overwritten since.
void CatchUpClient::forget_confirmed() {
  if (resync_->ending) return;
  resync_->confirmed.clear();
  resync_->confirming = store_.begin_confirming();
}

/// Called when the link is lost or the peer stops the stream. Keeps the resync if it has a resume token.
void CatchUpClient::suspend_resync(Now now) {
  if (resync_->ending) return;  // All records have arrived, so the link is not needed.
  if (resync_->confirmed.empty() || resync_->confirmed.size() >= limits::resync_parts_max)
    return abandon_resync();
  resync_->with = LinkId{};
  if (std::exchange(resync_->has_advanced, false)) resync_->lost_at = now.steady;
}

void CatchUpClient::expire_suspended_resync(Now now) {
  if (!resync_ || resync_->with != LinkId{} || resync_->ending) return;
  // The longer the resync has run, the more work would be lost, so the longer its peer may take to return.
  const Ms timeout =
      std::clamp((resync_->lost_at - resync_->begun_at) / 10, timing::resync_kept, timing::resync_kept_most);
  if (now.steady - resync_->lost_at >= timeout) abandon_resync();
}

void CatchUpClient::begin_ending(Now now, CatchUp promised, std::uint32_t stream) {
  confirm_up_to_token();
  Resync::Ending ending{.stream = stream,
                        .watermarks = std::move(promised.watermarks),
                        .gc_horizons = std::move(promised.gc_horizons)};
  ending.heard = std::move(promised.heard);
  ending.unsafe_up_to = replica_.unsafe_up_to(ending.gc_horizons);
  learn_stamps(ending.watermarks, std::move(promised.first_gc_horizons));
  replica_.expect_gc_horizons(ending.gc_horizons);
  store_.set_pending_gc_horizon(ending.unsafe_up_to);
  resync_->ending = std::move(ending);
  timers_.now(Timer::resync);
  drop_some_unconfirmed(now);
}

void CatchUpClient::drop_some_unconfirmed(Now now) {
  GEOLRU_CHECK(resync_ && resync_->ending);
  Resync::Ending& ending = *resync_->ending;
  const std::uint64_t before = ending.dropped;
  const bool is_done = store_.drop_unconfirmed(ending.unsafe_up_to, resync_->confirmed, ending.at,
                                               limits::slots_per_turn_max, &ending.dropped);
  stats_.values_dropped_by_resync += ending.dropped - before;
  if (!is_done) return;
  if (ending.dropped != 0) log_dropped(now, ending.dropped);
  Link* link = links_.find(resync_->with);
  const Resync::Ending ended = std::move(ending);
  resynced_at_ = now.steady;
  ever_caught_up_ = true;
  store_.adopt_gc_horizons(ended.gc_horizons);
  abandon_resync();
  if (link != nullptr) {
    // If this node is still behind the same peer, the next resync would probably fail in the same way.
    back_off(now, *link);
    ++requests_[*link].resyncs;
  }
  if (link != nullptr && link->relays()) sender_.begin_relaying(*link);
  replica_.advance_watermarks(now, ended.watermarks);
  on_watermarks_adopted(now, ended.heard);
  if (link != nullptr && link->streams.in_stream() == ended.stream &&
      link->streams.in() == Link::In::requested)
    complete_catch_up(now, *link, link->streams.is_relay_requested());
}

void CatchUpClient::log_dropped(Now now, std::uint64_t values) {
  outbox_.log(now, Severity::warning, Topic::values_dropped, resync_->peer_name, "dropped ", values,
              " values in a resync with ", Quoted{resync_->peer_name}, " in ", Quoted{resync_->peer_region},
              ": that node forgot writes before this node had them, so the values may be stale. Expect more "
              "misses. If this recurs, check the links of that node or raise its capacity_bytes");
}

void CatchUpClient::abandon_resync() {
  if (!resync_) return;
  resync_.reset();
  timers_.stop(Timer::resync);
  replica_.forget_expected_gc_horizons();
  store_.set_pending_gc_horizon({});
  store_.end_confirming();
}

}  // namespace geolru::gossip
