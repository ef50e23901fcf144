// lib/load/loads.hpp – the state that the loads of one cache share. Thread-safe.
#pragma once

#include <atomic>

#include "lib/async/waits.hpp"
#include "lib/config/entry_policy.hpp"
#include "lib/load/failure_log.hpp"
#include "lib/load/flights.hpp"
#include "lib/load/load_counts.hpp"
#include "lib/load/refreshes.hpp"
#include "lib/load/timing.hpp"

namespace geolru {

/// Only KeyLoad and its two roles use the running loads and their leases. The rest of the library asks whether
/// an entry is due for a load, and reads the statistics.
class Loads {
 public:
  /// `port` need not be constructed yet. No refresh or verification begins once `is_closed` is set.
  Loads(const Options& options, crdt::Store& store, gossip::CacheToEnginePort& port,
        const EntryPolicy& policy, const std::atomic<bool>& is_closed)
      : policy_{policy},
        is_closed_{is_closed},
        wait_max_{options.load_wait},
        serves_followers_{options.serve_followers},
        flights_{store, port},
        refreshes_{store, port},
        verifications_{store, port},
        failure_log_{port} {}

  /// Takes a hit, or the entry that a miss has found. Returns an attempt if the caller should refresh it.
  [[nodiscard]] std::optional<Refreshes::Attempt> try_refresh(const crdt::Block& hit, bool is_found = false) {
    return is_closed() ? std::nullopt : refreshes_.try_begin(hit, is_found);
  }
  /// Called after a read of `key`. Returns an attempt to verify its entry, which may be a negative one.
  [[nodiscard]] std::optional<Refreshes::Attempt> try_verify(std::string_view key, double share,
                                                             const crdt::Block* found = nullptr) {
    if (share == 0 || is_closed()) return std::nullopt;
    const std::optional<Verifications::Check> check = verifications_.try_begin(key, share, found);
    if (!check) return std::nullopt;
    return refreshes_.begin_verification(*check->entry, check->round, found != nullptr);
  }
  /// Treats what a miss has found like a hit, since this node may never read it again. `found` may be null.
  [[nodiscard]] std::optional<Refreshes::Attempt> try_renew(std::string_view key, const crdt::Block* found,
                                                            const SetOptions& options) {
    if (found == nullptr || !found->has_key(key)) return std::nullopt;  // An unstored result has no key.
    if (auto attempt = try_refresh(*found, true)) return attempt;
    return try_verify(key, policy_.verify_share_of(options), found);
  }

  /// Passes the engine's answer to the load that has claimed a lease. If a fetch has begun, its end wakes the
  /// load.
  void on_claimed(const gossip::Claimed& claimed) {
    claims_.answer(claimed.id, claimed, !claimed.is_fetching);
  }
  /// Ends all waits for leases.
  void end_claims() { claims_.end_all(); }

  void note_ttl_cut(crdt::Ms ttl, crdt::Ms max_ttl) {
    counts_.count(&LoadCounters::ttls_cut);
    failure_log_.note_ttl_cut(ttl, max_ttl);
  }
  /// Counts a value that did not decode. `was_hit`: the store has counted the read as a hit.
  void note_decode_miss(bool was_hit) {
    counts_.count(&LoadCounters::decode_misses);
    if (was_hit) revoke_hit();
  }
  /// Turns a read that the store has counted as a hit into a miss.
  void revoke_hit() { counts_.revoke_hit(); }
  /// Stops the warnings about loads that fail.
  void mute_failures() { failure_log_.mute(); }

  /// Sets the counters of loads, and moves the revoked hits to the misses.
  void add_to(Counters& counters) { counts_.add_to(counters); }
  [[nodiscard]] bool is_source_behind() const { return failure_log_.is_source_behind(); }
  /// Returns how long loaders take on average, or nullopt before the first load.
  [[nodiscard]] std::optional<std::chrono::microseconds> average_time() const { return time_.average(); }

 private:
  friend class KeyLoad;
  friend class MemberLoad;
  friend class FollowerLoad;

  [[nodiscard]] bool is_closed() const { return is_closed_.load(std::memory_order_acquire); }

  const EntryPolicy& policy_;
  const std::atomic<bool>& is_closed_;
  const crdt::Ms wait_max_;  // `Options::load_wait`.
  const bool serves_followers_;
  Flights flights_;
  Refreshes refreshes_;
  Verifications verifications_;
  FailureLog failure_log_;
  LoadCounts counts_;
  LoadTime time_;
  Waits<gossip::ClaimId, gossip::Claimed> claims_;
};

}  // namespace geolru
