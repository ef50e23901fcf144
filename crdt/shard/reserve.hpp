// crdt/shard/reserve.hpp – counts the memory that a store uses beyond its capacity, for writes that other
// nodes do not have yet. All shards share one reserve. Thread-safe.
#pragma once

#include <atomic>
#include <cstddef>

namespace geolru::crdt {

class Reserve {
 public:
  /// A lost value costs a miss, but a lost stub can make peers drop all their values. Values therefore leave
  /// an eighth of the reserve free, and give way as stubs take it.
  enum class For { values, stubs };

  explicit Reserve(std::size_t limit) : limit_{limit} {}

  /// Takes `bytes` from the reserve. Returns false, and takes nothing, if they would exceed the limit.
  [[nodiscard]] bool take(std::size_t bytes, For use) {
    std::size_t before = taken();
    while (before + bytes <= limit_for(use)) {
      if (taken_.compare_exchange_weak(before, before + bytes, std::memory_order_relaxed)) return true;
    }
    return false;
  }
  void give_back(std::size_t bytes) { taken_.fetch_sub(bytes, std::memory_order_relaxed); }

  [[nodiscard]] std::size_t taken() const { return taken_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::size_t limit_for(For use) const {
    return use == For::stubs ? limit_ : limit_ - limit_ / 8;
  }

 private:
  const std::size_t limit_;
  std::atomic<std::size_t> taken_{0};
};

}  // namespace geolru::crdt
