// lib/atomic/atomic_calls.hpp – the state that the atomic calls and confirmations of a cache share.
// Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include <geolru/atomic.hpp>

#include "crdt/store/store.hpp"
#include "gossip/transport/loop.hpp"
#include "lib/async/turns.hpp"
#include "lib/async/waits.hpp"
#include "lib/config/entry_policy.hpp"
#include "lib/forking.hpp"
#include "lib/load/peers.hpp"
#include "lib/write_throttle.hpp"

namespace geolru {

/// Maximum number of asynchronous calls that wait for deciders or confirmations at the same time. Further calls
/// queue, because the engine refuses calls beyond its own limit.
inline constexpr std::size_t async_decisions_max = crdt::limits::atomic_calls_max / 2;

class AtomicCalls {
 public:
  /// The parts of the cache that the calls use. The constructor does not use them, so they need not be
  /// constructed yet.
  struct Parts {
    crdt::Store& store;
    gossip::NodeClock& clock;
    gossip::Loop& loop;
    WriteThrottle& throttle;
    const EntryPolicy& policy;
    Peers& peers;
    const std::string& region;
    std::function<void(const crdt::Written&)> on_write;  ///< Called after a write that bypassed the engine.
  };

  AtomicCalls(Parts parts, const Options& options)
      : cache_{std::move(parts)},
        defaults_{.timeout = gossip::call_timeout(options.fetch_timeout),
                  .reach = static_cast<gossip::Reach>(options.reach),
                  .confirms = options.confirm_writes} {}

  [[nodiscard]] const Parts& cache() const { return cache_; }
  [[nodiscard]] const HomeProcess& home() const { return home_; }
  [[nodiscard]] Turns& turns() { return turns_; }
  [[nodiscard]] gossip::CallId next_id() { return gossip::CallId{++last_id_}; }

  /// Completes an operation with the terms of a new entry. Throws std::length_error for a key that is too long,
  /// and std::invalid_argument for bad options.
  [[nodiscard]] gossip::CallRequest prepare(crdt::Operation operation, const AtomicOptions& options);
  /// Throws std::length_error if a call with these terms cannot write a value of this size.
  void check_value(std::size_t bytes, const gossip::CallTerms& terms) const;
  /// Throws std::invalid_argument if the tags of `entry` and `added` together exceed the limit for one entry.
  /// `entry` may be null.
  static void check_added_tags(const crdt::Block* entry, const crdt::Tags& added);
  /// Returns true if no other node can take part in a call, because the cache is local or closed.
  [[nodiscard]] bool is_local() const {
    return !cache_.store.options().replicated || is_closed_.load(std::memory_order_acquire);
  }
  /// Executes an operation on this node's store alone.
  [[nodiscard]] crdt::Decision execute_here(const crdt::Operation& operation, crdt::Execution how);

  /// Applies a set or erase request to this node's own store instead of sending it to a member.
  crdt::Stamp write_here(const gossip::CallRequest& request, const gossip::Errand& errand);

  /// Called on the loop thread.
  void on_decision(const gossip::Decision& decision) { decisions_.answer(decision.id, decision); }
  void on_confirmed(const gossip::Confirmed& confirmed) { confirmations_.answer(confirmed.id, confirmed); }
  /// Called when the loop has ended. Ends all waits; later calls are local.
  void close();

 private:
  friend class Asking;
  friend class Awaiting;

  const Parts cache_;
  const HomeProcess home_;
  const gossip::CallTerms defaults_;
  Turns turns_{async_decisions_max};
  Waits<gossip::CallId, gossip::Decision> decisions_;
  Waits<gossip::CallId, gossip::Confirmed> confirmations_;
  std::atomic<std::uint64_t> last_id_{0};
  std::atomic<bool> is_closed_{false};
};

/// Returns how far a call with these options may renew an entry.
[[nodiscard]] crdt::Renewal renewal_of(const AtomicOptions& options);

}  // namespace geolru
