// geolru/testing.hpp – a clock that a test moves by hand, so that entries expire without sleeping.
//
//   auto clock = std::make_shared<geolru::ManualClock>();
//   geolru::Cache cache{{.ttl = 10min, .clock = clock}};
//   cache.set("key", "value");
//   clock->advance(10min);  // cache.get("key") misses now.
#pragma once

#include <atomic>
#include <chrono>
#include <stdexcept>
#include <string>

#include <geolru/cache.hpp>

namespace geolru {

/// For `Options::clock`. The cache's time stands still except in `advance`. That time governs TTLs, refreshes
/// and stale periods; timeouts of calls that wait still use real time. Several caches may share one clock.
/// Thread-safe.
class ManualClock {
 public:
  /// The clock ends this long after its start, so that its times fit into a cache's stamps.
  static constexpr std::chrono::hours elapsed_max{24 * 365 * 100};

  /// Moves the time forward. Throws std::invalid_argument, and changes nothing, if `span` is negative or
  /// leads past `elapsed_max`.
  void advance(std::chrono::milliseconds span) {
    std::chrono::milliseconds before = elapsed();
    do {
      if (span.count() < 0 || span > elapsed_max - before) {
        throw std::invalid_argument{"geolru: ManualClock::advance got " + std::to_string(span.count()) +
                                    " ms; the clock only goes forward, by at most 100 years in all"};
      }
    } while (!elapsed_.compare_exchange_weak(before, before + span));
  }

  /// The sum of all calls of `advance`.
  [[nodiscard]] std::chrono::milliseconds elapsed() const { return elapsed_.load(); }

 private:
  std::atomic<std::chrono::milliseconds> elapsed_{};
};

}  // namespace geolru
