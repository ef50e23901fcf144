// crdt/store/options.hpp – the settings of a store.
#pragma once

#include <optional>

#include "crdt/eviction/policy.hpp"
#include "crdt/key_rules.hpp"
#include "crdt/limits.hpp"
#include "crdt/memory/epoch_domain.hpp"
#include "crdt/ttl_cap.hpp"

namespace geolru::crdt {

struct StoreOptions {
  std::size_t capacity_bytes = std::size_t{64} << 20;  ///< Includes stubs and bookkeeping.
  std::size_t capacity_entries = 0;                    ///< Maximum number of live entries; 0: no limit.
  Ms max_ttl = std::chrono::hours{24};  ///< Limits only this node's own callers; `no_expiry`: unset.
  /// The retention without the margin for clocks. It must be equal on all nodes, so only tests shorten it.
  Ms retained_for = limits::ttl_max;
  Ms max_drift{500};
  std::uint64_t hash_seed = 0;
  std::uint64_t placement_secret =
      0;                   ///< Random for each process, so that chosen keys cannot collide on purpose.
  bool replicated = true;  ///< Keep change rings and the full stub budget.
  std::size_t shards = 0;  ///< A power of two; 0: by capacity.
  /// Stub budget as a number of stubs; unset: an eighth of the bytes.
  std::optional<std::size_t> stub_slots;
  /// Younger stubs are kept even if values must be evicted for them.
  Ms stub_age_min = limits::stub_age_min;
  /// Maximum memory beyond the capacity, for stubs that peers have not acknowledged and values that were not
  /// streamed.
  std::size_t reserve_bytes = 0;
  Eviction eviction = Eviction::lru;
  EpochDomain::FenceAll fence_all = nullptr;  ///< Null: each reader fences itself.
  /// Maximum number of (key, follower) pairs that the store tracks in order to invalidate followers' values.
  /// Default: one per 256 bytes of capacity, and at least 65,536.
  std::optional<std::size_t> follower_rows = std::nullopt;
  KeyRules key_rules = {};
  std::size_t ring_events = 0;  ///< Size of each shard's change ring, a power of two; 0: by capacity.
  /// Rows of the table of erased tags, from 3 to 16; unset: by capacity.
  std::optional<std::size_t> tag_rows = std::nullopt;

  [[nodiscard]] TtlCap cap() const { return TtlCap{max_ttl, std::min(retained_for, exact_ttl_max)}; }
  /// Returns the `max_ttl` that a node of release 0.9 must have to link with this one.
  [[nodiscard]] Ms max_ttl_of_old_nodes() const { return cap().is_set() ? max_ttl : cap().standard(); }
  /// Returns how long a slot is remembered after its stamp. After that time, no node can hold or send an older version
  /// that is unexpired, unless it is far, even if clocks differ by `max_drift` in each direction.
  [[nodiscard]] Ms retention() const { return retained_for + 2 * max_drift; }
  /// Returns how long a silent writer counts for staleness and loads, and keeps its stubs in a crowded shard.
  [[nodiscard]] Ms patience() const { return cap().standard() + 2 * max_drift; }
  /// Returns how long the stubs are kept that an absent peer lacks.
  [[nodiscard]] Ms absence_max() const {
    return cap().is_set() ? patience() : std::min<Ms>(std::chrono::days{14}, retention());
  }
};

}  // namespace geolru::crdt
