// crdt/shard/shard_options.hpp – the settings that a shard and its parts share. Immutable values.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "crdt/eviction/policy.hpp"
#include "crdt/key_rules.hpp"
#include "crdt/register.hpp"

namespace geolru::crdt {

/// Limits on the stubs of one shard.
struct StubBudget {
  std::size_t bytes = 0;  ///< Above this size, the oldest stubs that have reached `age_min` are forgotten.
  std::size_t bytes_hard = 0;  ///< Above this size, the oldest stubs are forgotten whatever their age.
  std::size_t bytes_hard_beside_kept = 0;  ///< Replaces `bytes_hard` once the shard keeps values.
  std::size_t count = ~std::size_t{0};     ///< Like `bytes`, but limits the number of stubs.
  Ms age_min{};
  std::size_t fingerprint_bytes = 0;  ///< The size of the filter of EvictionFingerprints, while there is one.

  /// The typical size of a stub, and a size that very few stubs exceed.
  static constexpr std::size_t bytes_typical = 24;
  static constexpr std::size_t bytes_at_most = 36;
  /// Returns the bytes that stubs may occupy permanently, whatever their age.
  [[nodiscard]] std::size_t kept() const { return std::min(bytes / bytes_typical, count) * bytes_typical; }
  /// Returns the bytes by which `stubs` stubs, which occupy `used` bytes, exceed the budget.
  [[nodiscard]] std::size_t excess(std::size_t used, std::size_t stubs) const {
    return std::max(used - std::min(used, bytes), (stubs - std::min(stubs, count)) * bytes_typical);
  }
  /// Returns whether `excess` is above `allowed`.
  [[nodiscard]] bool exceeds(std::size_t used, std::size_t stubs, std::size_t allowed) const {
    return used > bytes + allowed || (stubs > count && (stubs - count) * bytes_typical > allowed);
  }
};

struct ShardOptions {
  std::size_t ring_events = 0;
  StubBudget stubs;
  Ms retention{};
  Eviction eviction = Eviction::lru;
  /// Every read advances the LRU tick. The order is then exact, but readers contend for the counter.
  bool counts_reads = false;
  std::uint64_t hash_seed = 0;
  Placement placement{0};
  std::size_t check_interval = 0;   ///< Bytes that are written between two checks for compaction.
  std::size_t displaced_bytes = 0;  ///< Size of the table of DisplacedWrites.
  const KeyRules* rules = nullptr;
  /// Equals `rules`, but is null while all lists of keys are empty and the shard keeps no values.
  const KeyRules* lists = nullptr;
  /// Returns the key's last end before the creation of an entry with this lineage.
  Hlc (*end_before)(std::string_view lineage) = nullptr;
  bool keeps_any = false;  ///< A list names kept keys, or the shard has stored a kept value.

  [[nodiscard]] bool is_replicated() const { return ring_events != 0; }
  [[nodiscard]] KeyHash hash_of(const Block& block) const { return hash_key(block.key(), hash_seed); }
  [[nodiscard]] Place place_of(const Block& block) const { return placement.place_of(hash_of(block)); }
  [[nodiscard]] bool is_past_retention(Hlc stamp, WallMs now) const { return stamp.ms() + retention <= now; }
};

}  // namespace geolru::crdt
