// crdt/store/engine_passes.cpp – passes over the store for the engine: scans, drains, audits and snapshots.
#include <algorithm>
#include <limits>

#include "crdt/shard/shard_reader.hpp"
#include "crdt/store/engine_store.hpp"
#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {
namespace {

/// When withheld values are released, a store of up to this many entries reports each.
constexpr std::size_t released_reported_max = 16'384;

/// Notifies the listener of each entry that has become readable. `was_missed(block)` returns whether reads of
/// the entry used to miss because of `hide_replicas` or `withhold_up_to`.
void report_released(const Shard& shard, WallMs now, auto was_missed) {
  shard.index().visit_all([&](const Index::Cell& cell) {
    const Block& block = *cell.block();
    if (was_missed(block) && shard.is_hit(block, now) && !shard.hides(block))
      shard.listener->on_change(
          {.hash = shard.options().hash_of(block), .key = block.key(), .value = &block});
  });
}

}  // namespace

Scan EngineStore::begin_scan(ScanFilter filter, const Visited& visited) {
  Scan scan{.filter = std::move(filter)};
  each_shard([&](Shard& shard) { scan.visits.push_back(begin_visit(shard, visited, scan.visits.size())); });
  return scan;
}

Visited EngineStore::visited(const Scan& scan) const {
  using Phase = Scan::Visit::Phase;
  Visited visited;
  for (const Scan::Visit& visit : scan.visits) {
    if (visit.phase == Phase::waiting) break;
    visited.heads.push_back(visit.phase == Phase::changes ? visit.event : visit.ring_head);
    if (visit.phase == Phase::done) continue;
    visited.last = visit.phase == Phase::slots ? Visited::Last::slots : Visited::Last::changes;
    if (visit.phase == Phase::slots) visited.next = placement_.hash_at(visit.next);
    break;
  }
  return visited;
}

bool EngineStore::scan(Scan& scan, std::size_t bytes, WallMs wall, std::vector<Outgoing>& out,
                       UnsafeVersions unsafe, const Lane& lane) {
  scan.looks = 0;
  ScanStep step{.now = clock_.now(wall), .unsafe = unsafe, .bytes = bytes, .out = out, .lane = lane};
  for (std::size_t i = 0; i < shards_.size(); ++i) {
    step.shard = i;
    for (bool done = false; !done;) {
      if (step.bytes == 0 || scan.looks >= limits::slots_per_turn_max) return false;
      const std::lock_guard lock{shards_[i]->mutex};
      done = continue_visit(*shards_[i], scan, scan.visits[i], step);
    }
  }
  return true;
}

Stamps EngineStore::end_scan(Scan scan, RingCursor& cursor) {
  cursor.next.clear();
  for (std::size_t i = 0; i < shards_.size(); ++i) {
    Scan::Visit& visit = scan.visits[i];
    const std::lock_guard lock{shards_[i]->mutex};
    if (visit.phase != Scan::Visit::Phase::done) end_visit(*shards_[i], scan, visit);
    cursor.next.push_back(visit.ring_head);
  }
  cursor.end = cursor.next;
  return std::move(scan.missed);
}

void EngineStore::read_heads(std::vector<std::uint64_t>& heads) {
  heads.clear();
  each_shard([&](const Shard& shard) { heads.push_back(shard.ring().head()); });
}

std::uint64_t EngineStore::head(std::size_t shard, bool is_dirty) const {
  Shard& each = *shards_[shard];
  if (!is_dirty) return each.ring().head();
  const std::lock_guard lock{each.mutex};
  return each.ring().head();
}

Drained EngineStore::drain(std::size_t shard, RingCursor& cursor, Changes which, std::size_t& bytes,
                           std::vector<Outgoing>& out, const Lane& lane) {
  const std::lock_guard lock{shards_[shard]->mutex};
  return crdt::drain(*shards_[shard], shard, cursor, which, lane, bytes, clock_.last().ms(), out);
}

void EngineStore::keep_unsent(std::span<const Streamed> streamed) {
  each_shard([next = streamed.begin()](Shard& shard) mutable { shard.unsent().set_streamed(*next++); });
}

bool EngineStore::has_unsent_values() const {
  return reserve_->taken() != 0 &&
         std::ranges::any_of(shards_, [](const auto& shard) { return shard->unsent().awaits_links(); });
}

bool EngineStore::has_had_unmerged() const {
  return std::ranges::any_of(shards_, [](const auto& shard) { return shard->unsent().has_had_unmerged(); });
}

bool EngineStore::resume(AuditSums& sums, std::size_t slots) {
  return scan_some(sums.at, slots, [&](const Shard&, const std::vector<Slot>& some) {
    for (const Slot& slot : some) {
      if (!sums.range.holds(slot.meta)) continue;
      sums.of_parts[sums.range.part_of(slot.meta.hash)].add(slot.meta, sums.key);
    }
  });
}

bool EngineStore::resume(AuditList& list, std::size_t slots) {
  return scan_some(list.at, slots, [&](const Shard&, const std::vector<Slot>& some) {
    for (const Slot& slot : some) {
      if (!list.range.holds(slot.meta) || list.records.size() == list.most) continue;
      if (std::ranges::binary_search(list.parts, list.range.part_of(slot.meta.hash)))
        list.records.push_back({slot.meta, {}});
    }
  });
}

bool EngineStore::list_to_save(ScanPoint& at, WallMs wall, std::vector<SavedSlot>& out) {
  const WallMs now = clock_.now(wall);
  out.clear();
  return scan_some(at, limits::slots_per_hold_max, [&](Shard& shard, const std::vector<Slot>& some) {
    for (const Slot& slot : some) {
      SavedSlot& saved = out.emplace_back(SavedSlot{.meta = slot.meta});
      if (slot.meta.deleted) saved.block = BlockRef::share(shard.unsent().find(slot.place));
      if (!slot.cell || !shard.is_valid(*slot.cell.block(), now)) continue;
      saved.block = BlockRef::share(slot.cell.block());
      const Use use = saved.block->use();
      const std::uint64_t age =
          std::uint64_t{ticks::age_of(use.tick, shard.evictor().tick())} * shards_.size();
      saved.use.age =
          static_cast<std::uint32_t>(std::min<std::uint64_t>(age, std::numeric_limits<std::uint32_t>::max()));
      saved.use.was_read = use.read;
    }
  });
}

void EngineStore::allow_restored_excess() { defer_evictions(options_.capacity_bytes, WallMs{}); }

Applied EngineStore::restore(const Incoming& record, AdmittedHlc admitted, SavedUse use, WallMs wall) {
  const Applied applied =
      apply(record, admitted, {.provenance = Provenance::restored, .is_missed = true}, wall);
  if (applied != Applied::stored) return applied;
  const LockedKey locked{*this, lookup_key(record.meta.hash, record.key)};
  if (Block* const block = locked.known.block()) {
    // The owners are not known yet. An unowned entry is checked before it is evicted, so that mark is the safe one.
    locked.shard.evictor().unowned().mark(*block, true);
    // Ages count back from the first tick of a shard, so all later uses are more recent.
    const auto age = std::min(static_cast<std::uint32_t>(use.age / shards_.size()), ticks::age_max);
    Evictor::set_use(locked.known.cell, {.tick = Evictor::first_tick - age, .read = use.was_read});
  }
  return applied;
}

void EngineStore::end_restore(std::uint32_t recent_age, WallMs excess_due_at) {
  defer_evictions(0, WallMs{});  // So that `excess_bytes` shows how much of the allowance was used.
  defer_evictions(excess_bytes(), excess_due_at);
  const auto span = std::min(static_cast<std::uint32_t>(recent_age / shards_.size()), ticks::age_max);
  each_shard([&](Shard& shard) { shard.evictor().cold().backdate(Evictor::first_tick, span); });
}

void EngineStore::withhold_up_to(Hlc as_of) {
  const bool is_small = live_.load(std::memory_order_relaxed) <= released_reported_max;
  bool is_unreported = false;
  each_shard([&](Shard& shard) {
    const Hlc before = shard.withheld_up_to();
    shard.withhold_up_to(as_of);
    if (shard.listener == nullptr || as_of == before) return;
    const auto was_withheld = [&](const Block& block) { return block.as_of() <= before; };
    if (as_of < before && is_small) return report_released(shard, clock_.last().ms(), was_withheld);
    is_unreported = true;
  });
  if (is_unreported) report({.kind = Change::Kind::many});
}

void EngineStore::hide_replicas(bool hides) {
  if (hides_replicas_ == hides) return;
  const bool is_small = live_.load(std::memory_order_relaxed) <= released_reported_max;
  const auto is_replica = [](const Block& block) { return !is_own_write(block.provenance()); };
  bool is_unreported = false;
  each_shard([&](Shard& shard) {
    shard.hide_replicas(hides);
    if (shard.listener == nullptr) return;
    if (!hides && is_small) return report_released(shard, clock_.last().ms(), is_replica);
    for (std::size_t group = 0; group < shard.index().groups() && !is_unreported; ++group)
      shard.index().visit_group(group,
                                [&](const Index::Cell& cell) { is_unreported |= is_replica(*cell.block()); });
  });
  hides_replicas_ = hides;
  if (is_unreported) report({.kind = Change::Kind::many});
}

bool EngineStore::drop_withheld(ScanPoint& at, std::size_t slots) {
  return scan_some(at, slots, [&](Shard& shard, const std::vector<Slot>& some) {
    for (const Slot& slot : some) {
      if (!shard.withholds(slot.meta.as_of)) continue;
      shard.unsent().discard(slot.place);
      if (slot.cell) shard.make_stub(slot.cell, Absence::doubtful);
    }
    trim_stubs(shard, limits::slots_per_hold_max);
  });
}

}  // namespace geolru::crdt
