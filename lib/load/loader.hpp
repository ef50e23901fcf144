// lib/load/loader.hpp – handles the misses of a cache: fetches values from other nodes, and calls the
// application's loaders. Thread-safe.
//
// Loader owns the state that all loads share, and runs the blocking calls. The steps of a fetch are in
// fetching.hpp, and those of a load in key_load.hpp. The asynchronous calls in async_calls.hpp take the same
// steps.
#pragma once

#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <geolru/options.hpp>
#include <geolru/value.hpp>

#include "crdt/limits.hpp"
#include "lib/load/load_context.hpp"
#include "lib/load/refreshes.hpp"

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

  Loader(LoadParts parts, gossip::Loop& loop) : context_{std::move(parts), loop} {}

  /// Loads one key. In a region that shares its keys, the loader runs under the key's lease.
  void load(const Miss& miss, const LoadOne& loader, const SetOptions& options);
  /// Loads a held value again, unless another node of the region does so. A failure keeps the value.
  void refresh(DueHit hit, const LoadOne& loader, const SetOptions& options);
  /// Fetches many keys together. Loads the rest, and refreshes `due`, without leases.
  void load_many(std::span<const Miss> misses, std::vector<DueHit> due, const LoadMany& loader,
                 const SetOptions& options);
  /// Called for a hit with attributes. Returns nullopt unless the caller should refresh the value.
  [[nodiscard]] std::optional<Refreshes::Attempt> try_refresh(const crdt::Block& hit) {
    return context_.peers.is_closed() ? std::nullopt : refreshes_.try_begin(hit);
  }
  /// Called after a read of `key`. Returns an attempt if the caller should verify the key's entry against the
  /// source. Negative entries (cached absences) are verified too.
  [[nodiscard]] std::optional<Refreshes::Attempt> try_verify(std::string_view key, double share);
  /// Waits up to `fetch_timeout` for other nodes, and fills in the values that they give.
  void fetch(std::span<const Miss> misses);

  [[nodiscard]] LoadContext& context() { return context_; }
  [[nodiscard]] LoadCounts& counts() { return context_.counts; }

 private:
  void run(KeyLoad& load, const LoadOne& loader, const SetOptions& options, Sleeper& sleeper) const;
  void lead_many(std::span<KeyLoad* const> group, const LoadMany& loader, const SetOptions& options,
                 Sleeper& sleeper) const;

  LoadContext context_;
  Refreshes refreshes_{context_.store, context_.clock};
};

}  // namespace geolru
