// crdt/eviction/policy.hpp – which live entry of a shard goes first. A hand goes over the table and shows a policy what it
// meets; the policy says which of what it has met is to go. Serialised by the shard's lock.
#pragma once

#include <cstdint>
#include <memory>

#include "crdt/table/index.hpp"

namespace geolru::crdt {

/// Which entry goes first when room is needed.
enum class Eviction : std::uint8_t {
  lru,    ///< The one not used for longest.
  sieve,  ///< One not read since it was last considered.
};

/// Entries that may be evicted to make room. An entry that is kept for other nodes counts as read.
enum class MayGo : std::uint8_t { any, unread, none };

/// Whether a policy may put off its choice for a larger sample. The hand has `ended` once it has met every entry, or is near
/// the end of its search.
enum class Sampling : std::uint8_t { continues, ended };

class EvictionPolicy {
 public:
  [[nodiscard]] static std::unique_ptr<EvictionPolicy> make(Eviction eviction);
  virtual ~EvictionPolicy() = default;

  /// How an entry that comes counts as used, at an even tick; `before` is how the one was that it overwrites, or
  /// whether it counts as read. Reads have odd ticks.
  [[nodiscard]] virtual Use use_of_new(std::uint32_t tick, Use before) const = 0;
  /// The hand meets an entry.
  virtual void meet(const Index::Cell& cell, std::uint32_t tick) = 0;
  /// The victim among the entries met: one that may go, was not used since, and is not `spare`. None: the hand has to go on.
  [[nodiscard]] virtual Index::Cell choose(MayGo which, const Block* spare, Sampling sampling) = 0;
  /// Returns the entry that `choose` would take from the present sample, or null.
  [[nodiscard]] virtual const Block* peek(MayGo which, const Block* spare) = 0;
  /// The table has gone, and with it the cells.
  virtual void forget() = 0;

  /// Ticks wrap round.
  static constexpr std::uint32_t tick_mask = 0x7fffffff;
};

[[nodiscard]] std::unique_ptr<EvictionPolicy> make_lru();
[[nodiscard]] std::unique_ptr<EvictionPolicy> make_sieve();

}  // namespace geolru::crdt
