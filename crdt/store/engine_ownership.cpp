// crdt/store/engine_ownership.cpp – which entries this node owns for its region, and handing them over.
#include "crdt/shard/shard_reader.hpp"
#include "crdt/store/engine_store.hpp"
#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {

void EngineStore::share_keys(const std::shared_ptr<const Owners>& owners) {
  divides_keys_.store(owners != nullptr && owners->divides_keys(), std::memory_order_relaxed);
  has_other_owners_.store(owners != nullptr && owners->has_others(), std::memory_order_relaxed);
  each_shard([&](Shard& shard) { shard.evictor().set_owners(owners); });
}

bool EngineStore::walk_by_use(UseOrder& order, std::size_t slots, WallMs wall, std::vector<Walked>& out) {
  const WallMs now = clock_.now(wall);
  order.visits.resize(shards_.size(), {.has_generations = has_generations()});
  if (order.shards_done == shards_.size()) {
    if (order.band + 1 == UseOrder::bands) return true;
    ++order.band;
    order.shards_done = 0;
  }
  for (std::size_t looks = 0; looks < slots && order.shards_done < shards_.size();) {
    UseOrder::Visit& visit = order.visits[order.turn];
    if (visit.passes_ended == order.band) {
      const std::lock_guard lock{shards_[order.turn]->mutex};
      looks += crdt::walk_by_use(*shards_[order.turn], visit, now, out);
      if (visit.passes_ended != order.band) ++order.shards_done;
    }
    order.turn = (order.turn + 1) % shards_.size();
  }
  return order.shards_done == shards_.size() && order.band + 1 == UseOrder::bands;
}

bool EngineStore::has_spare_room(KeyHash hash) {
  // A store has free space if more than 1/64 of its capacity is unused.
  constexpr std::size_t free_share = 64;
  const Slack free{.bytes = options_.capacity_bytes / free_share,
                   .entries = options_.capacity_entries / free_share + 1};
  if (!exceeds_capacity(live_.load(std::memory_order_relaxed), bytes_.load(std::memory_order_relaxed), free))
    return true;
  const Place place = placement_.place_of(hash);
  const std::lock_guard lock{shards_[shard_of(place)]->mutex};
  return shards_[shard_of(place)]->evictor().has_entries_to_spare(place);
}

void EngineStore::own(KeyHash hash, std::optional<unsigned> band, bool is_handed) {
  const LockedKey locked{*this, lookup_key(hash)};
  if (!locked.known.cell) return;
  Evictor& evictor = locked.shard.evictor();
  Block& block = *locked.known.block();
  if (is_handed) {
    evictor.uncount_tick();
    intake_ -= static_cast<std::ptrdiff_t>(block.footprint());
  }
  // Bands count entries. Small keys in use may fill even the oldest band, if larger values take most of the room.
  const std::size_t entries = evictor.kept().unprotected() * shards_.size();
  const bool is_small = has_evicted() && block.footprint() * entries <
                                             std::min<std::size_t>(room_, arena_->allocated_bytes()) / 3 * 2;
  using enum Evictor::Dating;
  const Evictor::Dating dating = is_small ? as_recent : has_generations() ? by_generation : by_rank;
  band ? evictor.place(locked.known.cell, *band, dating, is_handed) : Evictor::protect(block);
  if (unowned_budget_->is_bulky(block) && evictor.is_cold(block)) {
    evictor.cold().restart();
    resume_cold_search();
  }
  // The neighbour may have released its own copy, so its choice of the owner counts until the next review.
  evictor.unowned().mark(block, false);
  if (!evictor.owns(hash)) evictor.unowned().postpone_review();
}

void EngineStore::keep_spare(KeyHash hash) {
  const LockedKey locked{*this, lookup_key(hash)};
  if (locked.known.cell) Evictor::protect(*locked.known.block());
}

bool EngineStore::protect_owned(ScanPoint& at, std::size_t slots, Reassignment how) {
  return scan_some(at, slots, [&](Shard& shard, const std::vector<Slot>& some) {
    Evictor& evictor = shard.evictor();
    for (const Slot& slot : some) {
      if (!slot.cell || (!evictor.shares_keys() && !how.will_be_offered)) continue;
      Block& block = *slot.cell.block();
      if (!evictor.shares_keys() || evictor.owns(slot.meta.hash)) {
        if (!block.use().read)
          how.will_be_offered&& block.is_unowned() ? evictor.demote(slot.cell) : Evictor::protect(block);
        evictor.unowned().mark(block, false);
      } else if (how.is_newcomer && evictor.is_only_transferred(block)) {
        Evictor::set_use(slot.cell, {.tick = block.use().tick, .read = false});
        evictor.unowned().mark(block, true);
      } else if (how.has_just_restored && block.provenance() == Provenance::restored && !block.is_dated()) {
        evictor.unowned().mark(block, true);
      }
    }
  });
}

void EngineStore::disown(KeyHash hash, bool is_in_use) {
  const LockedKey locked{*this, lookup_key(hash)};
  Block* const block = locked.known.block();
  if (block == nullptr) return;
  if (!is_in_use) Evictor::set_use(locked.known.cell, {.tick = block->use().tick, .read = false});
  locked.shard.evictor().unowned().correct(*block);
  locked.shard.evictor().unowned().postpone_review();
}

bool EngineStore::collect_unowned_reads(std::size_t slots, std::vector<KeyHash>& out) {
  if (!unowned_budget_->take_reads_due()) return false;
  std::size_t looks = 0;
  for (std::size_t turn = 0; turn < shards_.size() && looks < slots;) {
    Shard& shard = *shards_[reading_shard_ % shards_.size()];
    const std::lock_guard lock{shard.mutex};
    const std::size_t some = shard.evictor().collect_reads(limits::slots_per_hold_max, out);
    looks += some;
    if (some != 0) continue;
    ++turn;
    ++reading_shard_;
  }
  if (looks >= slots) unowned_budget_->set_reads_due();
  return looks >= slots;
}

std::vector<KeyHash> EngineStore::collect_hits() {
  std::vector<KeyHash> hits;
  each_shard([&](Shard& shard) { shard.evictor().collect_reads(std::nullopt, hits); });
  return hits;
}

void EngineStore::drop_copies(KeyHash key_hash) {
  if (key_hash == clear_hash) {
    void_loads({.hash = clear_hash});
    for (ScanPoint at;
         live_ != 0 && !drop_unconfirmed(Hlc{~std::uint64_t{0}}, {}, at, limits::slots_per_turn_max);) {
    }
    return end_confirming();
  }
  supersede_loads(key_hash);
  const LookupKey key = lookup_key(key_hash);
  commit(key, [&](Shard& shard) -> std::optional<Stored> {
    const Known known = shard.find(key);
    if (known.cell) shard.make_stub(known.cell, Absence::doubtful);
    return Stored{};
  });
}

std::vector<Meta> EngineStore::erased_namespaces() {
  // Waits for running erases by taking each shard's lock once. A newly added follower gets no invalidation
  // for an erase that was already running, so it can learn of that erase only from this result.
  each_shard([](const Shard&) {});
  std::vector<Meta> erases;
  for (const auto& [tag, at] : erased_tags_.namespaces())
    erases.push_back({tag_hash(tag), {at, self()}, at, encode_ttl(standard_ttl_), true});
  return erases;
}

bool EngineStore::note_read_elsewhere(KeyHash hash) {
  const LockedKey locked{*this, lookup_key(hash)};
  if (locked.known.cell) locked.shard.evictor().note_reported(*locked.known.block(), hash);
  return static_cast<bool>(locked.known.cell);
}

void EngineStore::note_miss(KeyHash hash) {
  const Place place = placement_.place_of(hash);
  Shard& shard = *shards_[shard_of(place)];
  const std::lock_guard lock{shard.mutex};
  shard.evictor().aging().note_miss(place);
}

}  // namespace geolru::crdt
