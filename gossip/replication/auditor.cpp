// gossip/replication/auditor.cpp – one audit, from the sums to the registers that are missing. Serialised.
//
//   a: audit, the sums of the parts of a slice    b: those that differ are noted
//   b: audit again, their sums a while later      a: those that still differ are listed
//   a: versions, what it holds there              b: lists its own, and names what it lacks
//   b: fetch, whole                               a: fetched, the registers
//
// Sums may differ for good reasons, since writes go on. A write that one lacks was closed over, which should not happen, or
// is an orphan: of a member that fell silent before it had closed over it.
#include "gossip/replication/auditor.hpp"

#include <algorithm>
#include <bit>
#include <utility>

#include "gossip/core/timing.hpp"

namespace geolru::gossip {
namespace limits = crdt::limits;

namespace {

/// Under way for one link, and for all before this node begins another.
constexpr std::ptrdiff_t scans_max = 4;

unsigned bits_for(std::size_t slots, std::size_t slots_each, unsigned most) {
  return std::min(static_cast<unsigned>(std::bit_width((slots - 1) / slots_each)), most);
}

}  // namespace

void Auditor::begin_round(Now now) {
  audit_again(now);
  if (now.steady >= next_) audit(now);
}

void Auditor::stop() {
  is_over_ = true;
  scans_.clear();
  timers_.stop(Timer::audits);
}

void Auditor::begin(Now now, Scan scan) {
  scan.begun = now.steady;
  scans_.push_back(std::move(scan));
  timers_.now(Timer::audits);
}

/// Later than every floor that is known of here and there, and than what either may be about to forget; up to what all
/// that write are closed to, less the time that superseding writes take to get round. Nullopt: nothing is left.
std::optional<crdt::AuditRange> Auditor::settled_with(Now now, const Link& link) {
  const WallMs hybrid = store_.clock().now(now.wall);
  const WallMs forgotten =
      hybrid - store_.options().retention() + 2 * store_.options().max_drift + timing::rows_linger;
  crdt::AuditRange range{.above = Hlc::at(forgotten), .up_to = Hlc::at(hybrid)};
  for (const Stamps* known : {&replica_.gc_horizons(), &link.progress.gc_horizons()}) {
    for (const auto& [origin, gc_horizon] : *known) range.above = std::max(range.above, gc_horizon);
  }
  for (const auto& [origin, closed] : watermarks_.all()) {
    if (!replica_.is_stalled(now, origin)) range.up_to = std::min(range.up_to, closed);
  }
  range.up_to = Hlc::at(range.up_to.ms() - timing::audit_settle);
  if (range.up_to <= range.above) return std::nullopt;
  return range;
}

/// During a catch-up, the writes that are still to come would look like orphans. An audit would fetch them a second time,
/// without pacing.
bool Auditor::is_catching_up() const {
  return std::ranges::any_of(links_.established(),
                             [&](const auto& entry) { return catch_up_client_.is_receiving(*entry.second); });
}

/// Whether this node holds all that a peer compares: it has closed it, and forgotten none.
bool Auditor::may_compare(Now now, const crdt::AuditRange& range) {
  if (store_.clock().now(now.wall) - store_.options().retention() >= range.above.ms()) return false;
  return std::ranges::none_of(replica_.gc_horizons(),
                              [&](const auto& row) { return row.second > range.above; }) &&
         std::ranges::none_of(watermarks_.all(), [&](const auto& row) {
           return row.second < range.up_to && !replica_.is_stalled(now, row.first);
         });
}

void Auditor::audit(Now now) {
  next_ = now.steady + timing::audit_rounds * options_.gossip_interval;
  if (replica_.is_quarantined() || is_over_ || std::ssize(scans_) >= scans_max) return;
  std::vector<LinkId> peers;
  for (const Link& link : links_) {
    if (link.is_established() && !link.progress.is_quarantined() &&
        link.window.unsent() < limits::link_window_bytes / 2)
      peers.push_back(link.id);
  }
  if (peers.empty()) return;
  Link& link = *links_.find(peers[random_.below(peers.size())]);
  auto range = settled_with(now, link);
  const crdt::StoreStats held = store_.stats();
  // The register of a clear is neither live nor a stub, and may be all that is held.
  const std::size_t slots = held.live + held.stubs + (store_.peek(crdt::clear_hash) ? 1 : 0);
  if (!range || slots == 0) return;
  range->slice_bits = bits_for(slots, limits::audit_slots_target, crdt::AuditRange::slice_bits_max);
  range->slice = next_slice_++ & ((std::uint32_t{1} << range->slice_bits) - 1);
  range->part_bits =
      bits_for(slots >> range->slice_bits, limits::audit_part_slots_target, crdt::AuditRange::part_bits_max);
  crdt::Parts parts(range->parts());
  std::ranges::generate(parts, [next = std::uint16_t{0}]() mutable { return next++; });
  states_[link].second_look_due = true;
  begin_audit(now, link, *range, std::move(parts), false);
}

void Auditor::begin_audit(Now now, const Link& link, const crdt::AuditRange& range, crdt::Parts parts,
                          bool again) {
  const std::uint64_t key = random_.next();
  begin(now,
        {link.id, Summing{.scan = {.range = range, .key = key},
                          .audit = {.range = range, .key = key, .again = again, .parts = std::move(parts)}}});
}

/// One scan after another, in the order in which they were begun.
void Auditor::resume(Now now) {
  GEOLRU_CHECK(!scans_.empty());
  Link* const link = links_.find(scans_.front().link);
  const auto is_over = [&](auto& job) { return store_.resume(job.scan, limits::slots_per_turn_max); };
  if (link != nullptr && !std::visit(is_over, scans_.front().job)) return;
  Scan scan = std::move(scans_.front());
  scans_.pop_front();
  next_ = std::max(next_, now.steady + timing::audit_share * (now.steady - scan.begun));
  if (scans_.empty()) timers_.stop(Timer::audits);
  if (link == nullptr || replica_.is_quarantined() || !outbox_.can_send(*link, Priority::data)) return;
  std::visit([&](auto& job) { finish(now, *link, job); }, scan.job);
}

void Auditor::finish(Now now, Link& link, Summing& summing) {
  Audit& audit = summing.audit;
  // Slots that were forgotten meanwhile may be missing from the sums.
  if (!may_compare(now, audit.range)) return;
  const std::vector<crdt::Fingerprint>& sums = summing.scan.of_parts;
  if (!summing.is_peers) {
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
  begin_list(now, link, audit.range, unequal, true);
}

void Auditor::finish(Now, Link& link, Listing& listing) {
  crdt::AuditList& list = listing.scan;
  outbox_.send(link, Versions{.range = list.range,
                              .parts = std::move(list.parts),
                              .answer = listing.answer,
                              .records = std::move(list.records)});
}

void Auditor::on_audit(Now now, Link& link, const Audit& audit) {
  if (replica_.is_quarantined() || !outbox_.can_send(link, Priority::data)) return;
  // Two that audit each other at the same time look again at the same time, too.
  const bool is_awaited = audit.again && std::exchange(states_[link].second_look_due, false);
  if (!is_awaited && now.steady < states_[link].next_accepted) return;
  states_[link].next_accepted = now.steady + timing::audits_apart;
  if (!may_compare(now, audit.range)) return;
  if (std::ranges::count(scans_, link.id, &Scan::link) >= scans_max) return;
  begin(now, {link.id,
              Summing{.scan = {.range = audit.range, .key = audit.key}, .audit = audit, .is_peers = true}});
}

/// Parts that differed are looked at once more, by whoever noticed.
void Auditor::audit_again(Now now) {
  for (auto& [id, doubt] : std::exchange(mismatches_, {})) {
    Link* link = links_.find(id);
    auto range = settled_with(now, *link);
    if (!range || link->window.unsent() >= limits::link_window_bytes / 2) continue;
    range->slice_bits = doubt.range.slice_bits;
    range->slice = doubt.range.slice;
    range->part_bits = doubt.range.part_bits;
    states_[*link].versions_due = true;
    begin_audit(now, *link, *range, std::move(doubt.parts), true);
  }
}

void Auditor::begin_list(Now now, const Link& link, const crdt::AuditRange& range, const crdt::Parts& parts,
                         bool answer) {
  begin(now,
        {link.id, Listing{.scan = {.range = range, .parts = parts, .most = limits::records_per_frame_max},
                          .answer = answer}});
}

void Auditor::on_versions(Now now, Link& link, const ReceivedVersions& versions) {
  if (replica_.is_quarantined() || !outbox_.can_send(link, Priority::data)) return;
  if (versions.answer && std::exchange(states_[link].versions_due, false))
    begin_list(now, link, versions.range, versions.parts, false);
  if (is_catching_up()) return;
  Fetch fetch{.whole = true};
  std::uint64_t orphans = 0;
  for (const crdt::Incoming& record : versions.records) {
    const auto& [hlc, origin] = record.meta.stamp;
    const bool is_covered = hlc <= watermarks_.of(origin);
    // Nobody may ever close the last writes of a member that is gone: only some nodes heard of them.
    if ((!is_covered && !replica_.is_stalled(now, origin)) || !lacks(now, record.meta)) continue;
    orphans += is_covered ? 0 : 1;
    fetch.wanted.push_back({record.meta.hash, record.meta.version()});
  }
  // A write that was asked for already may be missed once more before it comes.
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

/// Whether this node holds neither a write nor what superseded it, nor can have forgotten that.
bool Auditor::lacks(Now now, const crdt::Meta& meta) {
  const auto held = store_.peek(meta.hash);
  if (held && held->meta.version() >= meta.version()) return false;
  // Looked at after the slot, since a slot that is dropped raises a floor, or is past its retention.
  if (meta.as_of.ms() + store_.options().retention() <= store_.clock().now(now.wall)) return false;
  return std::ranges::none_of(replica_.gc_horizons(),
                              [&](const auto& row) { return meta.as_of <= row.second; });
}

/// Takes in what this node had no reason to lack.
void Auditor::repair(Now now, Link& link, const std::vector<crdt::Incoming>& records) {
  states_[link].repairs_until = {};
  crdt::ApplyRules rules = replica_.rules_for(link);
  rules.relay = false;  // others hold it, or find out by themselves
  rules.provenance = crdt::Provenance::caught_up;
  for (const crdt::Incoming& record : records) {
    const auto admitted = store_.clock().admit(record.meta.stamp.hlc, now.wall);
    if (!admitted) continue;
    static_cast<void>(replica_.take(now, link, record, *admitted, rules));
    if (record.large_bytes != 0) transfers_.await_value(now, link, record, {});
  }
}

}  // namespace geolru::gossip
