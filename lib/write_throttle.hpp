// lib/write_throttle.hpp – slows writers down while too much memory is on its way into or out of the store.
// Thread-safe.
//
// The capacity does not bound values that are being copied, replaced values that a reader may still see, or
// memory that compaction has yet to release. With more busy threads than cores, writers and readers are
// preempted midway, and all three pile up. A write then waits for memory, but only in proportion to its size,
// like a delayed write in RocksDB. So a reader that stalls for ever blocks nobody.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "crdt/base/mutex.hpp"
#include "crdt/store/caller_store.hpp"

namespace geolru {

class WriteThrottle {
 public:
  /// A write waits at most `delay_per_quantum` for each quantum of its bytes. Among smaller writes, the one
  /// that completes a quantum waits for all of them.
  static constexpr std::size_t quantum_bytes = 16 * 1024;
  static constexpr std::chrono::milliseconds delay_per_quantum{1};
  /// Writes of at least this size count against the allowance while they copy. They wait one at a time, in no
  /// particular order.
  static constexpr std::size_t large_bytes = 128 * 1024;

  explicit WriteThrottle(crdt::CallerStore& store);

  /// Held while a write copies `bytes` into the store. The constructor may wait, so the caller must hold no
  /// lock or guard of the store.
  class Permit {
   public:
    Permit(WriteThrottle& throttle, std::size_t bytes) : throttle_{throttle}, bytes_{bytes} {
      if (bytes >= large_bytes) {
        throttle.admit_large(bytes);
      } else if (throttle.store_.bytes_to_release() > throttle.allowance_) [[unlikely]] {
        throttle.admit_small(bytes);
      }
    }
    ~Permit() { release(); }
    /// Ends the permit early, before the caller waits for anything else.
    void release() {
      const std::size_t bytes = std::exchange(bytes_, 0);
      if (bytes >= large_bytes) throttle_.copying_.fetch_sub(bytes, std::memory_order_relaxed);
    }
    Permit(Permit&&) = delete;

   private:
    WriteThrottle& throttle_;
    std::size_t bytes_;
  };

  /// Writes that have waited, or are waiting.
  [[nodiscard]] std::uint64_t delayed() const { return delayed_.load(std::memory_order_relaxed); }

 private:
  void admit_small(std::size_t bytes);
  void admit_large(std::size_t bytes);
  [[nodiscard]] bool is_within_allowance(std::size_t copying) const;
  [[nodiscard]] bool try_reserve(std::size_t bytes);

  crdt::CallerStore& store_;
  const std::size_t allowance_;                      // bytes beyond the capacity
  alignas(64) std::atomic<std::size_t> copying_{0};  // bytes of the large writes that have a permit
  // Bytes of small writes made while over the allowance. Wraps around.
  std::atomic<std::size_t> small_bytes_{0};
  std::atomic<std::uint64_t> delayed_{0};
  crdt::Mutex queue_;  // Its holder is the large write that polls.
};

}  // namespace geolru
