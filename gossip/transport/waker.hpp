// gossip/transport/waker.hpp – wakes the event loop from any thread. Thread-safe, and may outlive the loop.
#pragma once

#include <atomic>

#include "crdt/mutex.hpp"
#include "gossip/transport/handle.hpp"
#include "gossip/transport/signals.hpp"

namespace geolru::gossip::transport {

class Waker {
 public:
  /// Throws std::system_error.
  explicit Waker(uv_loop_t* loop)
      : async_{make_handle(uv_async_init, "uv_async_init", nullptr, loop, [](uv_async_t*) {})} {}

  /// Wakes the loop. Costs one atomic operation if a wake-up is already pending. Does nothing after close().
  void wake() {
    // A plain load could see a stale `true` after the loop has cleared the flag, and this wake-up would be
    // lost. The exchange sees the latest value, and makes the caller's earlier writes visible to the loop.
    if (due_.exchange(true, std::memory_order_acq_rel)) return;
    const CancellationDisabled disabled;
    const crdt::Lock lock{mutex_};
    if (async_) uv_async_send(async_.get());
  }

  /// Returns true if wake() was called since the previous take(). Only the loop thread calls this method.
  [[nodiscard]] bool take() { return due_.exchange(false, std::memory_order_acq_rel); }

  /// Makes later calls of wake() do nothing. Only the loop thread calls this method.
  void close() {
    const crdt::Lock lock{mutex_};
    async_.reset();
  }

 private:
  std::atomic<bool> due_{false};
  crdt::Mutex mutex_;
  Handle<uv_async_t> async_ GUARDED_BY(mutex_);  // Null after close().
};

}  // namespace geolru::gossip::transport
