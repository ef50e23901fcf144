// lib/load/load_counts.hpp – counts and times loads, and counts values that do not decode. Thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <chrono>
#include <cstdint>
#include <optional>

#include <geolru/counters.hpp>

namespace geolru {

class LoadCounts {
 public:
  /// Adds 1 to a member of LoadCounters.
  void count(std::uint64_t LoadCounters::*counter) { ++std::atomic_ref{counters_.*counter}; }
  /// Turns a read that the store has counted as a hit into a miss.
  void revoke_hit() { ++revoked_hits_; }

  /// Sets the counters of loads, and moves the revoked hits to the misses.
  void add_to(Counters& counters) {
    for (const CounterName& each : counter_names)
      counters.*each.counter += std::atomic_ref{counters_.*each.counter};
    const std::uint64_t revoked = revoked_hits_;
    counters.misses += revoked;
    // A hit whose value the caller rejects becomes a miss, but the reported number of hits must never fall.
    const std::uint64_t hits = counters.hits - std::min(counters.hits, revoked);
    std::uint64_t reported = hits_reported_;
    while (reported < hits && !hits_reported_.compare_exchange_weak(reported, hits)) {
    }
    counters.hits = std::max(reported, hits);
  }

 private:
  Counters counters_;  // Accessed atomically. Only the members of LoadCounters are above 0.
  std::atomic<std::uint64_t> revoked_hits_{0}, hits_reported_{0};
};

/// An exponentially weighted moving average of the time that loaders take. Thread-safe; of two concurrent
/// samples, one may be lost.
class LoadTime {
 public:
  void add(std::chrono::microseconds took) {
    const std::chrono::microseconds before = average().value_or(took);
    average_us_.store((before + (took - before) / 8).count(), std::memory_order_relaxed);
  }
  /// Returns nullopt before the first sample.
  [[nodiscard]] std::optional<std::chrono::microseconds> average() const {
    const std::int64_t us = average_us_.load(std::memory_order_relaxed);
    return us < 0 ? std::nullopt : std::optional{std::chrono::microseconds{us}};
  }

 private:
  std::atomic<std::int64_t> average_us_{-1};
};

}  // namespace geolru
