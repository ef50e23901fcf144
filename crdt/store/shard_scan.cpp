// crdt/store/shard_scan.cpp – how links read a shard: by its change ring when live, by a walk when catching up.
#include <algorithm>
#include <array>
#include <utility>

#include "crdt/store/shard.hpp"

namespace geolru::crdt {
namespace {

/// Bytes of a register on the wire besides its key and value, roughly; keeps frames near their target.
constexpr std::size_t record_overhead_bytes = 32;
/// Slots that a walk looks at together. Where its room ends among them, it looks at the others again.
constexpr std::size_t slots_per_step = 64;
/// Distance ahead of a drain, in events, at which blocks are prefetched. Groups are at twice that.
constexpr std::size_t events_ahead = 4;

void append(Outgoing&& record, std::size_t& bytes, std::vector<Outgoing>& out) {
  const BlockRef& block = record.block;
  const std::size_t size = record_overhead_bytes + (block && !is_large(*block) ? block->content().size() : 0);
  bytes -= std::min(bytes, size);
  out.push_back(std::move(record));
}

/// The places that one call sent last: a key that changes all the time is sent once by each.
class SentPlaces {
 public:
  /// False if it is among them.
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

/// Whether the write of an event may have been forgotten, and `held` be an older version of its key that came afterwards.
/// An older write of the same origin comes back as a stub below the floor, by the receiver rule.
bool may_have_gone_back(const ChangeRing::Event& event, const Origins& origins, const Meta& held,
                        bool is_stub) {
  const Origins::Row& row = origins[static_cast<std::uint16_t>(event.origin)];
  const WallMs stamped = event.stamped_by().ms();
  if (row.gc_horizon.ms() < stamped || held.as_of > std::min(event.stamped_by(), row.gc_horizon))
    return false;
  return held.stamp.origin != row.origin || held.stamp.hlc.ms() < stamped ||
         (is_stub && held.stamp.hlc < row.gc_horizon);
}

}  // namespace

/// Whether no later event before `end` is of the same entry and one for which `streams(event)` holds.
template <typename Filter>
bool Shard::is_last_before(const Known& known, std::uint64_t event, std::uint64_t end, Filter streams) const {
  if (!known.cell) return true;
  const std::uint32_t back = static_cast<std::uint32_t>(ring_.head()) - known.block()->last_event();
  const std::uint64_t last = ring_.head() - back;
  if (back == 0 || back > ring_.head() || last <= event || last >= end) return true;
  return ring_.at(last).where() != ring_.at(event).where() || !streams(ring_.at(last));
}

Drained Shard::drain(std::uint64_t& next, std::uint64_t end, Changes which, std::size_t& bytes, WallMs now,
                     std::vector<Outgoing>& out) {
  if (ring_.overran(next)) return Drained::lost;
  SentPlaces sent;
  for (; next < end; ++next) {
    const ChangeRing::Event event = ring_.at(next);
    if (!is_wanted(event.who(), which)) continue;
    if (next + 2 * events_ahead < end) {
      index_.probe_for(ring_.at(next + 2 * events_ahead).where()).prefetch_groups();
      const Place soon = ring_.at(next + events_ahead).where();
      index_.probe_for(soon).prefetch_block(soon, 2 * line_bytes);
    }
    const LookupKey key{options_.placement.hash_at(event.where()), event.where(), {}};
    const Known known = find(key);
    if (!known) {
      if (is_past_retention(event.stamped_by(), now)) continue;
      return Drained::lost;  // the peer catches up by its digest, which the floor is told with
    }
    const Meta held = meta_of(key, known);
    if (may_have_gone_back(event, origins_, held, known.is_stub())) return Drained::lost;
    if (!is_last_before(known, next, end, [&](const auto& last) { return is_wanted(last.who(), which); }))
      continue;
    if (bytes == 0) return Drained::more;
    if (!sent.add(event.where())) continue;
    append({held, BlockRef::share(value_to_send(held, known.block(), now))}, bytes, out);
  }
  return Drained::done;
}

const Block* Shard::value_to_send(const Meta& meta, const Block* block, WallMs now) const {
  if (meta.expires() <= now || meta.version() <= cleared_) return nullptr;
  return block != nullptr || unsent_.empty() ? block : unsent_.find(options_.placement.place_of(meta.hash));
}

Scan::Visit Shard::begin_visit(const Visited& visited, std::size_t number) const {
  using Phase = Scan::Visit::Phase;
  Scan::Visit visit{.ring_head = ring_.head()};
  for (const Origins::Row& row : origins_.rows()) visit.gc_horizons.push_back(row.gc_horizon);
  visit.gc_horizons.push_back(dropped_gc_horizon_);
  // No ring was ever beyond its head.
  if (number >= visited.heads.size() || visited.heads[number] > ring_.head()) return visit;
  const bool is_last = number + 1 == visited.heads.size();
  if (is_last && visited.last == Visited::Last::changes) {
    visit.phase = Phase::changes;
    visit.event = visited.heads[number];
    return visit;
  }
  // The ring tells the changes since the shard was entered. If it has lost some, the stream that begins there is lost, too.
  // The shard is not visited again: that would leave standing what a resync has confirmed of it.
  visit.ring_head = visited.heads[number];
  visit.phase = Phase::done;
  if (is_last && visited.last == Visited::Last::slots) {
    visit.phase = Phase::slots;
    visit.next = options_.placement.place_of(visited.next);
  }
  return visit;
}

void Shard::end_visit(Scan& scan, Scan::Visit& visit) const {
  for (std::size_t i = 0; i < origins_.rows().size(); ++i) {
    const Origins::Row& row = origins_.rows()[i];
    const Hlc before = i + 1 < visit.gc_horizons.size() ? visit.gc_horizons[i] : Hlc{};
    if (row.gc_horizon > before) raise_stamp(scan.missed, row.origin, row.gc_horizon);
  }
  if (dropped_gc_horizon_ > visit.gc_horizons.back())
    raise_stamp(scan.missed, Origin::others, dropped_gc_horizon_);
  visit.gc_horizons = {};
  visit.phase = Scan::Visit::Phase::done;
}

/// Whether everything that the peer lacks is among the changes that are still in the ring.
bool Shard::can_answer_from_ring(const ScanFilter& filter) const {
  if (filter.is_resync() || options_.ring_events == 0) return false;
  if (origins_.dropped_overrun() > find_stamp(filter.watermarks, Origin::others)) return false;
  for (const Origins::Row& row : origins_.rows()) {
    if (!row.overrun.is_zero() && row.overrun > find_stamp(filter.watermarks, row.origin)) return false;
  }
  return true;
}

bool Shard::scan(Scan& scan, Scan::Visit& visit, ScanStep& step) {
  using Phase = Scan::Visit::Phase;
  if (visit.phase == Phase::done) return true;
  if (visit.phase == Phase::waiting) {
    visit.ring_head = ring_.head();  // Later changes behind the walk are streamed from the ring.
    visit.event = ring_.tail();
    visit.phase = can_answer_from_ring(scan.filter) ? Phase::changes : Phase::slots;
  }
  if (visit.phase == Phase::slots && visit.next == Place{}) ++scanned;
  const bool is_through = visit.phase == Phase::changes ? scan_changes(scan.filter, visit, step)
                                                        : scan_slots(scan.filter, visit, step);
  scan.looks += std::exchange(step.looks, 0);
  if (!is_through) return false;
  end_visit(scan, visit);
  return true;
}

bool Shard::scan_changes(const ScanFilter& filter, Scan::Visit& visit, ScanStep& step) const {
  if (ring_.overran(visit.event)) {  // it was too slow
    visit.phase = Scan::Visit::Phase::slots;
    visit.ring_head = ring_.head();
    return false;
  }
  SentPlaces sent;
  for (; visit.event < visit.ring_head; ++visit.event) {
    if (step.bytes == 0 || step.looks == limits::slots_per_hold_max) return false;
    const ChangeRing::Event& event = ring_.at(visit.event);
    const Origin origin = origins_[static_cast<std::uint16_t>(event.origin)].origin;
    if (event.stamped_by() <= find_stamp(filter.watermarks, origin)) continue;
    ++step.looks;
    const LookupKey key{options_.placement.hash_at(event.where()), event.where(), {}};
    const Known known = find(key);
    if (!known || !is_last_before(known, visit.event, visit.ring_head, [](const auto&) { return true; }))
      continue;
    if (sent.add(event.where())) emit_scanned(filter, meta_of(key, known), known.block(), step);
  }
  return true;
}

bool Shard::scan_slots(const ScanFilter& filter, Scan::Visit& visit, ScanStep& step) const {
  while (step.looks < limits::slots_per_hold_max) {
    const Place end = list_slots(visit.next, slots_per_step, step.slots);
    step.looks += std::max(slots_per_step, step.slots.size());
    std::ranges::sort(step.slots, {}, &Slot::place);
    for (const Slot& slot : step.slots) {
      visit.next = slot.place;
      if (step.bytes == 0) return false;
      emit_scanned(filter, slot.meta, slot.cell ? slot.cell.block() : nullptr, step);
    }
    visit.next = end;
    if (end == Place{}) return true;
  }
  return false;
}

void Shard::emit_scanned(const ScanFilter& filter, const Meta& meta, const Block* block,
                         ScanStep& step) const {
  const bool is_covered = meta.stamp.hlc <= find_stamp(filter.watermarks, meta.stamp.origin);
  if (is_covered && meta.as_of > filter.resync_up_to) return;
  block = value_to_send(meta, block, step.now);
  const bool is_served = block != nullptr;
  const bool is_doubtful = meta.as_of <= step.doubtful;
  Outgoing record{meta, BlockRef::share(is_served && !is_covered && !is_doubtful ? block : nullptr)};
  record.is_held = is_served && is_covered && !is_doubtful;
  append(std::move(record), step.bytes, step.out);
}

Place Shard::list_slots(Place from, std::size_t count, std::vector<Slot>& slots) const {
  slots.clear();
  if (from == Place{} && clear_) slots.push_back({from, meta_of(*clear_)});
  PlaceRange range{from, stubs_.end_of_bucket(from)};
  const std::size_t first = index_.home_of(from);
  const Place enough = index_.begin_of(first + count / Index::cells_of(1) + 1);
  if (enough != Place{} && range.holds(enough)) range.end = enough;
  index_.visit_range(range, [&](const Index::Cell& cell) {
    const KeyHash hash = hash_of(*cell.block());
    const Place place = options_.placement.place_of(hash);
    if (range.holds(place)) slots.push_back({place, meta_of(*cell.block(), hash), cell});
  });
  stubs_.visit(range, [&](const Stub& stub) {
    if (!is_forgotten(stub)) slots.push_back({stub.place, meta_of(stub)});
  });
  return range.end;
}

}  // namespace geolru::crdt
