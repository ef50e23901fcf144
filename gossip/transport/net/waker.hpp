// gossip/transport/net/waker.hpp – wakes the event loop from any thread. Thread-safe, and may outlive the
// loop.
#pragma once

#include <atomic>

#include "crdt/base/mutex.hpp"
#include "gossip/transport/net/handle.hpp"
#include "gossip/transport/signals.hpp"

namespace geolru::gossip::transport {

class Waker {
 public:
  /// Throws std::system_error.
  explicit Waker(uv_loop_t* loop)
      : async_{make_handle(uv_async_init, "uv_async_init", nullptr, loop, [](uv_async_t*) {})} {}

  /// Wakes the loop. Costs one atomic operation if a wake-up is already pending. Does nothing after close().
  void wake() {
    // A plain load could see a stale flag after the loop has cleared it, and this wake-up would be lost. The
    // update sees the latest value, and makes the caller's earlier writes visible to the loop.
    if ((state_.fetch_or(woken, std::memory_order_acq_rel) & woken) == 0) signal();
  }

  /// Reports that the store has new writes. Wakes the loop, unless the loop polls for them.
  void note_writes() {
    if (state_.fetch_or(written, std::memory_order_acq_rel) == 0) signal();
  }

  /// Which of wake() and note_writes() were called.
  struct Calls {
    bool wake = false;
    bool writes = false;
  };
  /// Returns the calls since the previous take(). Only the loop thread calls this method.
  [[nodiscard]] Calls take() {
    const unsigned state = state_.fetch_and(polled, std::memory_order_acq_rel);
    return {.wake = (state & woken) != 0, .writes = (state & written) != 0};
  }

  /// Sets whether the loop calls take() soon enough without being woken for writes. If polling ends while
  /// writes are pending, the loop is woken for them. Only the loop thread calls this method.
  void set_polled(bool is_polled) {
    if (is_polled == ((state_.load(std::memory_order_relaxed) & polled) != 0)) return;
    const unsigned before = state_.fetch_xor(polled, std::memory_order_acq_rel);
    if (!is_polled && (before & written) != 0) signal();
  }

  /// Makes later calls of wake() do nothing. Only the loop thread calls this method.
  void close() {
    const crdt::Lock lock{mutex_};
    async_.reset();
  }

 private:
  static constexpr unsigned woken = 1, written = 2, polled = 4;

  void signal() {
    const CancellationDisabled disabled;
    const crdt::Lock lock{mutex_};
    if (async_) uv_async_send(async_.get());
  }

  std::atomic<unsigned> state_{0};
  crdt::Mutex mutex_;
  Handle<uv_async_t> async_ GUARDED_BY(mutex_);  // Null after close().
};

}  // namespace geolru::gossip::transport
