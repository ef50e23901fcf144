// lib/load/peers.hpp – sends the requests of a cache's calls to other nodes, and routes the answers back to the
// calls that wait for them. Thread-safe.
#pragma once

#include <atomic>
#include <cstdint>
#include <optional>
#include <span>
#include <string_view>

#include <geolru/options.hpp>

#include "gossip/transport/loop.hpp"
#include "lib/async/waits.hpp"
#include "lib/load/fetch_rate_limiter.hpp"
#include "lib/load/held_values.hpp"
#include "lib/load/timing.hpp"

namespace geolru {

class Peers {
 public:
  using FetchWaits = Waits<gossip::FetchId, gossip::FetchEnded>;
  using ClaimWaits = Waits<gossip::ClaimId, gossip::Claimed>;

  struct Limits {
    crdt::Ms fetch_timeout{};  ///< Zero means that other nodes are never asked.
    crdt::Ms load_wait{};
    Reach reach = Reach::automatic;
    bool follows = false;
    bool serves_followers = false;
    /// How long a caller waits for another caller's fetch of its key, even beyond `SetOptions::wait_at_most`.
    crdt::Ms shared_fetch_wait{};
  };

  /// Only stores the references, so their objects may be constructed later.
  Peers(crdt::CallerStore& store, const gossip::NodeClock& clock, gossip::Loop& loop, Limits limits)
      : store_{store}, clock_{clock}, loop_{loop}, limits_{limits} {}

  [[nodiscard]] const Limits& limits() const { return limits_; }
  [[nodiscard]] HeldValues held() const { return {store_, clock_}; }
  [[nodiscard]] bool is_closed() const { return closed_.load(std::memory_order_acquire); }
  /// Returns whether this node is a follower. After `close`, a follower acts as a local cache.
  [[nodiscard]] bool follows() const { return limits_.follows && !is_closed(); }
  /// Returns false in a cache that never asks other nodes, and after `close`.
  [[nodiscard]] bool may_ask() const { return limits_.fetch_timeout != crdt::Ms::zero() && !is_closed(); }
  [[nodiscard]] bool has_any() const { return may_ask() && !loop_.is_alone(); }
  /// Returns whether a load needs the key's lease, because neighbours or followers may load the same key.
  [[nodiscard]] bool uses_leases() const { return store_.shares_keys() || limits_.serves_followers; }

  /// Returns whether another node may give the value. If not, fills in a value that came since the miss.
  [[nodiscard]] bool is_worth_fetching(const Miss& miss) const;
  /// Returns a request with a new id. `loads` is true if the caller runs a loader unless the value is found.
  [[nodiscard]] gossip::FetchRequest request_for(const Miss& miss, bool loads);
  /// Returns how many of the requests the loop has accepted. Their waits must exist before the call.
  [[nodiscard]] std::size_t fetch(std::span<const gossip::FetchRequest> requests) {
    return loop_.fetch(requests);
  }
  [[nodiscard]] FetchWaits& fetch_waits() { return fetches_; }
  /// Returns true while a fetch is receiving a large value that is overwritten faster than it transfers.
  [[nodiscard]] bool is_chasing(std::string_view key);
  /// Asks other nodes for a value, for the benefit of later reads. Does not wait.
  void fetch_in_background(std::string_view key);

  /// Asks for the lease of a key, and makes `wait` receive the answers. See Engine::claim().
  [[nodiscard]] gossip::ClaimId claim(std::string_view key, std::optional<ClaimWaits::Wait>& wait,
                                      Waker& waker);
  void end_claim(std::string_view key, gossip::ClaimId id, const gossip::LoadResult& result) noexcept {
    loop_.end_claim(store_.hash(key), id, result);
  }

  /// Called when a loader has returned, because its time decides whether later loads wait for other regions.
  void note_load(const Stopwatch& loader) { load_time_.add(loader.elapsed()); }
  void note_wait(const Stopwatch& wait) { waited_us_ += static_cast<std::uint64_t>(wait.elapsed().count()); }
  [[nodiscard]] std::uint64_t waited_us() const { return waited_us_; }

  /// Called on the loop thread.
  void on_fetch_ended(const gossip::FetchEnded& ended) { fetches_.answer(ended.id, ended); }
  void on_claimed(const gossip::Claimed& claimed) { claims_.answer(claimed.id, claimed); }
  /// Called when the loop has ended. Ends all waits for other nodes; later loads are local.
  void close();

 private:
  crdt::CallerStore& store_;
  const gossip::NodeClock& clock_;
  gossip::Loop& loop_;
  const Limits limits_;
  LoadTime load_time_;
  FetchRateLimiter rate_limiter_;
  FetchWaits fetches_;
  ClaimWaits claims_;
  std::atomic<std::uint64_t> last_id_{0}, waited_us_{0};
  std::atomic<bool> closed_{false};
};

}  // namespace geolru
