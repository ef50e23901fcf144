// crdt/eviction/policy.hpp – chooses which live entry of a shard to evict. A hand passes over the index and
// shows entries to the policy, which picks a victim among them. Guarded by the shard's lock.
#pragma once

#include <cstdint>
#include <memory>

#include "crdt/table/index.hpp"

namespace geolru::crdt {

/// Which entry is evicted first when the store is full.
enum class Eviction : std::uint8_t {
  lru,    ///< The least recently used entry.
  sieve,  ///< An entry that was not read since it was last considered.
};

/// Which entries may be evicted. An entry that this node owns for its region counts as read.
enum class MayGo : std::uint8_t { any, unread, none };

/// Whether a policy may defer its choice until the sample is larger. Sampling has `ended` once the hand has
/// visited every entry, or is near the end of its search.
enum class Sampling : std::uint8_t { continues, ended };

class EvictionPolicy {
 public:
  [[nodiscard]] static std::unique_ptr<EvictionPolicy> make(Eviction eviction);
  virtual ~EvictionPolicy() = default;

  /// Returns the initial use of a new entry. `tick` is even, while reads have odd ticks. `before` is the use
  /// of the overwritten entry, or just says whether the new entry counts as read.
  [[nodiscard]] virtual Use use_of_new(std::uint32_t tick, Use before) const = 0;
  /// Called when the hand visits an entry.
  virtual void meet(const Index::Cell& cell, std::uint32_t tick) = 0;
  /// Returns a victim among the visited entries: one that `which` allows, that was not used since its visit,
  /// and that is not `spare`. Returns no cell if the hand must sample further.
  [[nodiscard]] virtual Index::Cell choose(MayGo which, const Block* spare, Sampling sampling) = 0;
  /// Returns the entry that `choose` would take from the present sample, or null.
  [[nodiscard]] virtual const Block* peek(MayGo which, const Block* spare) = 0;
  /// Drops all candidates. Called when the index has a new table, which invalidates their cells.
  virtual void forget() = 0;

  /// Ticks wrap round.
  static constexpr std::uint32_t tick_mask = 0x7fffffff;
};

[[nodiscard]] std::unique_ptr<EvictionPolicy> make_lru();
[[nodiscard]] std::unique_ptr<EvictionPolicy> make_sieve();

}  // namespace geolru::crdt
