// crdt/shard/unsent_values.hpp – values that a shard evicted before every link had streamed them. Guarded by
// the shard's lock.
//
// Their keys are ordinary stubs, so readers miss them, and the values do not count against the capacity. A
// link that reaches such a stub sends the value from here.
//
// A value with a lineage is *unmerged* until all peers have acknowledged it, and stays that long. Its stub alone would
// replace a peer's concurrent value without a join. The same holds for the lineage of an emptied hash, whose stub is
// a tombstone, and for an expired value that alone tells of an earlier erase. A full reserve drops the expired
// values first, since rate limiters expire in great numbers, and then the other unmerged ones.
#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <optional>
#include <unordered_map>

#include "crdt/shard/outgoing.hpp"
#include "crdt/shard/reserve.hpp"
#include "crdt/table/placement.hpp"

namespace geolru::crdt {

/// How far all links have come in the change ring of one shard. Each field is the first event that some link
/// still needs.
struct Streamed {
  static constexpr std::uint64_t everything = ~std::uint64_t{0};

  std::uint64_t next = everything;
  std::uint64_t next_large = everything;  ///< For large values, which peers pull after they got the event.
  bool has_neighbours = true;             ///< The writes of other nodes are relayed to neighbours only.

  [[nodiscard]] bool covers(std::uint64_t event, const Block& block) const {
    if (!is_own_write(block.provenance()) && !has_neighbours) return true;
    return event < (is_large(block) ? next_large : next);
  }
};

class UnsentValues {
 public:
  explicit UnsentValues(Reserve& reserve) : reserve_{reserve} {}

  /// Keeps the value of an entry that is being evicted, and whose last change, `event`, is awaited. If the
  /// reserve is full, the oldest values of this shard are dropped for it. Without memory it keeps nothing.
  void add(Place place, std::uint64_t event, const Block& block) noexcept;
  /// Like `add`, for an unmerged value.
  void add_unmerged(Place place, const Block& block, bool has_expired = false) noexcept;
  /// Drops the unmerged values up to the stamp `up_to` whose place `is_acknowledged`.
  void release_unmerged(Hlc up_to, auto is_acknowledged) noexcept {
    for (const std::uint64_t first : {first_unmerged, first_expired}) {
      for (auto value = values_.lower_bound(first);
           value != values_.end() && value->first <= first + offset_of(up_to);)
        value = is_acknowledged(value->second.place) ? erase(value) : std::next(value);
    }
  }
  /// Returns whether a link still needs the value of an entry whose last change is `event`.
  [[nodiscard]] bool is_awaited(std::uint64_t event, const Block& block) const {
    return !streamed_.covers(event, block);
  }
  /// Returns the value that is kept for a key, or null.
  [[nodiscard]] const Block* find(Place place) const;
  /// Must be called whenever the slot of a key changes, and when its value can no longer be trusted.
  void discard(Place place) noexcept {
    if (!values_.empty()) erase(place);
  }
  /// Examines about `count` values from the event `from` on, and drops those whose block `is_unwanted`. Returns the
  /// event at which to resume, or nullopt at the end.
  std::optional<std::uint64_t> discard_if(std::uint64_t from, std::size_t count, auto is_unwanted) noexcept {
    auto value = values_.lower_bound(from);
    for (std::size_t seen = 0; value != values_.end() && (seen < count || value->first == from); ++seen)
      value = is_unwanted(*value->second.block) ? erase(value) : std::next(value);
    return value == values_.end() ? std::nullopt : std::optional{value->first};
  }

  /// Releases the values that no link needs any more.
  void set_streamed(Streamed streamed) noexcept;
  /// Drops the oldest values while they would exceed their part of the reserve once `use` has taken `bytes`.
  /// The values that precede the position `from` stay.
  void evict_to_fit(std::size_t bytes, Reserve::For use, std::uint64_t from = 0) noexcept;
  void clear() noexcept;

  /// Bytes of the reserve that these values take, bookkeeping included.
  [[nodiscard]] std::size_t bytes() const { return block_bytes_ + values_.size() * overhead_bytes; }
  [[nodiscard]] std::size_t block_bytes() const { return block_bytes_; }
  /// May be called without the lock.
  [[nodiscard]] bool awaits_links() const { return awaits_links_.load(std::memory_order_relaxed); }
  /// May be called without the lock.
  [[nodiscard]] bool has_had_unmerged() const { return has_had_unmerged_.load(std::memory_order_relaxed); }
  [[nodiscard]] bool empty() const { return values_.empty(); }
  /// Returns the number of unmerged values for which the reserve had no room.
  [[nodiscard]] std::uint64_t unmerged_dropped() const { return unmerged_dropped_; }

 private:
  /// One node in each of the two maps, and a bucket.
  static constexpr std::size_t overhead_bytes = 112;

  struct Value {
    Place place;
    BlockRef block;
  };
  using Values = std::multimap<std::uint64_t, Value>;

  /// The unmerged values follow all events, and the expired ones come last. Both are in the order of their stamps.
  static constexpr std::uint64_t first_unmerged = std::uint64_t{2} << 62,
                                 first_expired = std::uint64_t{3} << 62;
  [[nodiscard]] static constexpr std::uint64_t offset_of(Hlc stamp) { return stamp.raw >> 2; }
  void publish() noexcept;
  void erase(Place place) noexcept;
  Values::iterator erase(Values::iterator value) noexcept;

  Reserve& reserve_;
  Streamed streamed_;
  Values values_;  // By event, so the oldest comes first.
  // Indexes the elements of `values_`. Never iterated.
  std::unordered_map<Place, Values::iterator> by_place_;
  std::size_t block_bytes_ = 0;
  std::uint64_t unmerged_dropped_ = 0;
  std::atomic<bool> has_had_unmerged_{false}, awaits_links_{false};
};

}  // namespace geolru::crdt
