#include "lib/write_throttle.hpp"

#include <algorithm>
#include <thread>

namespace geolru {
namespace {

constexpr std::size_t allowance_part = 32;  // of the capacity
constexpr std::size_t allowance_min = 4 * 1024 * 1024;
/// Readers tell nobody that they are done, so a writer polls. Its sleep leaves the core to them.
constexpr std::chrono::microseconds poll_interval{200};

/// Releases memory until `succeeds()` returns true, for at most the delay of `quanta` quanta. Returns
/// whether it succeeded.
template <typename Attempt>
bool poll(crdt::CallerStore& store, std::size_t quanta, Attempt succeeds) {
  const auto deadline = std::chrono::steady_clock::now() + quanta * WriteThrottle::delay_per_quantum;
  for (;;) {
    store.release_memory();
    if (succeeds()) return true;
    if (std::chrono::steady_clock::now() >= deadline) return false;
    std::this_thread::sleep_for(poll_interval);
  }
}

}  // namespace

WriteThrottle::WriteThrottle(crdt::CallerStore& store)
    : store_{store}, allowance_{std::max(store.options().capacity_bytes / allowance_part, allowance_min)} {}

/// A write's own bytes do not count, so that a value of any size gets through.
bool WriteThrottle::is_within_allowance(std::size_t copying) const {
  const std::size_t outside = copying + store_.bytes_to_release();
  return outside <= allowance_ || outside - allowance_ <= store_.unused_bytes();
}

bool WriteThrottle::try_reserve(std::size_t bytes) {
  for (std::size_t copying = copying_.load(std::memory_order_relaxed); is_within_allowance(copying);) {
    if (copying_.compare_exchange_weak(copying, copying + bytes, std::memory_order_relaxed)) return true;
  }
  return false;
}

void WriteThrottle::admit_small(std::size_t bytes) {
  const auto may_proceed = [&] { return is_within_allowance(0); };
  if (bytes == 0 || may_proceed()) return;
  bytes = crdt::Block::footprint(bytes);
  const std::size_t unpaid = small_bytes_.fetch_add(bytes, std::memory_order_relaxed) % quantum_bytes + bytes;
  if (unpaid < quantum_bytes || poll(store_, 0, may_proceed)) return;
  delayed_.fetch_add(1, std::memory_order_relaxed);
  poll(store_, unpaid / quantum_bytes, may_proceed);
}

void WriteThrottle::admit_large(std::size_t bytes) {
  const auto reserves = [&] { return try_reserve(bytes); };
  if (reserves() || poll(store_, 0, reserves)) return;
  delayed_.fetch_add(1, std::memory_order_relaxed);
  const crdt::Lock turn{queue_};
  if (!poll(store_, bytes / quantum_bytes, reserves)) copying_.fetch_add(bytes, std::memory_order_relaxed);
}

}  // namespace geolru
