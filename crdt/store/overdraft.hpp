// crdt/store/overdraft.hpp – memory that a store still has to free for large values. Thread-safe.
//
// A value of 1 MiB displaces thousands of small entries, which takes milliseconds. So its write may leave
// some of those entries to later writes and sweeps. Until then they count as outside the capacity, like
// evicted entries that a reader still sees. A small write does the same while it searches for a large victim.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>

namespace geolru::crdt {

class Overdraft {
 public:
  [[nodiscard]] std::size_t bytes() const { return bytes_.load(std::memory_order_relaxed); }

  /// Adds up to `wanted` bytes, as long as the overdraft stays within `limit`. Returns the bytes added.
  std::size_t draw(std::size_t wanted, std::size_t limit) {
    std::size_t before = bytes(), added = 0;
    do {
      added = std::min(wanted, limit - std::min(limit, before));
    } while (!bytes_.compare_exchange_weak(before, before + added, std::memory_order_relaxed));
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

 private:
  std::atomic<std::size_t> bytes_{0};
};

}  // namespace geolru::crdt
