// crdt/store/store_inspect.cpp – calls that look at a store: single records, statistics and invariants.
#include <algorithm>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "crdt/store/store_hold.hpp"

namespace geolru::crdt {

void Fingerprint::add(const Meta& meta, std::uint64_t key) {
  const std::uint64_t words[3] = {static_cast<std::uint64_t>(meta.hash), meta.as_of.raw,
                                  static_cast<std::uint64_t>(meta.stamp.origin)};
  const XXH128_hash_t hash = XXH3_128bits_withSeed(words, sizeof words, key);
  low += hash.low64;
  high += hash.high64 + (low < hash.low64 ? 1 : 0);
  ++slots;
}

std::optional<Outgoing> StoreCore::peek(KeyHash key_hash) {
  const LockedKey locked{*this, lookup_key(key_hash)};
  if (!locked.known) return std::nullopt;
  return Outgoing{locked.meta(), BlockRef::share(locked.known.block())};
}

bool StoreCore::serves(const Outgoing& held, WallMs wall) {
  if (!held.block || held.meta.deleted) return false;
  const Attributes attributes = held.block->attributes();
  const TagErases erases = tag_erases_of(attributes, held.meta.as_of);
  Shard& shard = shard_for(held.meta.hash);
  const std::lock_guard lock{shard.mutex};
  return shard.serves(held.meta, held.block.get(), clock_.now(wall)) &&
         !is_tag_erased(attributes, held.meta.as_of, erases);
}

std::optional<Version> StoreCore::wanted(KeyHash key_hash, WallMs wall) {
  const WallMs now = clock_.now(wall);
  const LockedKey locked{*this, lookup_key(key_hash)};
  if (!locked.known && may_lack_keys()) return Version{};
  if (!locked.shard.may_revive(locked.known, now)) return std::nullopt;
  return locked.meta().version();
}

bool StoreCore::is_unavailable(KeyHash key_hash, WallMs wall) {
  if (!expects_withheld_.load(std::memory_order_relaxed)) return false;
  const WallMs now = clock_.now(wall);
  const LockedKey locked{*this, lookup_key(key_hash)};
  const Known& known = locked.known;
  if (!known || !locked.shard.withholds(locked.meta().as_of)) return false;
  if (!known.cell) return locked.shard.may_revive(known, now);
  return locked.shard.is_valid(*known.block(), now) && !known.block()->is_absent() &&
         known.block()->fresh_until() > now;
}

bool StoreCore::has_fingerprint(KeyHash key_hash) {
  const LockedKey locked{*this, lookup_key(key_hash)};
  return !locked.known && locked.shard.stubs().fingerprints().contains(locked.key.place);
}

bool StoreCore::lose(KeyHash hash) {
  const LookupKey key = lookup_key(hash);
  const Hold shard{*this, shard_of(key.place)};
  return shard->lose(key);
}

Fingerprint StoreCore::fingerprint(const Stamps& above, const Stamps& up_to, std::uint64_t key) {
  Fingerprint sum;
  for_each([&](const Outgoing& held) {
    const Stamp& stamp = held.meta.stamp;
    if (stamp.hlc > find_stamp(above, stamp.origin) && stamp.hlc <= find_stamp(up_to, stamp.origin))
      sum.add(held.meta, key);
  });
  return sum;
}

void StoreCore::for_each(const std::function<void(const Outgoing&)>& visit) {
  each_shard([&](const Shard& shard) {
    std::vector<Slot> some;
    Place from{};
    do {
      from = shard.list_slots(from, limits::slots_per_hold_max, some);
      for (const Slot& slot : some) visit({slot.meta, BlockRef::share(slot.block())});
    } while (from != Place{});
  });
}

StoreStats StoreCore::stats() {
  StoreStats sum;
  sum.capacity_bytes = options_.capacity_bytes;
  sum.turned_away = turned_away_.load(std::memory_order_relaxed);
  sum.tag_erases_folded = erased_tags_.folds();
  sum.session_sets_dropped = session_sets_dropped_.load(std::memory_order_relaxed);
  sum.too_large = too_large_.load(std::memory_order_relaxed);
  const std::size_t settled = settles_ended_;
  std::size_t overdrawn = 0;
  {
    const Lock upkeep{upkeep_mutex_};  // A sweep lowers the overdraft before it evicts for it.
    sum.bytes = bytes_.load(std::memory_order_relaxed);
    overdrawn = overdraft_.total();
  }
  sum.loans_refused = reserve_->loans_refused();
  sum.reserve_bytes = reserve_->taken();
  std::size_t in_arena = 0;
  sum.pinned_bytes = arena_->pinned_bytes();
  sum.generation = generation_ + unowned_budget_->generation();
  sum.hits = epochs_.hits();
  WallMs oldest = WallMs::max();
  each_shard([&](Shard& shard) {
    sum.live += shard.live();
    in_arena += shard.bytes_in_arena();
    sum.stubs += shard.stubs().count();
    sum.stub_budget_bytes += shard.options().stubs.kept();
    sum.dropped += shard.slots_dropped();
    sum.misses += shard.misses.load(std::memory_order_relaxed);
    sum.evictions += shard.evictor().evictions();
    sum.expirations += shard.expirations();
    sum.stubs_dropped += shard.stubs().dropped();
    sum.shards_walked += shard.scanned;
    sum.unmerged_values_dropped += shard.unsent().unmerged_dropped();
    if (const Hlc stamp = shard.stubs().oldest(); !stamp.is_zero()) oldest = std::min(oldest, stamp.ms());
  });
  // The arena does not count blocks that lie on the heap.
  sum.resident_bytes = sum.bytes + sum.reserve_bytes + std::max(arena_->held_bytes(), in_arena) - in_arena +
                       erased_tags_.bytes();
  // The overdraft counts only as resident memory, and so do the entries that a concurrent write was about to
  // evict. Such a write has raised `settles_begun_` by now, since it does so under its shard's lock.
  if (settles_begun_ != settled) overdrawn = sum.bytes;
  sum.bytes -= std::min(overdrawn, sum.bytes - std::min(sum.bytes, sum.capacity_bytes));
  if (oldest != WallMs::max()) sum.horizon = oldest;
  return sum;
}

bool StoreCore::has_evicted() const { return unowned_budget_->has_evicted.load(std::memory_order_relaxed); }

std::size_t StoreCore::kept_percent() const { return unowned_budget_->kept.percent(); }

bool StoreCore::keeps_any() const {
  return options_.key_rules.keeps_any() || unowned_budget_->kept.is_used();
}

std::uint64_t StoreCore::matches(std::string_view prefix) {
  const auto& rows = options_.key_rules.rows();
  std::uint64_t sum = 0;
  for (auto row = rows.find(prefix); row != rows.end() && row->first.starts_with(prefix); ++row)
    each_shard([&](const Shard& shard) { sum += shard.matches[row->second.number]; });
  return sum;
}

std::string_view StoreCore::check() {
  std::vector<std::unique_lock<AdaptiveMutex>> locks;
  std::size_t bytes = sizes_.empty - shards_.size() * Index{}.bytes();
  std::size_t live = 0;
  std::size_t reserved = 0;
  std::size_t unowned = 0, kept = 0;
  for (const auto& shard : shards_) {
    locks.emplace_back(shard->mutex);
    if (const std::string_view wrong = shard->check(); !wrong.empty()) return wrong;
    bytes += shard->bytes();
    live += shard->live();
    unowned += shard->evictor().unowned().weight();
    shard->index().visit_all([&](const Index::Cell& cell) { kept += cell.block()->is_kept() ? 1 : 0; });
    reserved += shard->stubs().loan() + shard->unsent().bytes();
  }
  if (reserved != reserve_->taken() || reserved > options_.reserve_bytes) return "the reserve";
  if (unowned != unowned_budget_->total()) return "the total of unowned entries";
  if (kept != unowned_budget_->kept.entries()) return "the total of kept values";
  if (!arena_->is_consistent()) return "the arena";
  return bytes == bytes_ && live == live_ ? "" : "the totals of all shards";
}

}  // namespace geolru::crdt
