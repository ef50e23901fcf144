#include "gossip/replication/repair/post_partition_row_eraser.hpp"

#include <algorithm>
#include <utility>

namespace geolru::gossip {

constexpr Ms watch_interval{250};
/// Unless it is cut off, a new member is heard of within this time.
constexpr Ms heard_of_within{1'000};
/// A scan spreads the erases of a whole store over this time, but makes at least 100 in a second.
constexpr Ms sweep_time{60'000};
constexpr std::size_t erases_per_tick_min = 25;
/// On a strained line, the erases could raise the lag until it looks like another partition, with another sweep.
constexpr std::size_t strained_slowdown = 4;
constexpr std::size_t keys_per_step = 512;

void PostPartitionRowEraser::on_tick(Now now) {
  if (now.steady >= watched_at_ + watch_interval) {
    watch(now);
    if (!scan_ && !cluster_.remembered_topology.is_provisional()) begin_scan_if_due(now);
    erases_left_ = scan_ ? scan_->erases_per_tick : 0;
    if (scan_ && (cluster_.inbound_streams.is_any_late_but(Origin::none) || anti_entropy_.needs_detour(now)))
      erases_left_ /= strained_slowdown;
  }
  timers_.set(Timer::rows, watched_at_ + watch_interval);
  if (!scan_ || erases_left_ == 0) return;
  const crdt::Listing page =
      store_.list(scan_->position, std::min(erases_left_, keys_per_step), {}, now.wall);
  for (const crdt::Listed& entry : page.entries) erase_if_suspect(now, entry.key);
  scan_->position = page.next;
  if (page.next != 0) return timers_.schedule_by(Timer::rows, now.steady + Ms{1});
  end_scan(now);
}

void PostPartitionRowEraser::end_scan(Now now) {
  const Scan scan = *std::exchange(scan_, std::nullopt);
  if (scan.erased == 0 || !scan.is_first) return;
  outbox_.log(now, Severity::info, Topic::rows_swept, std::string_view{}, "erased ", scan.erased,
              " values of database_keys that were set during a cut; they will be loaded again, and so will "
              "those that were set during this sweep");
  ended_.push_back(
      {.since = scan.until, .sweep_at = now.steady + store_.options().key_rules.period, .is_swept = true});
}

void PostPartitionRowEraser::watch(Now now) {
  const WallMs time = store_.clock().now(now.wall);
  watched_at_ = now.steady;
  limit_remembered_losses();
  const Members members = cluster_.peers.running_members();
  for (auto& [name, loss] : losses_) {
    loss.has_this_side_written = loss.has_this_side_written || has_this_side_written(members, loss);
    for (const Member* member : members) {
      if (member->region == name && time - member->began <= heard_of_within)
        loss.restarted_at = std::min(loss.restarted_at, member->began);
    }
  }
  const bool was_ready = std::exchange(is_ready_, cluster_.lifecycle.is_ready(now));
  const AbsentPeers::Regions& regions = cluster_.absent_peers.regions();
  for (const auto& [name, region] : regions) {
    if (!region.is_witnessed) continue;
    // Until this node has bootstrapped, it does not know which writes of the region had arrived before the loss.
    if (region.since && (!losses_.contains(name) || !was_ready))
      losses_[name] = note_loss(name, region, time);
    if (region.since || !losses_.contains(name) || !cluster_.freshness.is_caught_up(now)) continue;
    Loss& loss = ended_.emplace_back(losses_.extract(name).mapped());
    loss.sweep_at = now.steady + store_.options().key_rules.period;
    if (has_written_while_lost(members, name, loss)) news_at_ = time;
  }
  std::erase_if(losses_, [&](const auto& row) {
    return time - row.second.since > store_.options().cap().reach() + 2 * store_.options().max_drift &&
           !regions.contains(row.first);
  });
  for (const auto& [origin, stamp] : replica_.take_late_writes()) {
    if (stamp > crdt::find_stamp(known_at_loss_, origin)) news_at_ = time;
  }
  std::erase_if(known_at_loss_, [&](const auto& row) { return cluster_.watermarks.of(row.first).is_zero(); });
}

/// After a witness, a remembered loss counts only for this member's own writes, and only if the region still exists.
void PostPartitionRowEraser::limit_remembered_losses() {
  const WallMs trusted_before = cluster_.remembered_topology.rows_trusted_before();
  const auto is_void = [&](const Loss& loss) {
    return loss.is_remembered && trusted_before == WallMs::max();
  };
  std::erase_if(ended_, is_void);
  std::erase_if(losses_, [&](const auto& row) {
    return is_void(row.second) ||
           (row.second.is_remembered && !cluster_.absent_peers.regions().contains(row.first));
  });
  for (Loss& loss : ended_) {
    if (loss.is_remembered) loss.since = std::max(loss.since, trusted_before);
  }
}

/// Members that have left, or fell silent long before the region, do not move the beginning of the loss.
PostPartitionRowEraser::Loss PostPartitionRowEraser::note_loss(std::string_view region,
                                                               const AbsentPeers::Region& absence,
                                                               WallMs time) {
  const WallMs heard = absence.since.value_or(absence.heard);
  Loss loss{.since = heard, .noticed_at = time, .is_remembered = absence.is_provisional};
  for (const auto& [origin, member] : cluster_.membership.all()) {
    if (member.region != region || origin == store_.self()) continue;
    crdt::raise_stamp(known_at_loss_, origin, store_.newest(origin));
    if (member.began > absence.heard) loss.restarted_at = std::min(loss.restarted_at, member.began);
    const WallMs watermark = cluster_.watermarks.of(origin).ms();
    if (!member.left && heard - watermark <= timing::acknowledgement_margin)
      loss.since = std::min(loss.since, watermark);
  }
  // The members that wrote before this node started may all have been replaced.
  const auto has_written = [&](const auto& row) {
    return crdt::find_stamp(known_at_loss_, row.first).is_zero() &&
           store_.newest(row.first).ms() > loss.since;
  };
  loss.has_this_side_written =
      absence.is_inherited && std::ranges::any_of(cluster_.watermarks.all(), has_written);
  return loss;
}

/// Another member is known to be on this side only once the loss was noticed and while it is not lost itself.
bool PostPartitionRowEraser::has_this_side_written(const Members& members, const Loss& loss) {
  return store_.newest(store_.self()).ms() > loss.since ||
         std::ranges::any_of(members, [&](const Member* member) {
           const auto region = cluster_.absent_peers.regions().find(member->region);
           return region != cluster_.absent_peers.regions().end() && !losses_.contains(member->region) &&
                  region->second.missed_at < loss.noticed_at &&
                  store_.newest(member->origin).ms() > loss.noticed_at;
         });
}

/// Called when a region is back.
bool PostPartitionRowEraser::has_written_while_lost(const Members& members, std::string_view region,
                                                    const Loss& loss) {
  return std::ranges::any_of(members, [&](const Member* member) {
    return member->region == region && member->began + heard_of_within < loss.restarted_at &&
           store_.newest(member->origin) > crdt::find_stamp(known_at_loss_, member->origin);
  });
}

void PostPartitionRowEraser::begin_scan_if_due(Now now) {
  for (; !ended_.empty() && ended_.front().sweep_at <= now.steady; ended_.pop_front()) {
    const Loss& loss = ended_.front();
    if (!loss.is_swept && (!loss.has_this_side_written || news_at_ < loss.noticed_at)) continue;
    scan_ = {.since = scan_ ? std::min(scan_->since, loss.since) : loss.since,
             .until = store_.clock().now(now.wall) - (now.steady - loss.sweep_at),
             .erases_per_tick = std::max<std::size_t>(store_.stats().live / (sweep_time / watch_interval),
                                                      erases_per_tick_min),
             .is_first = !loss.is_swept || (scan_ && scan_->is_first)};
  }
}

/// The erase competes just after the value, so it loses to every later set.
void PostPartitionRowEraser::erase_if_suspect(Now now, std::string_view key) {
  const crdt::KeyRules& rules = store_.options().key_rules;
  const auto held = rules.of(key) == crdt::KeyRule::database ? store_.peek(store_.hash(key)) : std::nullopt;
  if (!held || !held->block) return;
  // A touch renews the stamp, so the version tells when the value was set.
  const WallMs set_at = std::min(held->meta.stamp.hlc.ms(), held->meta.as_of.ms() + rules.period);
  if (set_at < scan_->since || set_at > scan_->until) return;
  replica_.erase_as_of(now, held->meta.hash, key, crdt::load_time_after(held->meta.as_of));
  ++scan_->erased;
  erases_left_ -= std::min<std::size_t>(erases_left_, 1);
}

}  // namespace geolru::gossip
