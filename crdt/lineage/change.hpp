// crdt/lineage/change.hpp – computes the lineage of a counter or a hash that a node creates or changes. Pure functions.
//
// Each function returns encoded bytes, which are empty if the value can have no lineage. The record is then a plain
// one, and competes by its version alone.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "crdt/lineage/lineage.hpp"
#include "crdt/register.hpp"
#include "crdt/ttl_cap.hpp"

namespace geolru::crdt {

/// In `LineageChange::edited_fields`, the content of a field that was only added to.
inline constexpr std::string_view mark_of_addition = "+";

struct LineageChange {
  Stamp stamp;             ///< Later than every time in the lineage.
  std::string_view value;  ///< The new value.
  bool is_hash = false;
  /// How a counter spells its number. The caller must name it, or the change is no addition: two numbers cannot tell
  /// an increment from, say, a maximum.
  Spelling spelling = Spelling::none;
  std::int64_t amount =
      0;  ///< What was added to a counter. The rest of a new counter's value is its first write.
  /// A hash that names, in the order of `value`, the fields that were written or added to. Any other field counts as
  /// written if its content has changed.
  std::string_view edited_fields = {};
  bool gives_ttl = false;
};

/// How a node reads the records that have no lineage.
struct PlainRecordRules {
  TtlCap cap;
  /// If set, a plain value with an even version is a set. Beside a node of release 0.9, it may also be a new counter or
  /// hash whose lineage that node has dropped.
  bool are_sets_certain = true;

  [[nodiscard]] bool is_set(const Meta& plain) const { return are_sets_certain && plain.as_of.raw % 2 == 0; }
};

/// Returns the lineage from which the changes of a plain value descend. Every node computes the same one.
[[nodiscard]] std::string root_lineage(const Incoming& plain, const PlainRecordRules& rules);

/// Returns the lineage of a new entry. `after` must be before `born`, and `born` not after the change.
[[nodiscard]] std::string created_lineage(const LineageChange& change, Hlc born, Hlc after);

/// Returns the lineage of the value that a change makes of `value`.
[[nodiscard]] std::string changed_lineage(std::string_view lineage, std::string_view value,
                                          const LineageChange& change);

/// Returns the lineage of an entry that gets a new TTL at this time.
[[nodiscard]] std::string touched_lineage(std::string_view lineage, std::string_view value, Hlc at);

}  // namespace geolru::crdt
