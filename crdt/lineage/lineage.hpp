// crdt/lineage/lineage.hpp – says whose changes a counter or a hash contains, so that concurrent changes can be merged.
// Plain values and pure functions.
//
// Such an entry is still one register with a plain value. Its *lineage* makes it an observed-remove map (Bieniusa et
// al., "An optimized conflict-free replicated set", 2012), whose fields hold multi-value registers and counters. A
// counter is a hash with one nameless field.
//
// A field consists of *parts*: its writes that no later change has seen, and one *cell* for each run that has added to
// it. The value shows the latest write plus the sum of the cells. The *runs* are the version vector: they cover every
// part that the lineage has seen, so a part that is covered and missing has been removed.
//
// change.hpp extends a lineage, join.hpp merges two, and encoding.hpp stores one.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "crdt/lineage/spelling.hpp"
#include "crdt/stamp.hpp"

namespace geolru::crdt {

/// Consecutive changes of one node. A lineage that lists a run contains all its changes up to `last`.
struct Run {
  Stamp first;  ///< Identifies the run.
  Hlc last;

  friend auto operator<=>(const Run&, const Run&) = default;
};

/// Beyond this many runs, a lineage forgets the idlest.
inline constexpr std::size_t runs_max = 32;
/// A node ends its run after half this time without a change, and a lineage forgets the run after all of it. So no node
/// extends a run that another has forgotten, unless a partition lasts for the other half.
inline constexpr Ms run_idle_max = std::chrono::days{14};

/// What a lineage says about the whole entry.
struct LineageHead {
  Hlc born;   ///< When the entry was created. The earliest such time, if several creations were joined.
  Hlc after;  ///< The key's last end that a creator knew, such as an erase. It is before `born`.
  /// The lineage began with a value that may derive from unknown earlier ones, such as the result of a `modify`.
  bool is_opaque = false;
  Hlc settled;    ///< The latest beginning of a forgotten run, or zero.
  Hlc ttl_given;  ///< When the entry was given its TTL, or zero.
  Spelling spelling =
      Spelling::none;  ///< That of the fields with cells. It is `none` until there has been a cell.
  std::vector<Run> runs;

  /// Returns the run that began with this stamp, or null.
  [[nodiscard]] const Run* find(const Stamp& first) const;
  /// Returns whether this lineage has forgotten a run of another lineage, or can no longer tell.
  [[nodiscard]] bool has_forgotten(const Run& run) const {
    return run.first.hlc <= settled && find(run.first) == nullptr;
  }
  /// Returns whether a join would add anything to `other`.
  [[nodiscard]] bool has_news_for(const LineageHead& other) const;
  /// Returns the run with the earliest last change. There must be a run.
  [[nodiscard]] Run idlest() const;
};

/// A write or a cell of a field.
struct Part {
  Stamp run;  ///< The beginning of its run. Zero for a *settled* part, whose run is forgotten.
  Hlc at;     ///< When it was made. Zero for a settled part.
  bool is_cell = false;
  std::int64_t amount = 0;  ///< Of a cell: the sum of its additions, modulo 2^64.
  std::string content;      ///< Of a write.

  [[nodiscard]] bool is_settled() const { return run == Stamp{}; }
  /// Returns whether two lineages hold copies of the same part. The copies of a cell may differ in their amounts.
  [[nodiscard]] bool is_same(const Part& other) const {
    return run == other.run && at == other.at && is_cell == other.is_cell;
  }
};

struct Lineage : LineageHead {
  struct Field {
    std::string_view name;    ///< Views the value from which the lineage was decoded.
    std::vector<Part> parts;  ///< Not empty. If there is a write, the latest one comes first.
  };

  bool is_hash = false;
  std::vector<Field> fields;

  /// Removes a run, and turns its parts into settled ones. The fields show the same contents as before.
  void forget(const Run& run);
};

/// Adds modulo 2^64. A cell may overflow although the sum of all cells does not.
[[nodiscard]] constexpr std::int64_t wrapping_sum(std::int64_t a, std::int64_t b) {
  return static_cast<std::int64_t>(static_cast<std::uint64_t>(a) + static_cast<std::uint64_t>(b));
}
[[nodiscard]] constexpr std::int64_t wrapping_difference(std::int64_t a, std::int64_t b) {
  return static_cast<std::int64_t>(static_cast<std::uint64_t>(a) - static_cast<std::uint64_t>(b));
}

}  // namespace geolru::crdt
