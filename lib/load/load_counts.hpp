// lib/load/load_counts.hpp – the counters of loaders, and of values that callers decode. Thread-safe.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstdint>

#include <geolru/counters.hpp>

namespace geolru {

class LoadCounts {
 public:
  /// Adds 1 to a member of LoadCounters.
  void count(std::uint64_t LoadCounters::* counter) { ++std::atomic_ref{counters_.*counter}; }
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

}  // namespace geolru
