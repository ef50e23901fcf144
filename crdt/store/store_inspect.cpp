// crdt/store/store_inspect.cpp – calls that look at a store: audits, explanations, statistics, invariants.
#include <algorithm>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "crdt/shard/shard.hpp"
#include "crdt/store/store.hpp"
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

bool Store::resume(AuditSums& sums, std::size_t slots) {
  return scan_some(sums.at, slots, [&](const Shard&, const std::vector<Slot>& some) {
    for (const Slot& slot : some) {
      if (!sums.range.holds(slot.meta)) continue;
      sums.of_parts[sums.range.part_of(slot.meta.hash)].add(slot.meta, sums.key);
    }
  });
}

bool Store::resume(AuditList& list, std::size_t slots) {
  return scan_some(list.at, slots, [&](const Shard&, const std::vector<Slot>& some) {
    for (const Slot& slot : some) {
      if (!list.range.holds(slot.meta) || list.records.size() == list.most) continue;
      if (std::ranges::binary_search(list.parts, list.range.part_of(slot.meta.hash)))
        list.records.push_back({slot.meta, {}});
    }
  });
}

bool Store::lose(KeyHash hash) {
  const LookupKey key = lookup_key(hash);
  const Hold shard{*this, shard_of(key.place)};
  return shard->lose(key);
}

Fingerprint Store::fingerprint(const Stamps& above, const Stamps& up_to, std::uint64_t key) {
  Fingerprint sum;
  for_each([&](const Outgoing& held) {
    const Stamp& stamp = held.meta.stamp;
    if (stamp.hlc > find_stamp(above, stamp.origin) && stamp.hlc <= find_stamp(up_to, stamp.origin))
      sum.add(held.meta, key);
  });
  return sum;
}

void Store::for_each(const std::function<void(const Outgoing&)>& visit) {
  each_shard([&](const Shard& shard) {
    std::vector<Slot> some;
    Place from{};
    do {
      from = shard.list_slots(from, limits::slots_per_hold_max, some);
      for (const Slot& slot : some) visit({slot.meta, BlockRef::share(slot.block())});
    } while (from != Place{});
  });
}

Explanation Store::explain(std::string_view key, WallMs wall) {
  const WallMs now = clock_.now(wall);
  const LockedKey locked{*this, lookup_key(hash(key), key)};
  const Known& known = locked.known;
  const bool is_served = known.cell && locked.shard.serves(locked.meta(), known.block(), now);
  const Version last = std::max(locked.shard.cleared(), known ? locked.meta().version() : Version{});
  if (const auto load = oversize_load(locked.key.hash, last, now); load && !is_served)
    return {.state = Explanation::State::absent,
            .absence = Absence::too_large,
            .meta = *load,
            .provenance = Provenance::loaded};
  if (!known) return {};
  Explanation explanation{.absence = known.absence(), .meta = locked.meta()};
  if (explanation.absence == Absence::evicted_unread) explanation.absence = Absence::evicted;
  explanation.provenance = known.cell ? known.block()->provenance() : known.stub->provenance;
  explanation.arrived_after =
      known.cell ? known.block()->arrived_after().get() : known.stub->arrived_after.get();
  if (known.cell) explanation.stale_for = known.block()->expires() - known.block()->fresh_until();
  if (explanation.meta.deleted) {
    explanation.state = Explanation::State::erased;
  } else if (explanation.meta.version() <= locked.shard.cleared()) {
    explanation.state = Explanation::State::cleared;
  } else if (known.cell ? locked.shard.is_tag_erased(*known.block(), explanation.meta.as_of)
                        : known.absence() == Absence::tag_erased) {
    explanation.state = Explanation::State::tag_erased;
  } else if (explanation.meta.expires() - explanation.stale_for <= now) {
    explanation.state = Explanation::State::expired;
  } else if (!known.cell) {
    explanation.state = Explanation::State::absent;
  } else if (locked.shard.withholds(explanation.meta.as_of)) {
    explanation.state = Explanation::State::absent;
    explanation.absence = Absence::doubtful;
  } else if (known.block()->key() != key) {
    explanation.state = Explanation::State::other_key;
  } else {
    explanation.state =
        known.block()->is_absent() ? Explanation::State::known_absent : Explanation::State::served;
  }
  return explanation;
}

StoreStats Store::stats() {
  StoreStats sum;
  sum.capacity_bytes = options_.capacity_bytes;
  sum.too_large = too_large_.load(std::memory_order_relaxed);
  sum.bytes = bytes_.load(std::memory_order_relaxed);
  sum.reserve_bytes = reserve_->taken();
  std::size_t in_arena = 0;
  sum.pinned_bytes = arena_->pinned_bytes();
  sum.hits = epochs_.hits();
  WallMs oldest = WallMs::max();
  for (const auto& shard : shards_) {
    const std::lock_guard lock{shard->mutex};
    sum.live += shard->live();
    in_arena += shard->bytes_in_arena();
    sum.stubs += shard->stubs().count();
    sum.dropped += shard->slots_dropped();
    sum.misses += shard->misses.load(std::memory_order_relaxed);
    sum.evictions += shard->evictor().evictions();
    sum.expirations += shard->expirations();
    sum.stubs_dropped += shard->stubs().dropped();
    sum.turned_away += shard->turned_away;
    sum.shards_walked += shard->scanned;
    if (const Hlc stamp = shard->stubs().oldest(); !stamp.is_zero()) oldest = std::min(oldest, stamp.ms());
  }
  // The arena does not count blocks that lie on the heap.
  sum.resident_bytes = sum.bytes + sum.reserve_bytes + std::max(arena_->held_bytes(), in_arena) - in_arena +
                       erased_tags_.bytes();
  // The overdraft counts only as resident memory.
  sum.bytes -= std::min(overdraft_.bytes(), sum.bytes - std::min(sum.bytes, sum.capacity_bytes));
  if (oldest != WallMs::max()) sum.horizon = oldest;
  return sum;
}

std::string_view Store::check() {
  std::vector<std::unique_lock<AdaptiveMutex>> locks;
  std::size_t bytes = bytes_empty_ - shards_.size() * Index{}.bytes();
  std::size_t live = 0;
  std::size_t reserved = 0;
  for (const auto& shard : shards_) {
    locks.emplace_back(shard->mutex);
    if (const std::string_view wrong = shard->check(); !wrong.empty()) return wrong;
    bytes += shard->bytes();
    live += shard->live();
    reserved += shard->stubs().loan() + shard->unsent().bytes();
  }
  if (reserved != reserve_->taken() || reserved > options_.reserve_bytes) return "the reserve";
  if (!arena_->is_consistent()) return "the arena";
  return bytes == bytes_ && live == live_ ? "" : "the totals of all shards";
}

}  // namespace geolru::crdt
