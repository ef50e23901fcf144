#include "gossip/follow/follower/local_copy_updater.hpp"

namespace geolru::gossip {

LocalCopyUpdater::LocalCopyUpdater(Context& context, Now now, ClusterView& cluster)
    : Component{context}, cluster_{cluster}, wall_offset_{clock_difference(now.wall, now.steady)} {}

Hlc LocalCopyUpdater::time_of_write(SteadyMs called_at) const {
  const Ms called = called_at.time_since_epoch();
  const WallMs deadline{called + timing::member_wait + offset_.value_or(wall_offset_)};
  const Hlc seen = std::min(heard_, Hlc::at(deadline));
  return crdt::load_time_after(std::max(Hlc::at(WallMs{called + wall_offset_}), seen));
}

void LocalCopyUpdater::on_host_lost(Now now, const std::string& region) {
  lost_ = LostHost{region, {}, heard_.ms(), {}, now.steady};
  for (const auto& [origin, member] : cluster_.membership.all()) {
    if (member.region == region) lost_->members.push_back(origin);
  }
}

void LocalCopyUpdater::review_lost_host(Now now) {
  if (!lost_ || now.steady - lost_->advanced_at >= timing::guest_patience) return lost_.reset();
  const WallMs before = lost_->copied_until;
  for (const Origin member : lost_->members)
    lost_->copied_until = std::max(lost_->copied_until, cluster_.watermarks.of(member).ms());
  if (lost_->copied_until > before) lost_->advanced_at = now.steady;
  if (!PeerSilence{lost_->lost_at - lost_->copied_until}.is_quiet()) lost_.reset();
}

void LocalCopyUpdater::on_attached(Now now, Origin member, const FollowerUpdate& first) {
  member_ = member;
  offset_.reset();
  cluster_.watermarks = Watermarks{};
  // `floor_` can exceed the new member's time only if an earlier member's clock was far ahead. The stamps
  // from that clock would win over new writes, so this node empties its store and forgets them.
  if (floor_ > first.now) {
    store_.begin_from_nothing(store_.self(), first.now.ms());
    seen_.clear();
    floor_ = {};
  }
  lacked_ = seen_;
  // Invalidates the loads that began while this node had no member, so no later caller uses their results.
  store_.drop_copies(crdt::clear_hash);
  on_update(now, first, std::nullopt);
}

void LocalCopyUpdater::on_update(Now now, const FollowerUpdate& update, std::optional<SteadyMs> asked_at) {
  // The member read its clocks before now, and after `asked_at`. An estimate is the highest lower bound, until
  // an upper bound contradicts it.
  const auto estimate = [&](WallMs time, Ms before) {
    const Ms least = clock_difference(time, now.steady) - timing::rounding;
    return !offset_ || least > before || (asked_at && clock_difference(time, *asked_at) < before) ? least
                                                                                                  : before;
  };
  wall_offset_ = estimate(update.wall != WallMs{} ? update.wall : update.now.ms(), wall_offset_);
  offset_ = estimate(update.now.ms(), offset_.value_or(Ms{}));
  heard_ = update.now;
  now.wall = member_time(now);
  // Resets this node's clock if it is ahead of the member's, because entries would expire early.
  if (store_.clock().ahead_of(now.wall) > timing::round_interval) store_.clock().restart(now.wall);
  store_.clock().lift(update.now);
  if (update.drops_all) store_.drop_copies(crdt::clear_hash);
  for (const crdt::Meta& notice : update.notices) {
    merge(now, {.meta = notice});
    // When a namespace is erased, invalidates all running loads, because a load's result may belong to the
    // namespace without carrying the namespace's tag. `Cache::predates_erase` filters such a value only when
    // it is read from the store, but a load hands its result directly to the waiting callers.
    if (crdt::is_tag_erase(notice) && crdt::is_namespace(crdt::tag_of(notice.hash)))
      store_.void_loads({.hash = crdt::clear_hash});
    if (notice.hash != crdt::clear_hash || notice.stamp.hlc.is_zero()) store_.drop_copies(notice.hash);
  }
  if (update.watermarks.empty()) return;
  for (const auto& [origin, watermark] : update.watermarks)
    cluster_.watermarks.advance(origin, watermark, now.steady, now.wall - suspect_at(watermark.ms()));
  review_lost_host(now);
  const WallMs horizon =
      std::max(now.wall - store_.options().retention(), cluster_.watermarks.of(Origin::all).ms());
  cluster_.watermarks.forget_before(horizon);
  for (Stamps* const stamps : {&seen_, &applied_})
    std::erase_if(*stamps, [&](const auto& row) { return row.second.ms() < horizon; });
  std::erase_if(lacked_, [&](const auto& row) {
    return row.second.ms() < horizon || row.second <= cluster_.watermarks.of(row.first);
  });
  store_.keep_uncovered(std::make_shared<Stamps>(cluster_.watermarks.all()));
  store_.set_applied_before(cluster_.freshness.applied_before(now));
}

void LocalCopyUpdater::on_members(Now now, const Members& members) {
  cluster_.membership = Membership{store_.options().max_drift};
  for (const Member& member : members.members) cluster_.membership.merge(member, member_time(now));
}

void LocalCopyUpdater::merge(Now now, const crdt::Incoming& record, bool precedes_loads) {
  const Stamp& stamp = record.meta.stamp;
  const auto admitted = stamp.hlc.is_zero() || stamp.origin == Origin::none
                            ? std::nullopt
                            : store_.clock().admit(stamp.hlc, stamp.hlc.ms());
  if (!admitted) return;
  learn_stamp(seen_, stamp.origin, stamp.hlc);
  raise_floor(stamp.hlc);
  const crdt::ApplyRules rules{
      .provenance = crdt::Provenance::fetched, .is_missed = true, .precedes_loads = precedes_loads};
  const crdt::Applied applied = store_.apply(record, *admitted, rules, member_time(now));
  if (applied == crdt::Applied::refused) store_.drop_copies(crdt::clear_hash);
  if (applied == crdt::Applied::unchanged && record.has_value) store_.revive(record, rules, member_time(now));
}

/// Returns the stamp of the latest write that the present member may lack and whose stub this node may have
/// dropped, or zero. If the member sends a value up to this stamp, this node cannot tell whether it is stale.
Hlc LocalCopyUpdater::unsafe() {
  Hlc highest;
  const Stamps horizons = lacked_.empty() ? Stamps{} : store_.gc_horizons();
  for (const auto& [origin, stamp] : lacked_) {
    if (const Hlc horizon = crdt::find_stamp(horizons, origin); horizon > cluster_.watermarks.of(origin))
      highest = std::max(highest, std::min(horizon, stamp));
  }
  return highest;
}

Hlc LocalCopyUpdater::floor_of(crdt::KeyHash hash) {
  if (lacked_.empty()) return {};
  const auto version_of = [&](crdt::KeyHash key) {
    return store_.peek(key).value_or(crdt::Outgoing{}).meta.as_of;
  };
  return std::max({version_of(hash), version_of(crdt::clear_hash), store_.flushed_at(), unsafe()});
}

bool LocalCopyUpdater::take(Now now, const FollowerUpdate& answer) {
  const crdt::Incoming& record = answer.record.value();
  const crdt::Meta& meta = record.meta;
  const std::optional<crdt::Outgoing> held = store_.peek(meta.hash);
  const bool is_superseded = held && crdt::compare({.meta = held->meta}, record) > 0;
  // Rejects a value that may be older than a write which an earlier member reported. Writes that the present
  // member reported need no check, because its answers are never older than its own invalidation notices.
  if (record.has_value && !meta.stamp.hlc.is_zero() && meta.as_of <= unsafe_up_to(lacked_, Stamps{}) &&
      (is_superseded || meta.as_of <= unsafe() ||
       !store_.serves({meta, crdt::copy_entry(record)}, member_time(now))))
    return false;
  if (is_superseded && !held->meta.deleted && !record.has_value && now.steady < awaits_hedged_until_)
    return false;
  // The loader begins after its grant, and a notice reports any later write.
  const bool precedes_loads = answer.outcome == crdt::Outcome::granted && answer.has_row;
  if (!is_superseded) merge(now, answer.has_row ? record : crdt::Incoming{.meta = meta}, precedes_loads);
  return true;
}

bool LocalCopyUpdater::is_abreast(const Stamps& watermarks) const {
  const auto trails = [&](const auto& row) {
    const auto& [origin, member] = row;
    const Hlc first = origin == member_ ? heard_ : cluster_.watermarks.of(origin);
    const Ms interval =
        member.region == options_.region ? timing::near_heartbeat_idle : timing::remote_heartbeat_idle;
    return PeerSilence{first.ms() - crdt::find_stamp(watermarks, origin).ms()}.misses_heartbeat(interval);
  };
  return unsafe_up_to(applied_, watermarks).is_zero() &&
         std::ranges::none_of(cluster_.membership.all(), trails);
}

bool LocalCopyUpdater::take_second(Now now, crdt::KeyHash hash, const FollowerUpdate& answer,
                                   const Stamps& watermarks) {
  const crdt::Incoming record = answer.record.value_or(crdt::Incoming{});
  const crdt::Meta& meta = record.meta;
  const std::optional<crdt::Outgoing> held = store_.peek(hash);
  const Hlc forgotten = unsafe_up_to(store_.gc_horizons(), watermarks);
  const WallMs time = member_time(now);
  // A loader's result that was not stored has no version, and its load began after the call.
  if (meta.stamp.hlc.is_zero())
    return record.has_value ||
           (forgotten.is_zero() && (!held || held->meta.deleted || held->meta.expires() <= time));
  // The first member would never accept a version from a clock that is far ahead.
  if (meta.hash != hash || meta.stamp.hlc.ms() > time + store_.options().max_drift) return false;
  if (meta.as_of <= forgotten || (held && crdt::compare({.meta = held->meta}, record) > 0)) return false;
  if (record.has_value && !store_.serves({meta, crdt::copy_entry(record)}, time)) return false;
  if (meta.stamp.hlc > cluster_.watermarks.of(meta.stamp.origin)) {
    learn_stamp(lacked_, meta.stamp.origin, meta.stamp.hlc);
    awaits_hedged_until_ = suspect_at(now.steady);
  }
  merge(now, {.meta = meta}, answer.outcome == crdt::Outcome::granted);
  return true;
}

}  // namespace geolru::gossip
