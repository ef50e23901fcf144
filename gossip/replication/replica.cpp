#include "gossip/replication/replica.hpp"

#include <array>
#include <tuple>

namespace geolru::gossip {

const Stamps& Replica::gc_horizons() {
  const std::uint64_t revision = store_.gc_horizons_revision();
  if (revision == gc_horizons_revision_ && is_cache_whole_) return gc_horizons_;
  // If an allocation below fails, `is_cache_whole_` stays false, so the next call rebuilds `gc_horizons_`.
  const bool was_whole = std::exchange(is_cache_whole_, false);
  const std::optional<Stamps> risen = store_.take_risen_gc_horizons();
  if (was_whole && risen && gc_horizons_.size() + risen->size() < limits::digest_rows_max) {
    for (const auto& [origin, gc_horizon] : *risen) raise_gc_horizon(origin, gc_horizon);
  } else {
    const Stamps all = store_.gc_horizons();
    for (const Link& link : links_) peers_[link].above.reset();
    for (const auto& [origin, gc_horizon] : all) raise_gc_horizon(origin, gc_horizon);
    gc_horizons_ = all;
  }
  gc_horizons_revision_ = revision;
  is_cache_whole_ = true;
  return gc_horizons_;
}

void Replica::raise_gc_horizon(Origin origin, Hlc to) {
  if (to <= crdt::find_stamp(gc_horizons_, origin)) return;
  for (const Link& link : links_) {
    for (std::optional<Stamps>* const subset : {&peers_[link].above, &peers_[link].unsent})
      if (*subset) crdt::raise_stamp(**subset, origin, to);
  }
  crdt::raise_stamp(gc_horizons_, origin, to);
}

const Stamps& Replica::gc_horizons_above(const Link& link) {
  const Stamps& all = gc_horizons();
  const StampsByOrigin& watermarks = link.progress.watermarks();
  PeerHorizons& peer = peers_[link];
  if (!peer.above || peer.losses != watermarks.losses()) peer.above = all;
  peer.losses = watermarks.losses();
  std::erase_if(*peer.above, [&](const auto& row) { return watermarks.covers(row.first, row.second); });
  return *peer.above;
}

/// The caller must have called gc_horizons(), which notices whether the cache is outdated.
const Stamps& Replica::kept_horizons() {
  if (kept_horizons_revision_ != gc_horizons_revision_) kept_horizons_ = store_.kept_horizons();
  kept_horizons_revision_ = gc_horizons_revision_;
  return kept_horizons_;
}

Hlc Replica::announced_part(Origin origin, Hlc horizon) {
  const Hlc watermark = watermarks_.of(origin);
  if (horizon <= watermark || origin == store_.self() || origin >= Origin::all) return horizon;
  if (horizon <= std::max(watermarks_.of(origin_behind(origin)), watermarks_.of(Origin::all))) return horizon;
  const Stamps& kept = kept_horizons();
  return std::min(
      horizon, std::max({watermark, crdt::find_stamp(kept, origin), crdt::find_stamp(kept, Origin::others)}));
}

Stamps Replica::announced(const Link& link, Stamps horizons) {
  // A peer with other lists may keep keys whose stubs this node has forgotten as ordinary ones.
  if (horizons.empty() || !keeps_alike(link)) return horizons;
  std::ignore = gc_horizons();  // Notices whether the kept horizons are outdated.
  Stamps aliases;
  for (auto& [origin, horizon] : horizons) {
    const Hlc whole = std::exchange(horizon, announced_part(origin, horizon));
    if (origin != link.peer().origin && whole > horizon && !link.progress.watermarks().covers(origin, whole))
      aliases.emplace_back(alias_of(origin), whole);
  }
  for (const auto& [alias, horizon] : aliases) learn_stamp(horizons, alias, horizon);
  std::erase_if(horizons, [](const auto& row) { return row.second.is_zero(); });
  return horizons;
}

Stamps Replica::announced_above(const Link& link) {
  Stamps above = announced(link, gc_horizons_above(link));
  std::erase_if(above,
                [&](const auto& row) { return link.progress.watermarks().covers(row.first, row.second); });
  return above;
}

crdt::UnsafeVersions Replica::unconfirmable_to(const Link& link) {
  const Hlc unsafe = unsafe_up_to(announced_above(link));
  // A peer that is told the whole horizons adopts them as watermarks, and so would miss the logouts below them.
  if (unsafe.is_zero() || !keeps_alike(link)) return {unsafe};
  return {unsafe, std::min(unsafe, unsafe_up_to(kept_horizons()))};
}

Stamps Replica::take_unsent_gc_horizons(const Link& link) {
  const Stamps& all = gc_horizons();
  Stamps unsent = std::exchange(peers_[link].unsent, Stamps{}).value_or(all);
  std::erase_if(unsent, [&](const auto& row) {
    return row.second > crdt::find_stamp(all, row.first) || row.second <= link.progress.watermarks().floor();
  });
  Stamps sent = announced(link, unsent);
  // A horizon that is announced only in part rises with the watermark, so it stays due.
  for (const auto& [origin, horizon] : unsent) {
    if (crdt::find_stamp(sent, origin) < horizon) crdt::raise_stamp(*peers_[link].unsent, origin, horizon);
  }
  return sent;
}

void Replica::note_expired_at(Now now, Link& link) {
  const std::optional<Ms> longest = link.peer().longest_ttl();
  link.progress.on_expired_up_to(
      longest ? Hlc::at(store_.clock().now(now.wall) - *longest - 2 * store_.options().max_drift)
              : link.progress.watermarks().find(Origin::all));
}

void Replica::on_gossip_round(Now now, const FailureDetector& peers) {
  const WallMs forgotten = store_.clock().last().ms() - store_.options().retention();
  const auto has_expired = [&](const auto& row) { return row.second.ms() <= forgotten; };
  std::erase_if(gc_horizons_, has_expired);
  for (Link& link : links_) {
    if (peers_[link].above) std::erase_if(*peers_[link].above, has_expired);
    if (link.is_established()) note_expired_at(now, link);
  }
  last_writer_ = Origin::none;
  std::erase_if(recent_writers_, [&](Origin origin) {
    return peers.is_stalled(now, origin) && store_.orphan_summary(origin, watermarks_.of(origin)).empty();
  });
}

Hlc Replica::highest_gc_horizon() {
  return std::max(gossip::unsafe_up_to(gc_horizons(), Stamps{}),
                  gossip::unsafe_up_to(expected_gc_horizons_, Stamps{}));
}

Hlc Replica::unsafe_for(const Link& link, bool is_late) {
  if (is_late) return highest_gc_horizon();
  return std::max(gossip::unsafe_up_to(gc_horizons_above(link), link.progress.watermarks()),
                  gossip::unsafe_up_to(expected_gc_horizons_, link.progress.watermarks()));
}

/// Returns rules that doubt values up to `unsafe`, which must have just been computed, and kept values less.
crdt::ApplyRules Replica::doubts_for(Hlc unsafe, const auto& senders_watermarks) {
  crdt::ApplyRules rules{.unsafe_up_to = unsafe, .gc_horizons_revision = gc_horizons_revision_};
  if (unsafe.is_zero()) return rules;
  rules.kept_unsafe_up_to = std::max(gossip::unsafe_up_to(kept_horizons(), senders_watermarks),
                                     gossip::unsafe_up_to(expected_kept_horizons_, senders_watermarks));
  return rules;
}

crdt::ApplyRules Replica::rules_for_follower() {
  crdt::ApplyRules rules = doubts_for(highest_gc_horizon(), Stamps{});
  rules.provenance = crdt::Provenance::relayed;
  rules.is_missed = true;  // The write may evict any entry, like a write of this node.
  rules.forwards = true;
  return rules;
}

crdt::ApplyRules Replica::rules_for(const Link& link, bool is_late) {
  const Hlc unsafe = unsafe_for(link, is_late);
  crdt::ApplyRules rules =
      is_late ? doubts_for(unsafe, Stamps{}) : doubts_for(unsafe, link.progress.watermarks());
  rules.relay = link.relays();
  rules.may_repeat = !is_quarantined();
  return rules;
}

void Replica::prefetch(std::span<const crdt::Incoming> records) const {
  std::array<crdt::KeyHash, prefetch_batch> hashes;
  const std::size_t size = std::min(records.size(), hashes.size());
  for (std::size_t i = 0; i < size; ++i) hashes[i] = records[i].meta.hash;
  store_.prepare_writes(std::span{hashes}.first(size));
}

crdt::Applied Replica::apply(Now now, const crdt::Incoming& record, crdt::AdmittedHlc admitted,
                             const crdt::ApplyRules& rules) {
  if (record.meta.stamp.origin != last_writer_ && recent_writers_.size() < limits::digest_rows_max)
    last_writer_ = *recent_writers_.insert(record.meta.stamp.origin).first;
  const crdt::Applied applied = store_.apply(record, admitted, rules, now.wall);
  if (applied == crdt::Applied::refused && origin_evictor_.evict_from_store(now)) {
    completeness_.give_up();
    kept_losses_.on_origins_dropped(now);
    return crdt::Applied::outdated;
  }
  if (applied == crdt::Applied::outbid || applied == crdt::Applied::joined) timers_.now(Timer::pump);
  if (applied == crdt::Applied::joined) {
    unsent_joins_[record.meta.hash] = store_.clock().last();
    if (unsent_joins_.size() >= limits::records_per_frame_max) forward_joins();
  }
  if (applied == crdt::Applied::stubbed && !record.meta.deleted && record.meta.expires() > now.wall) {
    ++values_stubbed_;
    completeness_.on_stub(now, record.meta.hash);
  }
  return applied;
}

Stamp Replica::erase_as_of(Now now, crdt::KeyHash hash, std::string_view key, Hlc as_of) {
  store_.clock().lift(as_of);
  const Stamp stamp{store_.clock().tick(now.wall), store_.self()};
  const crdt::Meta tombstone{hash, stamp, as_of, crdt::encode_ttl(store_.options().cap().standard()), true};
  static_cast<void>(apply(now, {.meta = tombstone, .key = key},
                          store_.clock().admit(stamp.hlc, stamp.hlc.ms()).value(),
                          {.provenance = crdt::Provenance::written, .forwards = true}));
  timers_.now(Timer::pump);
  return stamp;
}

crdt::Applied Replica::take(Now now, const Link& link, const crdt::Incoming& record,
                            crdt::AdmittedHlc admitted, crdt::ApplyRules& rules, bool is_late) {
  for (;;) {
    const crdt::Applied applied = apply(now, record, admitted, rules);
    if (applied != crdt::Applied::outdated) return applied;
    const crdt::ApplyRules fresh = rules_for(link, is_late);
    rules.unsafe_up_to = fresh.unsafe_up_to;
    rules.kept_unsafe_up_to = fresh.kept_unsafe_up_to;
    rules.gc_horizons_revision = fresh.gc_horizons_revision;
  }
}

bool Replica::take_news(Now now, const Link& link, const crdt::Incoming& record, bool is_late) {
  const auto admitted = store_.clock().admit(record.meta.stamp.hlc, now.wall);
  if (!admitted) return false;
  crdt::ApplyRules rules = rules_for(link, is_late);
  rules.relay = false;  // The record will also arrive on the writer's stream, and is relayed then.
  rules.provenance = crdt::Provenance::fetched;
  rules.is_missed = true;
  const crdt::Applied applied = take(now, link, record, *admitted, rules, is_late);
  return applied == crdt::Applied::stored || applied == crdt::Applied::joined;
}

bool Replica::revive(Now now, const Link& link, const crdt::Incoming& record, Revival how) {
  // The stamp is not checked against the clock: the stub has passed that check, and only the value is taken.
  crdt::Applied applied = crdt::Applied::outdated;
  while (applied == crdt::Applied::outdated) {
    crdt::ApplyRules rules = rules_for(link, how.is_late);
    rules.relay = how.relays;
    rules.is_missed = how.is_missed;
    rules.is_from_afar = !how.is_missed && !link.is_near();
    applied = store_.revive(record, rules, now.wall);
  }
  return applied == crdt::Applied::stored;
}

bool Replica::take_handed(Now now, const Link& link, const crdt::Incoming& record, bool is_late) {
  return store_.wanted(record.meta.hash, now.wall) == record.meta.version()
             ? revive(now, link, record, {.is_missed = true, .is_late = is_late})
             : take_news(now, link, record, is_late);
}

void Replica::note_if_late(Now now, const Stamp& write) {
  if (now.wall - write.hlc.ms() <= crdt::write_late_after || covers(write)) return;
  store_.note_late_news(now.wall);
  if (late_writes_.size() < limits::digest_rows_max) crdt::raise_stamp(late_writes_, write.origin, write.hlc);
}

/// Skips the keys that this node has written since, because that write is queued for all links.
void Replica::forward_joins() {
  for (const auto& [hash, joined_by] : unsent_joins_) {
    const Stamp held = store_.peek(hash).value_or(crdt::Outgoing{}).meta.stamp;
    if (held.origin == store_.self() && held.hlc > joined_by) continue;
    store_.forward(hash);
    timers_.now(Timer::pump);
  }
  unsent_joins_.clear();
}

Hlc Replica::tick_for_watermark(Now now) {
  forward_joins();
  return store_.clock().tick(now.wall);
}

void Replica::advance_own_to(Now now, Hlc at) {
  recent_writers_.insert(store_.self());
  if (!is_quarantined()) watermarks_.advance(store_.self(), at, now.steady);
}

void Replica::keep_uncovered(Now now) {
  if (now.steady - store_updated_at_ < timing::store_update_interval) return;
  store_updated_at_ = now.steady;
  const auto covered = std::make_shared<Stamps>(watermarks_.all());
  crdt::raise_stamp(*covered, store_.self(), Hlc{~std::uint64_t{0}});  // This node has all its own writes.
  store_.keep_uncovered(covered);
}

void Replica::advance_watermarks(Now now, const Stamps& watermarks) {
  const Ms retention = store_.options().retention() + timing::rows_linger;
  const WallMs horizon = store_.clock().now(now.wall) - retention;
  const auto admissible = admissible_at(now);
  for (const auto& [origin, stamp] : watermarks) {
    if (origin == store_.self() || stamp.ms() < horizon) continue;
    static_cast<void>(store_.clock().admit(std::min(stamp, admissible.counts), now.wall));
    origin_evictor_.evict_for_watermark(now, origin);
    // An old watermark shows that its origin has been silent since then. Count that time as a stall, so that
    // an origin which died long ago is recognised at once, without a further timeout.
    const Ms in_time = store_.options().max_drift + timing::remote_heartbeat_idle;
    const Ms stalled_for = store_.clock().now(now.wall) - stamp.ms() - in_time;
    watermarks_.advance(origin, stamp, admissible, now.steady, stalled_for);
  }
}

Watermarks::Admissible Replica::admissible_at(Now now) const {
  const Ms drift = store_.clock().max_drift();
  return {.counts = Hlc::at(now.wall + drift), .trusted = Hlc::end_of(now.wall + 2 * drift)};
}

void Replica::apply_early_watermarks(Now now) {
  if (!watermarks_.has_early_watermarks()) return;
  const auto admissible = admissible_at(now);
  const std::uint64_t revision = watermarks_.revision();
  watermarks_.count_up_to(admissible, now.steady);
  // A watermark that is too far ahead to count must not keep this node's stamps at the limit of the drift.
  if (watermarks_.revision() != revision)
    static_cast<void>(store_.clock().admit(admissible.counts, now.wall));
}

}  // namespace geolru::gossip
