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
  void count(std::uint64_t LoadCounters::*counter) { ++std::atomic_ref{counters_.*counter}; }
  /// Counts a value that did not decode. `was_hit`: the store has counted the read as a hit.
  void note_decode_miss(bool was_hit) {
    count(&LoadCounters::decode_misses);
    if (was_hit) revoke_hit();
  }
  /// Turns a read that the store has counted as a hit into a miss.
  void revoke_hit() { ++revoked_hits_; }

  /// Sets the counters of loads, and moves the revoked hits to the misses.
  void add_to(Counters& counters) {
    for (const CounterName& each : counter_names)
      counters.*each.counter += std::atomic_ref{counters_.*each.counter};
    const std::uint64_t revoked = revoked_hits_;
    counters.misses += revoked;
    // A read is a hit until it is revoked. A counter must not fall, so a hit that was reported stays.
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
