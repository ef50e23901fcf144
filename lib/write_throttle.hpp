// lib/write_throttle.hpp – slows writers down while too much memory is on its way into the store or out of it. Thread-safe.
// The capacity bounds neither values that are being copied, nor replaced ones that a reader may still see. With more busy
// threads than cores, writers and readers lose their cores halfway, and both kinds pile up. A write then waits for room, but
// only in proportion to its size, like a delayed write of RocksDB: a reader that never goes on stops nobody.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>

#include "crdt/mutex.hpp"
#include "crdt/store/store.hpp"

namespace geolru {

class WriteThrottle {
 public:
  /// A write waits `delay_per_quantum` at most for each quantum of its bytes. Of smaller ones, one waits for all that make up
  /// a quantum.
  static constexpr std::size_t quantum_bytes = 16 * 1024;
  static constexpr std::chrono::milliseconds delay_per_quantum{1};
  /// Writes from this size on count while they copy. They wait one at a time, in no order.
  static constexpr std::size_t large_bytes = 128 * 1024;

  explicit WriteThrottle(crdt::Store& store);

  /// Lives while a write copies `bytes` into the store. Its constructor may wait, so no lock or guard of the store is held.
  class Permit {
   public:
    Permit(WriteThrottle& throttle, std::size_t bytes) : throttle_{throttle}, bytes_{bytes} {
      if (bytes >= large_bytes) {
        throttle.admit_large(bytes);
      } else if (throttle.store_.retired_bytes() > throttle.allowance_) [[unlikely]] {
        throttle.admit_small(bytes);
      }
    }
    ~Permit() {
      if (bytes_ >= large_bytes) throttle_.copying_.fetch_sub(bytes_, std::memory_order_relaxed);
    }
    Permit(const Permit&) = delete;
    Permit& operator=(const Permit&) = delete;

   private:
    WriteThrottle& throttle_;
    const std::size_t bytes_;
  };

  /// Writes that have waited, or are waiting.
  [[nodiscard]] std::uint64_t delayed() const { return delayed_.load(std::memory_order_relaxed); }

 private:
  void admit_small(std::size_t bytes);
  void admit_large(std::size_t bytes);
  [[nodiscard]] bool has_room(std::size_t copying) const;
  [[nodiscard]] bool try_reserve(std::size_t bytes);

  crdt::Store& store_;
  const std::size_t allowance_;                      // bytes beyond the capacity
  alignas(64) std::atomic<std::size_t> copying_{0};  // bytes of the large writes that have a permit
  std::atomic<std::size_t> small_bytes_{0};          // written without room; wraps round
  std::atomic<std::uint64_t> delayed_{0};
  crdt::Mutex queue_;  // Its holder is the large write that polls.
};

}  // namespace geolru
