// crdt/shard/reserve.hpp – counts the memory that a store uses beyond its capacity, for writes that other
// nodes do not have yet. All shards share one reserve. Thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>

namespace geolru::crdt {

class Reserve {
 public:
  /// Each use leaves the other an eighth of the reserve. A lost value costs a miss, but a lost stub can make
  /// peers drop all their values, so values give way to stubs beyond their own eighth.
  enum class For { values, stubs };

  /// Returns the most that either use can take of a reserve of `limit` bytes.
  [[nodiscard]] static std::size_t share_of(std::size_t limit) { return limit - limit / 8; }

  explicit Reserve(std::size_t limit) : limit_{limit} {}

  /// Takes `bytes` from the reserve. Returns false, and takes nothing, if they would exceed the limit.
  [[nodiscard]] bool take(std::size_t bytes, For use) {
    if (use == For::values) return add_within(taken_, bytes, limit_for_values());
    if (add_within(stubs_, bytes, share())) {
      if (add_within(taken_, bytes, limit_)) return true;
      stubs_.fetch_sub(bytes, std::memory_order_relaxed);
    }
    loans_refused_.fetch_add(1, std::memory_order_relaxed);
    return false;
  }
  void give_back(std::size_t bytes, For use) {
    if (use == For::stubs) stubs_.fetch_sub(bytes, std::memory_order_relaxed);
    taken_.fetch_sub(bytes, std::memory_order_relaxed);
  }

  [[nodiscard]] std::size_t taken() const { return taken_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::size_t loans_refused() const { return loans_refused_.load(std::memory_order_relaxed); }
  [[nodiscard]] std::size_t share() const { return share_of(limit_); }
  /// Returns true if values must be dropped before `use` takes `bytes`.
  [[nodiscard]] bool must_drop_values(std::size_t bytes, For use) const {
    return taken() + bytes > limit_for_values(use == For::stubs ? bytes : 0);
  }

 private:
  /// Returns the total up to which values may fill the reserve, once the stubs have grown by `more_stubs`.
  [[nodiscard]] std::size_t limit_for_values(std::size_t more_stubs = 0) const {
    return std::max(share(), stubs_.load(std::memory_order_relaxed) + more_stubs + limit_ / 8);
  }
  static bool add_within(std::atomic<std::size_t>& sum, std::size_t bytes, std::size_t limit) {
    std::size_t before = sum.load(std::memory_order_relaxed);
    while (before + bytes <= limit) {
      if (sum.compare_exchange_weak(before, before + bytes, std::memory_order_relaxed)) return true;
    }
    return false;
  }

  const std::size_t limit_;
  std::atomic<std::size_t> taken_{0}, loans_refused_{0};
  std::atomic<std::size_t> stubs_{0};  // The part of `taken_` that stubs have.
};

}  // namespace geolru::crdt
