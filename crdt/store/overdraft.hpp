// crdt/store/overdraft.hpp – memory that a store still has to free. Thread-safe.
//
// A value of 1 MiB displaces thousands of small entries, which takes milliseconds. So its write may leave
// some of those entries to later writes and sweeps. Until then they count as outside the capacity, like
// evicted entries that a reader still sees. A small write does the same while it searches for a large victim.
//
// A restored store can need more memory than the store that saved, because tables grow in steps. It does not know
// yet which of its values the neighbours hold too, so that part of the overdraft is *deferred*: nothing is
// evicted for it until a given time, or until a write needs the overdraft.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>

#include "crdt/stamp.hpp"

namespace geolru::crdt {

class Overdraft {
 public:
  /// Returns the bytes beyond the capacity that the next writes and sweeps must free.
  [[nodiscard]] std::size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }
  /// Like `bytes`, but includes the deferred bytes.
  [[nodiscard]] std::size_t total() const { return bytes() + deferred(); }

  /// Adds up to `wanted` bytes, as long as the total stays within `limit`. Returns the bytes added.
  /// If that is less than `wanted`, the deferral ends, so that later writes find the whole overdraft.
  std::size_t draw(std::size_t wanted, std::size_t limit) {
    limit -= std::min(limit, deferred());
    std::size_t before = bytes(), added = 0;
    do {
      added = std::min(wanted, limit - std::min(limit, before));
    } while (!bytes_.compare_exchange_weak(before, before + added, std::memory_order_relaxed));
    if (added < wanted) deferred_until_.store(WallMs{}, std::memory_order_relaxed);
    return added;
  }
  /// Subtracts up to `wanted` bytes, which the caller must then free. Returns the bytes subtracted.
  std::size_t repay(std::size_t wanted) {
    std::size_t before = bytes();
    while (before != 0 && !bytes_.compare_exchange_weak(before, before - std::min(before, wanted),
                                                        std::memory_order_relaxed)) {
    }
    return std::min(before, wanted);
  }

  /// Allows `bytes` beyond the capacity until the time `until`, in place of any earlier deferral. Must not run
  /// concurrently with itself or with `release_deferred`.
  void defer(std::size_t bytes, WallMs until) {
    deferred_ = bytes;
    deferred_until_ = until;
  }
  /// Once the deferral has ended, adds its bytes to those that must be freed. Must not run concurrently with itself.
  void release_deferred(WallMs now) {
    if (deferred() == 0 || now < deferred_until_.load(std::memory_order_relaxed)) return;
    bytes_ += deferred();
    deferred_ = 0;
  }

 private:
  [[nodiscard]] std::size_t deferred() const { return deferred_.load(std::memory_order_relaxed); }

  std::atomic<std::size_t> bytes_{0}, deferred_{0};
  std::atomic<WallMs> deferred_until_{};
};

}  // namespace geolru::crdt
