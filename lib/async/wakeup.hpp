// lib/async/wakeup.hpp – lets blocking and asynchronous calls share their logic. Thread-safe.
//
// An operation that may have to wait is a state machine. Polling it advances it as far as possible without
// blocking. If it is not finished then, it wakes its Waker as soon as it can go on. A blocking call sleeps
// between the polls (Sleeper), and an asynchronous call leaves them to the Scheduler.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <optional>

#include "crdt/mutex.hpp"
#include "gossip/transport/node_clock.hpp"

namespace geolru {

/// Longer timeouts are cut to this, so that no deadline overflows.
inline constexpr crdt::Ms wait_max = std::chrono::hours{24 * 365};

/// The result of a poll: the time at which to poll again unless a wake-up comes first, or `finished`. An
/// extra poll is harmless.
using Poll = std::optional<gossip::SteadyMs>;
inline constexpr Poll finished = std::nullopt;
inline constexpr gossip::SteadyMs no_deadline = gossip::SteadyMs::max();

/// Returns the time at which a wait of `at_most` ends if it begins now.
[[nodiscard]] inline gossip::SteadyMs deadline_after(std::optional<crdt::Ms> at_most) {
  return at_most ? gossip::steady_now() + std::clamp(*at_most, crdt::Ms::zero(), wait_max) : no_deadline;
}

class Waker {
 public:
  /// Asks for another poll. May be called on any thread and under locks, so it runs nothing itself.
  virtual void wake() noexcept = 0;

 protected:
  ~Waker() = default;
};

/// Runs operations to their end on the calling thread.
class Sleeper final : public Waker {
 public:
  template <typename Operation>
  void block_on(Operation poll) {
    while (const Poll until = poll()) {
      crdt::WaitableLock lock{mutex_};
      lock.wait_for(woken_, std::min(*until - gossip::steady_now(), wait_max),
                    [this]() REQUIRES(mutex_) { return is_woken_; });
      is_woken_ = false;
    }
  }

  void wake() noexcept override {
    const crdt::Lock lock{mutex_};
    is_woken_ = true;
    woken_.notify_one();
  }

 private:
  crdt::Mutex mutex_;
  std::condition_variable woken_;
  bool is_woken_ GUARDED_BY(mutex_) = false;
};

}  // namespace geolru
