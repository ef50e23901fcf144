#include "gossip/replication/repair/resync_receiver.hpp"

#include <algorithm>
#include <utility>

namespace geolru::gossip {

bool ResyncReceiver::begin(Now now, const Link& link, Hlc behind) {
  for (const auto& [origin, gc_horizon] : link.progress.gc_horizons()) {
    if (!store_.clock().admit(gc_horizon, now.wall)) return false;
  }
  run_ = Run{.peer = link.peer(),
             .begun_at = now.steady,
             .with = link.id,
             .up_to = std::max(behind, settled(now)),
             .confirming = store_.begin_confirming()};
  replica_.expect_gc_horizons(link.progress.gc_horizons());
  store_.set_pending_gc_horizon(behind);
  outbox_.log(now, Severity::info, Topic::resync, link, "resync with ", name_of(link),
              ": writes may have been missed and forgotten there");
  return true;
}

/// Returns the stamp up to which writes are old enough for the peer to forget them. The peer may do so during
/// a resync, so the resync asks it to confirm all entries up to this stamp, at a few bytes per entry.
Hlc ResyncReceiver::settled(Now now) const {
  return Hlc::at(store_.clock().now(now.wall) - store_.options().stub_age_min);
}

void ResyncReceiver::resume(Now now, const Link& link) {
  run_->with = link.id;
  run_->up_to = std::max(run_->up_to, settled(now));
  // Use a new tag, so that entries confirmed after the last resume token no longer count as confirmed. The
  // peer resumes its scan at that token, and confirms them again if it still holds them.
  run_->confirming = store_.begin_confirming();
  replica_.expect_gc_horizons(link.progress.gc_horizons());
  outbox_.log(now, Severity::info, Topic::resync, link, "go on with the resync with ", name_of(link));
}

void ResyncReceiver::keep_confirmations() {
  run_->has_advanced = true;
  crdt::ConfirmingRanges& confirmed = run_->confirmed;
  const auto before = static_cast<std::uint32_t>(run_->confirming) - 1;
  if (!confirmed.empty() && static_cast<std::uint32_t>(confirmed.back().second) == before) {
    confirmed.back().second = run_->confirming;
  } else {
    confirmed.emplace_back(run_->confirming, run_->confirming);
  }
  run_->confirming = store_.begin_confirming();
}

void ResyncReceiver::on_scan_restarted() {
  if (run_->ending) return;
  run_->confirmed.clear();
  run_->confirming = store_.begin_confirming();
}

void ResyncReceiver::suspend(Now now) {
  if (run_->ending) return;  // All records have arrived, so the link is not needed.
  if (run_->confirmed.empty() || run_->confirmed.size() >= limits::resync_parts_max) return abandon();
  run_->with = LinkId{};
  if (std::exchange(run_->has_advanced, false)) run_->lost_at = now.steady;
}

void ResyncReceiver::expire_if_due(Now now) {
  if (!is_suspended()) return;
  // The longer the resync has run, the more work would be lost, so the longer its peer may take to return.
  const Ms timeout =
      std::clamp((run_->lost_at - run_->begun_at) / 10, timing::resync_kept, timing::resync_kept_most);
  if (now.steady - run_->lost_at >= timeout) abandon();
}

void ResyncReceiver::begin_ending(CatchUp promised, Stamps kept_horizons) {
  keep_confirmations();
  const Hlc unsafe = replica_.unsafe_up_to(promised.gc_horizons);
  const Hlc kept_unsafe = replica_.unsafe_up_to(kept_horizons);
  learn_stamps(promised.watermarks, std::move(promised.first_gc_horizons));
  replica_.expect_gc_horizons(promised.gc_horizons);
  replica_.expect_kept_horizons(kept_horizons);
  store_.set_pending_gc_horizon(unsafe);
  run_->ending = Ending{.promised = std::move(promised),
                        .kept_horizons = std::move(kept_horizons),
                        .unsafe_up_to = unsafe,
                        .kept_unsafe_up_to = kept_unsafe};
  timers_.now(Timer::resync);
}

std::optional<ResyncReceiver::Ended> ResyncReceiver::drop_some(Now now) {
  GEOLRU_CHECK(run_ && run_->ending);
  Ending& ending = *run_->ending;
  crdt::EngineStore::Dropped dropped;
  const bool is_done =
      store_.drop_unconfirmed(ending.unsafe_up_to, run_->confirmed, ending.at, limits::slots_per_turn_max,
                              &dropped, ending.kept_unsafe_up_to);
  ending.dropped += dropped.values;
  stats_.values_dropped_by_resync += dropped.values;
  if (dropped.has_kept) replica_.kept_losses().on_resync(now);
  if (!is_done) return std::nullopt;
  if (ending.dropped != 0) log_dropped(now, ending.dropped);
  Ended ended{.with = run_->with, .promised = std::move(ending.promised)};
  last_ended_at_ = now.steady;
  store_.adopt_gc_horizons(ended.promised.gc_horizons, ending.kept_horizons);
  abandon();
  return ended;
}

void ResyncReceiver::log_dropped(Now now, std::uint64_t values) {
  outbox_.log(now, Severity::warning, Topic::values_dropped, run_->peer.name, "dropped ", values,
              " values in a resync with ", Quoted{run_->peer.name}, " in ", Quoted{run_->peer.region},
              ": that node forgot writes before this node had them, so the values may be stale. Expect more "
              "misses. If this recurs, check the links of that node or raise its reserve_bytes");
}

void ResyncReceiver::abandon() {
  if (!run_) return;
  run_.reset();
  timers_.stop(Timer::resync);
  replica_.forget_expected_gc_horizons();
  store_.set_pending_gc_horizon({});
  store_.end_confirming();
}

}  // namespace geolru::gossip
