// crdt/store/store_snapshot.cpp – the store's side of a warm restart: listing slots, restoring them, and
// withholding restored values.
#include <algorithm>
#include <limits>

#include "crdt/eviction/ticks.hpp"
#include "crdt/shard/shard.hpp"
#include "crdt/store/store.hpp"
#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {

bool Store::list_to_save(ScanPoint& at, WallMs wall, std::vector<SavedSlot>& out) {
  const WallMs now = clock_.now(wall);
  out.clear();
  return scan_some(at, limits::slots_per_hold_max, [&](Shard& shard, const std::vector<Slot>& some) {
    for (const Slot& slot : some) {
      SavedSlot& saved = out.emplace_back(SavedSlot{.meta = slot.meta});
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

Applied Store::restore(const Incoming& record, AdmittedHlc admitted, SavedUse use, WallMs wall) {
  const Applied applied =
      apply(record, admitted, {.provenance = Provenance::restored, .is_missed = true}, wall);
  if (applied != Applied::stored) return applied;
  const LockedKey locked{*this, lookup_key(record.meta.hash, record.key)};
  if (const Block* block = locked.known.block()) {
    // Ages count back from the first tick of a shard, so all later uses are more recent.
    const auto age = std::min(static_cast<std::uint32_t>(use.age / shards_.size()), ticks::age_max);
    block->note_use({.tick = (Evictor::first_tick - age) & ticks::mask, .read = use.was_read});
  }
  return applied;
}

void Store::withhold_up_to(Hlc as_of) {
  each_shard([&](Shard& shard) { shard.withhold_up_to(as_of); });
}

bool Store::drop_withheld(ScanPoint& at, std::size_t slots) {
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
