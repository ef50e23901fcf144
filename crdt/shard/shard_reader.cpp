#include "crdt/shard/shard_reader.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "crdt/base/flatten.hpp"

namespace geolru::crdt {
namespace {

/// Number of slots that a scan lists at once. If the output fills midway, the next call lists the rest again.
constexpr std::size_t slots_per_step = 64;
/// Number of events by which a drain prefetches blocks ahead. Index groups are prefetched twice as far ahead.
constexpr std::size_t events_ahead = 4;
/// A search for a key's next event examines one event for each so many bytes of the entry.
constexpr std::size_t bytes_per_event_searched = 256;

void append(Outgoing&& record, std::size_t& bytes, std::vector<Outgoing>& out) {
  const BlockRef& block = record.block;
  std::size_t size = limits::record_overhead_bytes;
  if (block && !is_large(*block))
    size += block->content().size() + block->attributes().bytes().size() + block->lineage().size();
  bytes -= std::min(bytes, size);
  out.push_back(std::move(record));
}

/// Remembers the places that one call sent recently, so that the call sends a frequently changing key once.
class SentPlaces {
 public:
  /// Records a place. Returns false if it was already recorded.
  bool add(Place place) {
    Place& at = places_[static_cast<std::uint64_t>(place) / limits::shards_max % places_.size()];
    return std::exchange(at, place) != place;
  }

 private:
  std::array<Place, 256> places_{};
};

bool is_wanted(Streams who, Changes which) {
  return who == Streams::writers || (which == Changes::own_and_relayed && who == Streams::relays);
}

/// Returns whether the event's write may have been forgotten, and `held` may be an older version that arrived
/// afterwards. An older write of the same origin returns as a stub below the GC horizon, because of
/// `ApplyRules::unsafe_up_to`. Sending the older version would let the next watermark cover the lost write.
bool may_have_gone_back(const ChangeRing::Event& event, const Origins& origins, const Meta& held,
                        bool is_stub) {
  const Origins::Row& row = origins[static_cast<std::uint16_t>(event.origin)];
  const WallMs stamped = event.stamped_by().ms();
  if (row.gc_horizon.ms() < stamped || held.as_of > std::min(event.stamped_by(), row.gc_horizon))
    return false;
  return held.stamp.origin != row.origin || held.stamp.hlc.ms() < stamped ||
         (is_stub && held.stamp.hlc < row.gc_horizon);
}

/// Returns false if the entry is known to have a later event before `end` for which `streams(event)` holds.
/// An entry names only its last event. Where that is not such an event, a search of the ring is worth its
/// time for a big value, which a slow link would otherwise carry again for each of the key's changes.
template <typename Filter>
bool is_last_before(const Shard& shard, const Known& known, std::uint64_t event, std::uint64_t end,
                    Filter streams) {
  if (!known.cell) return true;
  const auto repeats = [&](std::uint64_t later) {
    return shard.ring().at(later).where() == shard.ring().at(event).where() &&
           streams(shard.ring().at(later));
  };
  const std::uint32_t back = static_cast<std::uint32_t>(shard.ring().head()) - known.block()->last_event();
  const std::uint64_t last = shard.ring().head() - back;
  if (back == 0 || back > shard.ring().head() || last <= event) return true;
  if (last < end && repeats(last)) return false;
  const std::uint64_t searched = known.block()->content().size() / bytes_per_event_searched;
  for (std::uint64_t later = event + 1; later < std::min({end, last, event + 1 + searched}); ++later) {
    if (repeats(later)) return false;
  }
  return true;
}

/// Returns false if the record belongs to the other lane. Otherwise may reduce it to a stub. `is_others` says
/// that another writer has replaced this node's write, and `was_erased` that an erase preceded the record.
bool fit_to_lane(const Lane& lane, std::size_t shard, Outgoing& record, bool is_others, bool was_erased) {
  if (lane.rules == nullptr) return true;
  const bool is_bulk = record.block && lane.is_bulk(*record.block);
  if (!lane.is_early) {
    // A stub may have been a bulk value when the early lane passed it.
    const bool was_early = record.block ? !is_bulk : record.meta.deleted;
    return !was_early || !lane.behind->has_passed(shard, record.meta.stamp);
  }
  if (!is_bulk)
    return was_erased || (!is_others && !(lane.behind && lane.behind->has_passed(shard, record.meta.stamp)));
  // An erase that a bulk value has replaced travels early as the stub of that value.
  record.block = {};
  return was_erased;
}

/// Returns whether the early lane has sent the write of this event of the ring, or a newer version.
bool was_sent_early(const Shard& shard, std::size_t number, std::uint64_t event, const Known& known,
                    const Lane& lane) {
  if (lane.behind == nullptr || !lane.behind->has_passed(number, event)) return false;
  if (shard.ring().at(event).is_erase) return true;
  if (!known.cell || lane.is_bulk(*known.block())) return false;
  const std::uint64_t last = shard.log().last_event_of(*known.block());
  return lane.behind->has_passed(number, last) && shard.ring().at(last).who() == Streams::writers;
}

/// Returns whether every write that the peer lacks is still in the change ring. A resync always scans the
/// slots, because it must also confirm the values that the peer holds.
bool can_answer_from_ring(const Shard& shard, const ScanFilter& filter) {
  if (filter.is_resync() || !shard.options().is_replicated()) return false;
  if (shard.origins().dropped_overrun() > find_stamp(filter.watermarks, Origin::others)) return false;
  for (const Origins::Row& row : shard.origins().rows()) {
    if (!row.overrun.is_zero() && row.overrun > filter.watermark_of(row.origin)) return false;
  }
  return true;
}

/// Skips the events from `event` on that are older than every write which the peer lacks.
std::uint64_t skip_covered(const Shard& shard, const ScanFilter& filter, std::uint64_t event) {
  Hlc covered{~std::uint64_t{0}};
  for (const Origins::Row& row : shard.origins().rows()) {
    const Hlc watermark = filter.watermark_of(row.origin);
    if (row.newest > watermark) covered = std::min(covered, watermark);
  }
  const std::uint64_t head = shard.ring().head();
  while (event < head && shard.ring().at(event).stamped_by() <= covered) ++event;
  return event;
}

/// Returns the record that a scan sends for a slot, if any.
std::optional<Outgoing> scanned(const Shard& shard, const ScanFilter& filter, const Meta& meta,
                                const Block* block, const ScanStep& step, bool was_erased = false) {
  // The filter may omit a whole origin, but the peer needs a record that stands for an erase.
  const bool is_covered = !was_erased && meta.stamp.hlc <= filter.watermark_of(meta.stamp.origin);
  if (is_covered && meta.as_of > filter.resync_up_to) return std::nullopt;
  block = shard.value_to_send(meta, block, step.now);
  const bool is_served = block != nullptr;
  const bool is_unsafe = meta.as_of <= (meta.is_ordinary ? step.unsafe.ordinary : step.unsafe.kept);
  Outgoing record{meta, BlockRef::share(is_served && !is_covered && !is_unsafe ? block : nullptr)};
  record.is_held = is_served && is_covered && !is_unsafe;
  const bool is_others = filter.is_replay() && meta.stamp.origin != filter.writer;
  if (!fit_to_lane(step.lane, step.shard, record, is_others, was_erased)) return std::nullopt;
  return record;
}

/// Returns false if the peer was sent the slot already, or if the slot is not part of a replay.
bool is_selected(const Shard& shard, const ScanFilter& filter, const Slot& slot, std::size_t number) {
  if (slot.cell && shard.log().last_event_of(*slot.block()) < filter.first_unsent(number)) return false;
  return !filter.is_replay() || slot.meta.stamp.origin == filter.writer ||
         shard.log().displaced().may_follow(slot.place, find_stamp(filter.watermarks, filter.writer));
}

bool scan_changes(const Shard& shard, const ScanFilter& filter, Scan::Visit& visit, ScanStep& step) {
  if (shard.ring().overran(
          visit.event)) {  // The scan was too slow for the ring, so it falls back to the slots.
    visit.phase = Scan::Visit::Phase::slots;
    visit.ring_head = shard.ring().head();
    return false;
  }
  const auto counts = [&](const ChangeRing::Event& event) {
    return (!filter.is_replay() || event.who() == Streams::writers) &&
           (event.is_erase || !visit.seeks_erases);
  };
  SentPlaces sent;
  for (; visit.event < visit.ring_head; ++visit.event) {
    if (step.bytes == 0 || step.looks == limits::slots_per_hold_max) return false;
    const ChangeRing::Event& event = shard.ring().at(visit.event);
    const Origin origin = shard.origins()[static_cast<std::uint16_t>(event.origin)].origin;
    if (!counts(event) || event.stamped_by() <= filter.watermark_of(origin)) continue;
    ++step.looks;
    const LookupKey key{shard.options().placement.hash_at(event.where()), event.where(), {}};
    const Known known = shard.find(key);
    const bool is_early_erase = step.lane.is_early && event.is_erase;
    if (!known || (visit.seeks_erases && !known.cell) ||
        (!is_early_erase && !is_last_before(shard, known, visit.event, visit.ring_head, counts)))
      continue;
    auto record = scanned(shard, filter, shard.meta_of(key, known), known.block(), step, is_early_erase);
    if (record && sent.add(event.where())) append(*std::move(record), step.bytes, step.out);
  }
  if (visit.seeks_erases) visit.phase = Scan::Visit::Phase::slots;
  return !visit.seeks_erases;
}

bool scan_slots(const Shard& shard, const ScanFilter& filter, Scan::Visit& visit, ScanStep& step) {
  while (step.looks < limits::slots_per_hold_max) {
    const Place end = shard.list_slots(visit.next, slots_per_step, step.slots);
    step.looks += std::max(slots_per_step, step.slots.size());
    std::ranges::sort(step.slots, {}, &Slot::place);
    for (const Slot& slot : step.slots) {
      visit.next = slot.place;
      if (step.bytes == 0) return false;
      if (!is_selected(shard, filter, slot, step.shard)) continue;
      if (auto record = scanned(shard, filter, slot.meta, slot.block(), step))
        append(*std::move(record), step.bytes, step.out);
    }
    visit.next = end;
    if (end == Place{}) return true;
  }
  return false;
}

}  // namespace

GEOLRU_FLATTEN Drained drain(const Shard& shard, std::size_t number, RingCursor& cursor, Changes which,
                             const Lane& lane, std::size_t& bytes, WallMs now, std::vector<Outgoing>& out) {
  std::uint64_t& next = cursor.next[number];
  const std::uint64_t end = cursor.end[number];
  if (shard.ring().overran(next)) return Drained::lost;
  SentPlaces sent;
  for (; next < end; ++next) {
    const ChangeRing::Event event = shard.ring().at(next);
    if (!is_wanted(event.who(), which)) continue;
    if (next + 2 * events_ahead < end) {
      shard.index().probe_for(shard.ring().at(next + 2 * events_ahead).where()).prefetch_groups();
      const Place soon = shard.ring().at(next + events_ahead).where();
      shard.index().probe_for(soon).prefetch_block(soon, 2 * line_bytes);
    }
    const LookupKey key{shard.options().placement.hash_at(event.where()), event.where(), {}};
    const Known known = shard.find(key);
    if (!known) {
      if (shard.options().is_past_retention(event.stamped_by(), now)) continue;
      // The write was forgotten. The peer catches up, and learns the GC horizon from the digest.
      return Drained::lost;
    }
    const Meta held = shard.meta_of(key, known);
    if (may_have_gone_back(event, shard.origins(), held, known.is_stub())) return Drained::lost;
    const bool is_early_erase = lane.is_early && event.is_erase;
    if (!is_early_erase && !is_last_before(shard, known, next, end,
                                           [&](const auto& last) { return is_wanted(last.who(), which); }))
      continue;
    if (bytes == 0) return Drained::more;
    const auto is = [&](Provenance which) { return known.cell && known.block()->provenance() == which; };
    Outgoing record{held, BlockRef::share(shard.value_to_send(held, known.block(), now)), false,
                    is(Provenance::written), is(Provenance::loaded)};
    const bool is_others =
        held.stamp.origin != shard.origins()[static_cast<std::uint16_t>(event.origin)].origin;
    if (was_sent_early(shard, number, next, known, lane) ||
        !fit_to_lane(lane, number, record, is_others, is_early_erase)) {
      bytes -=
          std::min(bytes, limits::record_overhead_bytes);  // Bounds the work of a call that omits everything.
    } else if (sent.add(event.where())) {
      append(std::move(record), bytes, out);
    }
  }
  return Drained::done;
}

Scan::Visit begin_visit(const Shard& shard, const Visited& visited, std::size_t number) {
  using Phase = Scan::Visit::Phase;
  Scan::Visit visit{.ring_head = shard.ring().head()};
  for (const Origins::Row& row : shard.origins().rows()) visit.gc_horizons.push_back(row.gc_horizon);
  visit.gc_horizons.push_back(shard.stubs().dropped_gc_horizon());
  // A position beyond the ring's head is invalid, so the shard is scanned from the start.
  if (number >= visited.heads.size() || visited.heads[number] > shard.ring().head()) return visit;
  const bool is_last = number + 1 == visited.heads.size();
  if (is_last && visited.last == Visited::Last::changes) {
    visit.phase = Phase::changes;
    visit.event = visited.heads[number];
    return visit;
  }
  // The ring holds the changes since the earlier scan entered the shard. If the ring has overflowed, the
  // stream that starts there reports `lost`. The shard is not scanned again, because a resync's earlier
  // confirmations for it would remain in force.
  visit.ring_head = visited.heads[number];
  visit.phase = Phase::done;
  if (is_last && visited.last == Visited::Last::slots) {
    visit.phase = Phase::slots;
    visit.next = shard.options().placement.place_of(visited.next);
  }
  return visit;
}

void end_visit(const Shard& shard, Scan& scan, Scan::Visit& visit) {
  for (std::size_t i = 0; i < shard.origins().rows().size(); ++i) {
    const Origins::Row& row = shard.origins().rows()[i];
    const Hlc before = i + 1 < visit.gc_horizons.size() ? visit.gc_horizons[i] : Hlc{};
    if (row.gc_horizon > before) raise_stamp(scan.missed, row.origin, row.gc_horizon);
  }
  if (shard.stubs().dropped_gc_horizon() > visit.gc_horizons.back())
    raise_stamp(scan.missed, Origin::others, shard.stubs().dropped_gc_horizon());
  visit.gc_horizons = {};
  visit.phase = Scan::Visit::Phase::done;
}

bool continue_visit(Shard& shard, Scan& scan, Scan::Visit& visit, ScanStep& step) {
  using Phase = Scan::Visit::Phase;
  if (visit.phase == Phase::done) return true;
  if (visit.phase == Phase::waiting) {
    visit.ring_head =
        shard.ring().head();  // Later changes to slots already scanned are streamed from the ring.
    const std::uint64_t first = scan.filter.first_unsent(step.shard);
    const bool is_in_ring = !shard.ring().overran(first) || can_answer_from_ring(shard, scan.filter);
    visit.seeks_erases = !is_in_ring && step.lane.is_early;
    visit.phase = is_in_ring || visit.seeks_erases ? Phase::changes : Phase::slots;
    if (visit.phase == Phase::changes)
      visit.event = skip_covered(shard, scan.filter, std::max(first, shard.ring().tail()));
  }
  if (visit.phase == Phase::slots && visit.next == Place{}) ++shard.scanned;
  const bool is_finished = visit.phase == Phase::changes ? scan_changes(shard, scan.filter, visit, step)
                                                         : scan_slots(shard, scan.filter, visit, step);
  scan.looks += std::exchange(step.looks, 0);
  if (!is_finished) return false;
  end_visit(shard, scan, visit);
  return true;
}

}  // namespace geolru::crdt
