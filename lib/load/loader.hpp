// lib/load/loader.hpp – handles the misses of a cache: fetches values from other nodes, and calls the
// application's loaders. Thread-safe.
//
// Loader holds the state that all calls share, and runs the blocking calls. The steps of a fetch are in
// fetching.hpp, and those of a load in key_load.hpp. The asynchronous calls in async_calls.hpp take the same
// steps.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <geolru/counters.hpp>
#include <geolru/options.hpp>
#include <geolru/value.hpp>

#include "crdt/limits.hpp"
#include "crdt/store/store.hpp"
#include "gossip/transport/loop.hpp"
#include "lib/async/waits.hpp"
#include "lib/config/entry_policy.hpp"
#include "lib/load/failure_log.hpp"
#include "lib/load/fetch_rate_limiter.hpp"
#include "lib/load/flights.hpp"
#include "lib/load/refreshes.hpp"
#include "lib/load/timing.hpp"
#include "lib/write_throttle.hpp"

namespace geolru {

/// Maximum number of keys in one call of a loader.
inline constexpr std::size_t loads_at_once = 1'024;
static_assert(loads_at_once <= crdt::limits::loads_per_shard_max, "the results of all can be stored");

class KeyLoad;

/// A hit whose value the call is to refresh.
struct DueHit {
  Miss miss;  ///< Has the held value, which the result of the refresh replaces.
  Refreshes::Attempt attempt;
};

class Loader {
 public:
  using LoadOne = std::function<std::optional<Loaded>(std::string_view)>;
  using LoadMany =
      std::function<std::vector<std::pair<std::string, Loaded>>(std::span<const std::string_view>)>;

  /// The parts of the cache that a Loader uses. The constructor does not use them, so they need not be
  /// constructed yet.
  struct Parts {
    crdt::Store& store;
    gossip::NodeClock& clock;
    gossip::Loop& loop;
    WriteThrottle& throttle;
    const EntryPolicy& policy;
    const bool& inherited;                               ///< True in a forked child.
    std::function<void(const crdt::Written&)> on_write;  ///< Called after a loaded value was stored.
  };

  /// A `fetch_timeout` of zero means that other nodes are never asked.
  Loader(Parts parts, crdt::Ms fetch_timeout, crdt::Ms load_wait, Reach reach);

  /// Loads one key. In a region that shares its keys, the loader runs under the key's lease.
  void load(const Miss& miss, const LoadOne& loader, const SetOptions& options);
  /// Loads a held value again, unless another node of the region does so. A failure keeps the value.
  void refresh(DueHit hit, const LoadOne& loader, const SetOptions& options);
  /// Fetches many keys together. Loads the rest, and refreshes `due`, without leases.
  void load_many(std::span<const Miss> misses, std::vector<DueHit> due, const LoadMany& loader,
                 const SetOptions& options);
  /// Called for a hit with attributes. Returns nullopt unless the caller should refresh the value.
  [[nodiscard]] std::optional<Refreshes::Attempt> try_refresh(const crdt::Block& hit) {
    return is_closed() ? std::nullopt : refreshes_.try_begin(hit);
  }
  /// Waits up to `fetch_timeout` for other nodes, and fills in the values that they give.
  void fetch(std::span<const Miss> misses);
  /// Asks other nodes for a value, for the benefit of later reads. Does not wait.
  void fetch_in_background(std::string_view key);
  /// Returns whether another node may give the value. If not, fills in a value that came since the miss.
  [[nodiscard]] bool is_worth_fetching(const Miss& miss);
  /// Returns false in a cache that never asks other nodes, and after `close`.
  [[nodiscard]] bool may_fetch() const;
  [[nodiscard]] bool has_peers_to_ask() const { return may_fetch() && !cache_.loop.is_alone(); }
  /// Returns whether an entry, which may have been evicted, is fresh and the latest write of its key.
  [[nodiscard]] bool is_latest(const crdt::Block& entry) const;

  /// Called on the loop thread.
  void on_fetch_ended(const gossip::FetchEnded& ended) { fetches_.answer(ended.id, ended.record); }
  void on_claimed(const gossip::Claimed& claimed) { claims_.answer(claimed.id, claimed); }
  /// Called when the loop has ended. Ends all waits for other nodes; later loads are local.
  void close();
  /// Called before the destructor of the cache fails the loads under way, which needs no warning.
  void stop_logging() { failure_log_.mute(); }

  /// Counts a value that did not decode. `was_hit`: the store has counted the read as a hit.
  void note_decode_miss(bool was_hit);
  /// Sets the counters of loads, and moves the hits that did not decode to the misses.
  void add_counters(Counters& counters);

 private:
  friend class Fetching;
  friend class KeyLoad;

  void run(KeyLoad& load, const LoadOne& loader, const SetOptions& options, Sleeper& sleeper) const;
  void lead_many(std::span<KeyLoad* const> group, const LoadMany& loader, const SetOptions& options) const;
  [[nodiscard]] bool is_closed() const { return closed_.load(std::memory_order_acquire); }
  bool take_stored(const Miss& miss);
  void note_wait(const Stopwatch& since) { fetch_wait_us_ += since.elapsed().count(); }

  const Parts cache_;
  const crdt::Ms fetch_timeout_, load_wait_;
  const Reach reach_;
  LoadTime load_time_;
  Flights flights_;
  Refreshes refreshes_{cache_.store, cache_.clock, cache_.inherited};
  FailureLog failure_log_{cache_.loop, cache_.clock};
  FetchRateLimiter fetch_rate_limiter_;
  Waits<gossip::FetchId, crdt::Outgoing> fetches_;  // The answer has no block if no value was found.
  Waits<gossip::ClaimId, gossip::Claimed> claims_;
  std::atomic<std::uint64_t> last_fetch_{0}, last_claim_{0};
  std::atomic<bool> closed_{false};

  std::atomic<std::uint64_t> loads_{0}, loads_empty_{0}, loads_failed_{0}, loads_shared_{0},
      loads_not_stored_{0}, loads_refreshing_{0}, stale_served_{0}, fetch_wait_us_{0};
  std::atomic<std::uint64_t> decode_misses_{0}, undecodable_hits_{0}, hits_reported_{0};
};

}  // namespace geolru
