// lib/observe/watchers.hpp – delivers the store's changes to the callbacks of Cache::watch. Thread-safe.
//
// Each watch has a bounded queue and a thread of its own, so a slow callback delays neither writers nor other
// watches.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <deque>
#include <functional>
#include <memory>
#include <thread>
#include <utility>
#include <vector>

#include <geolru/watch.hpp>

#include "crdt/base/mutex.hpp"
#include "crdt/store/caller_store.hpp"
#include "gossip/transport/node_clock.hpp"
#include "lib/forking.hpp"

namespace geolru {

/// Limits on the events that wait for one callback. The bytes are those of their keys and values.
inline constexpr std::size_t watch_events_max = 65'536;
inline constexpr std::size_t watch_bytes_max = std::size_t{32} << 20;

/// One watch. Watchers shares its ownership until the thread is joined, so that the callback may destroy its
/// own Subscription.
class Watcher {
 public:
  using Callback = std::function<void(const Event&)>;

  /// The calls into the cache. They are made on the watch's thread, which ends before the cache does.
  struct Hooks {
    std::function<void()> sweep;                 ///< Removes the entries whose tags were erased.
    std::function<void(const Watcher&)> on_end;  ///< Called when no more changes are wanted.
  };

  Watcher(Watch watch, Callback callback, Hooks hooks)
      : watch_{std::move(watch)}, callback_{std::move(callback)}, hooks_{std::move(hooks)} {}
  Watcher(Watcher&&) = delete;

  /// Starts the thread. Throws std::system_error.
  void start();
  /// Queues the change if the watch selects it. If the queue is full, drops all changes until the callback
  /// has received the queued ones, and then an `overrun`.
  void post(const crdt::Change& change) noexcept;
  void request_sweep() noexcept;
  /// Ends the watch. Waits for the thread, unless it is the caller. Idempotent.
  void stop() noexcept;

  [[nodiscard]] bool has_ended() const { return has_ended_.load(std::memory_order_acquire); }
  [[nodiscard]] bool is_inherited() const { return home_.is_inherited(); }

 private:
  [[nodiscard]] bool selects(const crdt::Change& change) const;
  void run();
  [[nodiscard]] bool deliver_until_stopped();
  void sweep();

  const Watch watch_;
  Callback callback_;
  const Hooks hooks_;
  const HomeProcess home_;
  std::chrono::steady_clock::time_point next_sweep_;  // Only the thread uses it.

  crdt::Mutex mutex_;
  std::condition_variable changed_;
  std::deque<Event> events_ GUARDED_BY(mutex_);
  std::size_t bytes_ GUARDED_BY(mutex_) = 0;
  bool is_overrun_ GUARDED_BY(mutex_) = false;
  bool is_sweep_due_ GUARDED_BY(mutex_) = false;
  bool is_stopped_ GUARDED_BY(mutex_) = false;
  std::thread::id thread_id_ GUARDED_BY(mutex_);

  crdt::Mutex thread_mutex_;  // Held while the thread is started or joined.
  std::thread thread_ GUARDED_BY(thread_mutex_);
  std::atomic<bool> has_ended_{false};
};

/// All watches of one cache. It listens to the store only while there is a watch.
class Watchers final : crdt::ChangeListener {
 public:
  Watchers(crdt::CallerStore& store, gossip::NodeClock& clock) : store_{store}, clock_{clock} {}
  ~Watchers() { stop_all(); }
  Watchers(Watchers&&) = delete;

  /// Starts a watch. It receives every change that begins after this call has returned.
  [[nodiscard]] std::shared_ptr<Watcher> add(Watch watch, Watcher::Callback callback);
  /// Ends all watches, and waits for their callbacks.
  void stop_all() noexcept;

 private:
  void on_change(const crdt::Change& change) noexcept override;
  void on_tag_erased() noexcept override;
  void remove(const Watcher& watcher) noexcept;

  crdt::CallerStore& store_;
  gossip::NodeClock& clock_;

  crdt::Mutex membership_mutex_;  // Serialises `add` and `remove`, and so the calls of `Store::listen`.
  // The watches whose threads may still be running, including those that a callback has stopped itself.
  std::vector<std::shared_ptr<Watcher>> started_ GUARDED_BY(membership_mutex_);

  crdt::Mutex list_mutex_;
  std::vector<Watcher*> listening_ GUARDED_BY(list_mutex_);
};

}  // namespace geolru
