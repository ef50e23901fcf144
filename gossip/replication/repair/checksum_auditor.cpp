// gossip/replication/repair/checksum_auditor.cpp – the steps of an audit between nodes a and b:
//
//   a sends Audit, with a checksum for each part of a slice    b notes the parts that differ
//   b rechecks those parts with its own Audit a round later    a lists the parts that still differ
//   a sends Versions, the records in those parts               b lists its own; both fetch missing writes
//
// Concurrent writes can make checksums differ once. A write that is really missing is either covered by a
// watermark, which indicates a bug, or an orphan: a write that a dead node made after its last heartbeat.
#include "gossip/replication/repair/checksum_auditor.hpp"

#include <algorithm>
#include <bit>
#include <utility>

namespace geolru::gossip {

namespace {

/// Maximum number of store scans queued for one peer's audits. This node also starts no audit of its own
/// while this many scans are queued for all peers together.
constexpr std::ptrdiff_t scans_max = 4;

unsigned bits_for(std::size_t slots, std::size_t slots_each, unsigned bits_max) {
  return std::min(static_cast<unsigned>(std::bit_width((slots - 1) / slots_each)), bits_max);
}

}  // namespace

void ChecksumAuditor::begin_round(Now now) {
  recheck_mismatches(now);
  if (now.steady >= next_audit_at_) audit(now);
}

void ChecksumAuditor::stop() {
  is_stopped_ = true;
  scans_.clear();
  timers_.stop(Timer::audits);
}

void ChecksumAuditor::begin(Now now, Scan scan) {
  scan.begun = now.steady;
  scans_.push_back(std::move(scan));
  timers_.now(Timer::audits);
}

/// Returns the range of stamps in which both nodes should hold the same writes, or nullopt if it is empty.
/// The range starts above every stub that either node has dropped early or that is about to expire. It ends a
/// margin below this node's watermarks for all live origins, so that the peer has those writes too.
std::optional<crdt::AuditRange> ChecksumAuditor::settled_range(Now now, const Link& link) {
  const WallMs hybrid = store_.clock().now(now.wall);
  // A node may have copied its stubs from a peer of release 0.9, or retired their writers, and then lacks older ones.
  const Ms kept_for = std::min(store_.options().cap().standard(), link.peer().max_ttl);
  const WallMs forgotten = hybrid - kept_for + timing::rows_linger;
  crdt::AuditRange range{.above = Hlc::at(forgotten), .up_to = Hlc::at(hybrid)};
  for (const Stamps* known : {&replica_.gc_horizons(), &link.progress.gc_horizons()}) {
    for (const auto& [origin, gc_horizon] : *known) range.above = std::max(range.above, gc_horizon);
  }
  for (const auto& [origin, watermark] : watermarks_.all()) {
    if (!cluster_.peers.is_stalled(now, origin)) range.up_to = std::min(range.up_to, watermark);
  }
  range.up_to = Hlc::at(range.up_to.ms() - timing::audit_settle);
  if (range.up_to <= range.above) return std::nullopt;
  return range;
}

/// Returns true if this node has received all live origins' writes in `range`, and dropped no stub in it.
bool ChecksumAuditor::may_compare(Now now, const crdt::AuditRange& range) {
  if (store_.clock().now(now.wall) - store_.options().patience() >= range.above.ms()) return false;
  const auto forgot = [&](const auto& row) { return row.second > range.above; };
  if (std::ranges::any_of(replica_.gc_horizons(), forgot)) return false;
  return std::ranges::none_of(watermarks_.all(), [&](const auto& row) {
    return row.second < range.up_to && !cluster_.peers.is_stalled(now, row.first);
  });
}

/// The lists of versions are not paced, so they would hold up a backlog or a detour on its line.
bool ChecksumAuditor::has_room_for_audit(Now now, const Link& link) const {
  return link.is_near() || !(cluster_.inbound_streams.awaits_backlog(now) ||
                             (cluster_.inbound_streams.is_busy(now) && anti_entropy_.needs_detour(now)));
}

void ChecksumAuditor::audit(Now now) {
  next_audit_at_ = now.steady + timing::audit_rounds * options_.gossip_interval;
  if (replica_.is_quarantined() || is_stopped_ || std::ssize(scans_) >= scans_max) return;
  std::vector<LinkId> peers;
  for (const Link& link : links_) {
    if (link.is_established() && !link.progress.is_quarantined() && has_room_for_audit(now, link) &&
        link.window.unsent() < limits::link_window_bytes / 2)
      peers.push_back(link.id);
  }
  if (peers.empty()) return;
  Link& link = *links_.find(peers[random_.below(peers.size())]);
  auto range = settled_range(now, link);
  const crdt::StoreStats held = store_.stats();
  // The statistics omit the record that clear() writes. Count it, since the store may hold nothing else.
  const std::size_t slots = held.live + held.stubs + (store_.peek(crdt::clear_hash) ? 1 : 0);
  if (!range || slots == 0) return;
  range->slice_bits = bits_for(slots, limits::audit_slots_target, crdt::AuditRange::slice_bits_max);
  range->slice = next_slice_++ & ((std::uint32_t{1} << range->slice_bits) - 1);
  range->part_bits =
      bits_for(slots >> range->slice_bits, limits::audit_part_slots_target, crdt::AuditRange::part_bits_max);
  crdt::Parts parts(range->parts());
  std::ranges::generate(parts, [next = std::uint16_t{0}]() mutable { return next++; });
  states_[link].recheck_due = true;
  begin_audit(now, link.id, *range, std::move(parts), false);
}

void ChecksumAuditor::begin_audit(Now now, LinkId link, const crdt::AuditRange& range, crdt::Parts parts,
                                  bool again) {
  Audit audit{.range = range, .key = random_.next(), .again = again, .parts = std::move(parts)};
  const auto key = audit.key;
  begin(now, {link, Summing{.scan = {.range = range, .key = key}, .audit = std::move(audit)}});
}

void ChecksumAuditor::resume(Now now) {
  GEOLRU_CHECK(!scans_.empty());
  Link* const link = links_.find(scans_.front().link);
  const auto is_done = [&](auto& job) { return store_.resume(job.scan, limits::slots_per_turn_max); };
  if (link != nullptr && !std::visit(is_done, scans_.front().job)) return;
  Scan scan = std::move(scans_.front());
  scans_.pop_front();
  next_audit_at_ = std::max(next_audit_at_, now.steady + timing::audit_share * (now.steady - scan.begun));
  if (scans_.empty()) timers_.stop(Timer::audits);
  if (link == nullptr || replica_.is_quarantined() || !outbox_.can_send(*link, Priority::data)) return;
  std::visit([&](auto& job) { finish(now, *link, job); }, scan.job);
}

void ChecksumAuditor::finish(Now now, Link& link, Summing& summing) {
  Audit& audit = summing.audit;
  // If the store dropped a stub in the range during the scan, the checksums would differ for no reason.
  if (!may_compare(now, audit.range)) return;
  const std::vector<crdt::Fingerprint>& sums = summing.scan.of_parts;
  if (!summing.is_from_peer) {
    for (const std::uint16_t part : audit.parts) audit.sums.push_back(sums[part]);
    ++stats_.audits;
    outbox_.send(link, audit);
    return;
  }
  crdt::Parts unequal;
  for (std::size_t i = 0; i < audit.parts.size(); ++i) {
    const crdt::Fingerprint& here = sums[audit.parts[i]];
    if (here.high != audit.sums[i].high || here.low != audit.sums[i].low) unequal.push_back(audit.parts[i]);
  }
  if (unequal.empty()) return;
  if (!audit.again) {
    mismatches_.insert_or_assign(link.id, Mismatch{.range = audit.range, .parts = std::move(unequal)});
    return;
  }
  stats_.audit_parts_unequal += unequal.size();
  begin_list(now, link.id, audit.range, unequal, true);
}

void ChecksumAuditor::finish(Now now, Link& link, Listing& listing) {
  crdt::AuditList& list = listing.scan;
  digests_.send(now, link, Request::nothing);  // The peer needs current watermarks to recognise orphans.
  outbox_.send(link, Versions{.range = list.range,
                              .parts = std::move(list.parts),
                              .answer = listing.answer,
                              .records = std::move(list.records)});
}

void ChecksumAuditor::on_audit(Now now, Link& link, const Audit& audit) {
  if (replica_.is_quarantined() || !outbox_.can_send(link, Priority::data)) return;
  AuditState& state = states_[link];
  // Audits are rate-limited, but the peer's reply to this node's audit is exempt. If two nodes audit each
  // other at the same time, that reply closely follows the peer's own audit and would be ignored.
  const bool is_expected = audit.again && std::exchange(state.recheck_due, false);
  if (!is_expected && now.steady < state.next_accepted) return;
  state.next_accepted = now.steady + timing::audits_apart;
  if (!has_room_for_audit(now, link) || !may_compare(now, audit.range)) return;
  if (std::ranges::count(scans_, link.id, &Scan::link) >= scans_max) return;
  begin(now, {link.id, Summing{{.range = audit.range, .key = audit.key}, audit, /*is_from_peer=*/true}});
}

/// Sends each peer fresh checksums of the parts that differed in that peer's last audit.
void ChecksumAuditor::recheck_mismatches(Now now) {
  for (auto& [id, mismatch] : std::exchange(mismatches_, {})) {
    Link* link = links_.find(id);
    auto range = settled_range(now, *link);
    if (!range || link->window.unsent() >= limits::link_window_bytes / 2) continue;
    range->slice_bits = mismatch.range.slice_bits;
    range->slice = mismatch.range.slice;
    range->part_bits = mismatch.range.part_bits;
    states_[*link].versions_due = true;
    begin_audit(now, id, *range, std::move(mismatch.parts), true);
  }
}

void ChecksumAuditor::begin_list(Now now, LinkId link, const crdt::AuditRange& range,
                                 const crdt::Parts& parts, bool answer) {
  begin(now,
        {link, Listing{{.range = range, .parts = parts, .most = limits::records_per_frame_max}, answer}});
}

void ChecksumAuditor::on_versions(Now now, Link& link, const ReceivedVersions& versions) {
  if (replica_.is_quarantined() || !outbox_.can_send(link, Priority::data)) return;
  if (versions.answer && std::exchange(states_[link].versions_due, false))
    begin_list(now, link.id, versions.range, versions.parts, false);
  // Fetch nothing while a catch-up or a backlog is arriving. The writes that it has yet to deliver would look like a
  // dead node's lost writes, and would be transferred a second time, without rate control.
  const auto sends_catch_up = [&](const Link& each) { return catch_up_client_.is_receiving(each); };
  if (links_.any_established(sends_catch_up) || cluster_.inbound_streams.awaits_backlog(now)) return;
  Fetch fetch{.whole = true};
  std::uint64_t orphans = 0;
  for (const crdt::Incoming& record : versions.records) {
    const auto& [hlc, origin] = record.meta.stamp;
    const bool is_covered = hlc <= watermarks_.of(origin);
    // A write above this node's watermark is still on its way, unless its origin has died. If the peer's watermark
    // covers the write, a push brings it at the pace of the link.
    const bool is_orphan =
        cluster_.peers.is_stalled(now, origin) && hlc > link.progress.watermarks().find(origin);
    if ((!is_covered && !is_orphan) || !lacks(now, record.meta)) continue;
    orphans += is_covered ? 0 : 1;
    fetch.wanted.push_back({record.meta.hash, record.meta.version()});
  }
  // Fetch from this peer only once at a time, or a second audit could request the same writes again.
  if (fetch.wanted.empty() || now.steady < states_[link].repairs_until) return;
  states_[link].repairs_until = now.steady + timing::repair_wait;
  stats_.audit_orphans += orphans;
  const std::uint64_t missing = fetch.wanted.size() - orphans;
  stats_.audit_repairs += missing;
  if (missing != 0)
    outbox_.log(now, Severity::error, Topic::audit, link, "an audit with ", name_of(link), " found ", missing,
                " writes missing that should be here; they are asked for");
  if (orphans != 0)
    outbox_.log(now, Severity::info, Topic::audit, link, "an audit with ", name_of(link), " found ", orphans,
                " writes of members that are gone; they are asked for");
  outbox_.send(link, fetch);
}

/// Returns true if this node has neither this write nor a newer one, and cannot have forgotten either.
bool ChecksumAuditor::lacks(Now now, const crdt::Meta& meta) {
  const auto held = store_.peek(meta.hash);
  if (held && held->meta.version() >= meta.version()) return false;
  // This node may have had the write and then dropped its stub (the version kept without a value). In that
  // case the write is past the retention time, or at or below a GC horizon. Both are checked after the lookup
  // above, so that a stub which another thread drops meanwhile is noticed too.
  if (meta.as_of.ms() + store_.options().retention() <= store_.clock().now(now.wall)) return false;
  return std::ranges::none_of(replica_.gc_horizons(),
                              [&](const auto& row) { return meta.as_of <= row.second; });
}

void ChecksumAuditor::repair(Now now, Link& link, const std::vector<crdt::Incoming>& records) {
  states_[link].repairs_until = {};
  crdt::ApplyRules rules = replica_.rules_for(link);
  rules.relay = false;  // Neighbours have these writes, or will find them missing in their own audits.
  rules.provenance = crdt::Provenance::caught_up;
  for (const crdt::Incoming& record : records) {
    const auto admitted = store_.clock().admit(record.meta.stamp.hlc, now.wall);
    if (!admitted) continue;
    static_cast<void>(replica_.take(now, link, record, *admitted, rules));
    if (record.large_bytes != 0) transfers_.await_value(now, link, record, {});
  }
}

}  // namespace geolru::gossip
