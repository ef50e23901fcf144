// crdt/shard/lane.hpp – divides the records of a late stream between two lanes, so that small and urgent
// changes overtake bulk values. Plain values and pure functions.
#pragma once

#include <algorithm>

#include "crdt/key_rules.hpp"
#include "crdt/shard/scan.hpp"

namespace geolru::crdt {

/// The progress of a stream's early lane. A key can change between the visits of the two lanes, so the other
/// lane may omit only a version that provably existed when the early lane passed its key.
struct EarlyProgress {
  RingCursor cursor;
  std::vector<std::uint64_t> from;  ///< The lane has passed every event from here up to `cursor.next`.
  Origin writer{};
  /// In each shard, the lane has passed the writes of `writer` from here to `up_to`.
  std::vector<Hlc> since;
  Hlc up_to;
  Stamps scanned;  ///< A scan for early changes has passed the writes up to these stamps.
  /// For each shard, further spans (first, second] in which the writes of `writer` were passed.
  std::vector<std::vector<std::pair<Hlc, Hlc>>> spans;

  /// Keeps a span, unless the shard has too many. Forgetting one only makes its writes cross again.
  void add_span(std::size_t shard, Hlc above, Hlc last) {
    constexpr std::size_t spans_max = 32;
    spans.resize(since.size());
    std::erase_if(spans[shard], [&](const auto& span) { return above <= span.first && span.second <= last; });
    if (above < last && spans[shard].size() < spans_max) spans[shard].emplace_back(above, last);
  }

  [[nodiscard]] bool has_passed(std::size_t shard, std::uint64_t event) const {
    return from[shard] <= event && event < cursor.next[shard];
  }
  [[nodiscard]] bool has_passed(std::size_t shard, const Stamp& write) const {
    if (write.hlc <= find_stamp(scanned, write.origin)) return true;
    if (write.origin != writer) return false;
    const auto holds = [&](const std::pair<Hlc, Hlc>& span) {
      return span.first < write.hlc && write.hlc <= span.second;
    };
    return holds({since[shard], up_to}) || (!spans.empty() && std::ranges::any_of(spans[shard], holds));
  }
};

/// Selects the records that a drain or a scan hands out. The default selects all.
struct Lane {
  static constexpr std::size_t early_value_bytes_max = 256;

  const KeyRules* rules = nullptr;
  bool is_early = false;  ///< Omits bulk values.
  const EarlyProgress* behind =
      nullptr;  ///< If set, omits the erases and values that this early lane has sent.
  /// Longer values are bulk, unless they are sessions, or kept and not large.
  std::size_t value_bytes_max = early_value_bytes_max;

  [[nodiscard]] bool is_bulk(const Block& block) const {
    if (block.value().size() <= value_bytes_max) return false;
    const bool is_session = rules->of(block.key()) == KeyRule::session;
    return !is_session && (is_large(block) || !rules->keeps(block.key()));
  }
};

}  // namespace geolru::crdt
