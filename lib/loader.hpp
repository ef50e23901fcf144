// lib/loader.hpp – handles the misses of a cache: fetches values from other nodes, and calls the
// application's loaders.
// Thread-safe. loader.cpp runs loads; loader_fetch.cpp waits for other nodes.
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
#include <geolru/value.hpp>

#include "crdt/limits.hpp"
#include "crdt/store/store.hpp"
#include "gossip/transport/loop.hpp"
#include "lib/fetch_rate_limiter.hpp"
#include "lib/flights.hpp"
#include "lib/waits.hpp"
#include "lib/write_throttle.hpp"

namespace geolru {

/// Maximum number of keys in one call of a loader.
inline constexpr std::size_t loads_at_once = 1'024;
static_assert(loads_at_once <= crdt::limits::loads_per_shard_max, "the results of all can be stored");

/// A key that a call has missed.
struct Miss {
  std::string_view key;
  std::optional<Value>* value;      ///< Receives the result.
  const Value* rejected = nullptr;  ///< A value that the caller cannot decode. It counts as absent.
};

class Loader {
 public:
  using LoadOne = std::function<std::optional<std::string>(std::string_view)>;
  using LoadMany =
      std::function<std::vector<std::pair<std::string, std::string>>(std::span<const std::string_view>)>;

  /// The parts of the cache that a Loader uses. The constructor does not use them, so they need not be
  /// constructed yet.
  struct Parts {
    crdt::Store& store;
    gossip::NodeClock& clock;
    gossip::Loop& loop;
    WriteThrottle& throttle;
    const bool& inherited;                               ///< True in a forked child.
    std::function<void(const crdt::Written&)> on_write;  ///< Called after a loaded value was stored.
  };
  /// The settings of one call.
  struct Call {
    crdt::Ms ttl;
    std::optional<crdt::Ms> wait_at_most;  ///< Limits all waits for other callers' loaders together.
  };

  /// A `fetch_timeout` of zero means that other nodes are never asked.
  Loader(Parts parts, crdt::Ms fetch_timeout, crdt::Ms load_wait);

  /// Loads one key. In a region that shares its keys, the loader runs under the key's lease.
  void load(const Miss& miss, const LoadOne& loader, const Call& call);
  /// Fetches many keys together, and loads the rest without leases.
  void load_many(std::vector<Miss> misses, const LoadMany& loader, const Call& call);
  /// Waits up to `fetch_timeout` for other nodes, and fills in the values that they give.
  void fetch(std::span<const Miss> misses) { fetch(misses, fetch_timeout_); }
  /// Asks other nodes for a value, for the benefit of later reads. Does not wait.
  void fetch_in_background(std::string_view key);

  /// Called on the loop thread.
  void on_fetch_ended(crdt::KeyHash hash, bool found) { fetches_.answer(hash, found); }
  void on_claimed(const gossip::Claimed& claimed) { claims_.answer(claimed.id, claimed); }
  /// Called when the loop has ended. Ends all waits for other nodes; later loads are local.
  void close();

  /// Counts a value that did not decode. `was_hit`: the store has counted the read as a hit.
  void note_decode_miss(bool was_hit);
  /// Sets the counters of loads, and moves the hits that did not decode to the misses.
  void add_counters(Counters& counters);

 private:
  class Lease;
  class AbandonOnFork;

  /// A miss on its way through a load.
  struct Request {
    Miss miss;
    Flights::Seat seat = {};
    bool follows = false;
    const std::string* loaded = nullptr;  // The loader's value; null if the source has none.
  };
  /// Calls the application's loader for the requests that lead, and sets their `loaded`.
  using Source = std::function<void(std::span<Request>)>;

  void lead(std::span<Request> requests, const Source& source, crdt::Ms ttl, bool takes_lease);
  void run_loader(std::span<Request> requests, const Source& source, crdt::Ms ttl, Lease& lease);
  [[nodiscard]] crdt::BlockRef store_result(Request& request, crdt::Ms ttl);
  void follow(std::span<Request> requests, std::optional<crdt::Ms> wait_at_most);

  [[nodiscard]] bool ask_other_nodes(Request& request, Lease& lease);
  [[nodiscard]] bool may_fetch() const;
  void fetch(std::span<const Miss> misses, crdt::Ms timeout);
  [[nodiscard]] std::vector<Miss> fetch_batch(std::span<const Miss> misses, gossip::SteadyMs deadline);
  bool take_stored(const Miss& miss);

  const Parts cache_;
  const crdt::Ms fetch_timeout_, load_wait_;
  Flights flights_;
  FetchRateLimiter fetch_rate_limiter_;
  Waits<crdt::KeyHash, bool> fetches_;  // The answer says whether the value was found.
  Waits<gossip::ClaimId, gossip::Claimed> claims_;
  std::atomic<std::uint64_t> last_claim_{0};
  std::atomic<bool> closed_{false};

  std::atomic<std::uint64_t> loads_{0}, loads_empty_{0}, loads_failed_{0}, loads_shared_{0},
      loads_not_stored_{0};
  std::atomic<std::uint64_t> decode_misses_{0}, undecodable_hits_{0}, hits_reported_{0};
};

/// A claim on the lease of a key. Ending it tells the region how the load ended.
class Loader::Lease {
 public:
  explicit Lease(Loader& loader) : loader_{loader} {}
  ~Lease() { end(); }
  Lease(const Lease&) = delete;
  Lease& operator=(const Lease&) = delete;

  /// Claims the lease, and waits for the answer.
  [[nodiscard]] gossip::Claimed claim(crdt::KeyHash hash);
  void set_result(gossip::LoadResult result) { result_ = std::move(result); }
  /// Ends the lease, or withdraws a claim that was not answered. Does nothing if there is neither.
  void end() noexcept;

 private:
  Loader& loader_;
  crdt::KeyHash hash_{};
  std::optional<gossip::ClaimId> id_;
  gossip::LoadResult result_;
};

}  // namespace geolru
