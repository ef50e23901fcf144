#include "lib/load/fetch_rate_limiter.hpp"

namespace geolru {

bool FetchRateLimiter::may_ask(crdt::KeyHash hash, crdt::SteadyMs now) {
  constexpr std::uint64_t time_mask = 0xffffffff;
  const auto bits = static_cast<std::uint64_t>(hash);
  const auto time = static_cast<std::uint64_t>(now.time_since_epoch().count()) & time_mask;
  std::atomic<std::uint64_t>& place = recent_[bits % recent_.size()];
  const std::uint64_t seen = place.load(std::memory_order_relaxed);
  const bool is_same = (seen & ~time_mask) == (bits & ~time_mask);
  const std::uint64_t ago = (time - seen) & time_mask;  // Correct across a wrap-around.
  if (seen != 0 && is_same && ago < static_cast<std::uint64_t>(interval.count())) return false;
  place.store((bits & ~time_mask) | time, std::memory_order_relaxed);
  return true;
}

}  // namespace geolru
