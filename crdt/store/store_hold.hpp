// crdt/store/store_hold.hpp – holds one shard for the store's own code. Not for users of the store.
#pragma once

#include <algorithm>
#include <mutex>

#include "crdt/store/shard.hpp"
#include "crdt/store/store.hpp"

namespace geolru::crdt {

/// Evictions in one hold of a shard's lock, at most. Their cache misses overlap.
inline constexpr std::size_t evictions_per_hold = 32;

/// Eviction quota of one call, in bytes. Over capacity a call frees more than it added, so that all calls together keep the
/// bound; it does not free for other calls, which free their own share.
struct Store::Debt {
  std::size_t bytes = 0;
  bool reviews_memory = false;
  unsigned searches_in_vain = 0;
};

/// Holds a shard's lock. At its end it publishes the shard's changes, releases the lock, and frees retired blocks.
class Store::Hold {
 public:
  Hold(Store& store, std::size_t shard)
      : store_{store},
        shard_{*store.shards_[shard]},
        lock_{shard_.mutex},
        bytes_{shard_.bytes()},
        live_{shard_.live()} {}
  ~Hold() {
    publish();
    lock_.unlock();
    store_.epochs_.reclaim();
  }
  Hold(const Hold&) = delete;
  Hold& operator=(const Hold&) = delete;
  Shard* operator->() const { return &shard_; }
  Shard& operator*() const { return shard_; }

  /// Adds the shard's changes since the last call to the store's totals. The quota for the bytes that it added.
  Debt publish() {
    // Unsigned differences wrap around and back.
    const std::size_t bytes = shard_.bytes() - bytes_;
    const std::size_t live = shard_.live() - live_;
    bytes_ += bytes;
    live_ += live;
    // Nothing if as much went as came: every thread that writes wants the totals.
    if (bytes != 0) store_.bytes_.fetch_add(bytes, std::memory_order_relaxed);
    if (live != 0) store_.live_.fetch_add(live, std::memory_order_relaxed);
    return {.bytes = debt_min + (static_cast<std::ptrdiff_t>(bytes) > 0 ? 2 * bytes : 0)};
  }
  /// Whether all shards together, with the changes made under this lock, exceed the capacity.
  [[nodiscard]] bool over_capacity(Slack slack = {}) const {
    return store_.exceeds_capacity(store_.live_.load(std::memory_order_relaxed) + shard_.live() - live_,
                                   store_.bytes_.load(std::memory_order_relaxed) + shard_.bytes() - bytes_,
                                   slack);
  }

 private:
  /// Some entries, so that a store that has come to hold too much gets back to less.
  static constexpr std::size_t debt_min = 4'096;

  Store& store_;
  Shard& shard_;
  std::unique_lock<AdaptiveMutex> lock_;
  std::size_t bytes_;  // when it last published
  std::size_t live_;
};

/// Whether a call has anything to do for its debt.
inline bool Store::owes(const Debt& debt) const {
  return debt.reviews_memory || arena_->is_compacting() || over_capacity();
}

/// A key, its shard, whose lock is held as long as this lives, and what the shard knows of the key.
struct Store::LockedKey {
  LockedKey(Store& store, const LookupKey& wanted)
      : key{wanted},
        shard{*store.shards_[store.shard_of(key.place)]},
        lock{shard.mutex},
        known{shard.find(key)} {}

  const LookupKey key;
  Shard& shard;
  const std::lock_guard<AdaptiveMutex> lock;
  const Known known;

  [[nodiscard]] Meta meta() const { return shard.meta_of(key, known); }
  [[nodiscard]] const Block* served(WallMs now) const { return shard.served(known, key, now); }
};

/// Calls `visit(shard, some)` with the next slots, some at a time, under the lock of their shard. True: that was all.
template <typename Visit>
bool Store::scan_some(ScanPoint& at, std::size_t slots, Visit visit) {
  std::vector<Shard::Slot> some;
  while (at.shard < shards_.size()) {
    if (slots == 0) return false;
    const std::size_t step = std::min(slots, limits::slots_per_hold_max);
    const Hold shard{*this, at.shard};
    const Place next = shard->list_slots(at.from, step, some);
    slots -= std::min(slots, std::max(step, some.size()));
    visit(*shard, some);
    at.from = next;  // only now: after an exception the next call meets these slots again
    if (at.from == Place{}) ++at.shard;
  }
  return true;
}

/// Calls `visit(shard)` for every shard, under its lock.
template <typename Visit>
void Store::each_shard(Visit visit) {
  for (const auto& shard : shards_) {
    const std::lock_guard lock{shard->mutex};
    visit(*shard);
  }
}

}  // namespace geolru::crdt
