// crdt/store/engine_restamp.cpp – gives far entries new stamps before their old ones pass the retention.
//
// A restamp is the smallest possible touch: it keeps the value, the expiry and the millisecond of the version. So it
// loses to every erase and change, and to every touch that a caller makes.
#include <vector>

#include "crdt/base/mix.hpp"
#include "crdt/store/engine_store.hpp"
#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {
namespace {

/// The ages of a stamp, in 49ths of the span, at which an entry is restamped. Each holder draws an age of its own
/// between the first two, so usually only one of them writes.
constexpr int first_day = 25, last_day = 37, overdue_day = 45, days = 49;
/// One call ends when it has written this many bytes.
constexpr std::size_t restamped_bytes_max = std::size_t{1} << 20;

Ms age_to_restamp(Place place, Ms span, bool only_overdue) {
  if (only_overdue) return span * overdue_day / days;
  const auto range = static_cast<std::uint64_t>((span * (last_day - first_day) / days).count());
  return span * first_day / days + Ms{mix(static_cast<std::uint64_t>(place)) % (range + 1)};
}

}  // namespace

bool EngineStore::restamp_far_entries(ScanPoint& at, bool only_overdue, WallMs wall) {
  const WallMs now = clock_.now(wall);
  const Ms span = options_.cap().span();
  std::vector<BlockRef> due;
  const auto collect = [&](Shard&, const std::vector<Slot>& some) {
    for (const Slot& slot : some) {
      const WallMs stamped = slot.meta.stamp.hlc.ms();
      if (slot.cell && slot.meta.expires() > stamped + span &&
          stamped + age_to_restamp(slot.place, span, only_overdue) <= now)
        due.push_back(BlockRef::share(slot.cell.block()));
    }
  };
  std::size_t bytes = 0;
  for (std::size_t slots = 0; slots < limits::slots_per_turn_max && bytes < restamped_bytes_max;
       slots += limits::slots_per_hold_max) {
    const bool is_done = scan_some(at, limits::slots_per_hold_max, collect);
    for (const BlockRef& entry : std::exchange(due, {})) {
      restamp(*entry, wall);
      bytes += entry->footprint();
    }
    if (is_done) return true;
  }
  return false;
}

void EngineStore::restamp(const Block& entry, WallMs wall) {
  const LookupKey key = lookup_key(hash(entry.key()), entry.key());
  BlockRef block{
      Block::make(*arena_, entry.key(), entry.value(), true, entry.attributes().bytes(), entry.lineage())};
  commit(key, [&](Shard& shard) -> std::optional<Stored> {
    const Known known = shard.find(key);
    // A resync drops an old value unless the peer confirms exactly its version.
    if (shard.served(known, key, clock_.now(wall)) != &entry || gc_floor_.is_pending_for(entry.as_of()))
      return std::nullopt;
    const Hlc as_of = time_of_touch(shard.meta_of(key, known), self());
    const Meta meta{key.hash, {clock_.tick_backdated(wall, as_of, false), self()}, as_of, entry.ttl_ms()};
    const Use use = entry.use();
    Written written;
    const Stored stored = put_own(shard, meta, key, std::move(block), Provenance::written, written);
    stored.block->note_use(use);
    return stored;
  });
}

}  // namespace geolru::crdt
