// lib/load/fetch_rate_limiter.hpp – limits the background fetches of a key that is missed again and again.
// Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

#include "crdt/stamp.hpp"

namespace geolru {

class FetchRateLimiter {
 public:
  /// Returns false if the key was fetched within the last second. The table is small and lossy, so a key may
  /// pass earlier.
  [[nodiscard]] bool may_ask(crdt::KeyHash hash, crdt::SteadyMs now);

 private:
  static constexpr crdt::Ms interval{1'000};

  std::array<std::atomic<std::uint64_t>, 1024>
      recent_{};  // Each holds a hash whose low 32 bits are replaced by the time.
};

}  // namespace geolru
