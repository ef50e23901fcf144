// lib/load/fetch_rate_limiter.hpp – limits the background fetches of a key that is missed again and again.
// Thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <utility>

#include "crdt/stamp.hpp"

namespace geolru {

class FetchRateLimiter {
 public:
  /// Returns false if the key was fetched within the last second. The table is small and lossy, so a key may
  /// pass earlier.
  [[nodiscard]] bool may_ask(crdt::KeyHash hash, crdt::SteadyMs now) {
    constexpr std::uint64_t time_mask = 0xffffffff;
    const auto bits = std::to_underlying(hash);
    const auto time = static_cast<std::uint64_t>(now.time_since_epoch().count()) & time_mask;
    std::atomic<std::uint64_t>& place = recent_[bits % recent_.size()];
    const std::uint64_t seen = place.load(std::memory_order_relaxed);
    const bool is_same = (seen & ~time_mask) == (bits & ~time_mask);
    const std::uint64_t ago = (time - seen) & time_mask;  // Correct across a wrap-around.
    if (seen != 0 && is_same && ago < static_cast<std::uint64_t>(interval.count())) return false;
    place.store((bits & ~time_mask) | time, std::memory_order_relaxed);
    return true;
  }

 private:
  static constexpr crdt::Ms interval{1'000};

  // Each element packs the high 32 bits of a key's hash with the time of that key's last fetch.
  std::array<std::atomic<std::uint64_t>, 1024> recent_{};
};

}  // namespace geolru
