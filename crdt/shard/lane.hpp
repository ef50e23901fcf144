// crdt/shard/lane.hpp – divides the records of a late stream between two lanes, so that small and urgent
// changes overtake bulk values. Plain values and pure functions.
#pragma once

#include "crdt/key_rules.hpp"
#include "crdt/shard/scan.hpp"

namespace geolru::crdt {

/// The progress of a stream's early lane. A key can change between the visits of the two lanes, so the other
/// lane may omit only a version that provably existed when the early lane passed its key.
struct EarlyProgress {
  RingCursor cursor;
  std::vector<std::uint64_t> from;  ///< The lane has passed every event from here up to `cursor.next`.
  Origin writer{};
  std::vector<Hlc>
      since;  ///< In each shard, the lane has passed the writes of `writer` from here to `up_to`.
  Hlc up_to;
  Stamps scanned;  ///< A scan for early changes has passed the writes up to these stamps.

  [[nodiscard]] bool has_passed(std::size_t shard, std::uint64_t event) const {
    return from[shard] <= event && event < cursor.next[shard];
  }
  [[nodiscard]] bool has_passed(std::size_t shard, const Stamp& write) const {
    return (write.origin == writer && since[shard] < write.hlc && write.hlc <= up_to) ||
           write.hlc <= find_stamp(scanned, write.origin);
  }
};

/// Selects the records that a drain or a scan hands out. The default selects all.
struct Lane {
  static constexpr std::size_t early_value_bytes_max = 256;

  const KeyRules* rules = nullptr;
  bool is_early = false;  ///< Omits bulk values.
  const EarlyProgress* behind =
      nullptr;  ///< If set, omits the erases and values that this early lane has sent.
  /// An erase that a bulk value has replaced travels early as the stub of that value.
  bool sends_stubs = false;

  [[nodiscard]] bool is_bulk(const Block& block) const {
    return block.value().size() > early_value_bytes_max &&
           (is_large(block) || rules->of(block.key()) != KeyRule::session);
  }
};

}  // namespace geolru::crdt
