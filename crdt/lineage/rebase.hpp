// crdt/lineage/rebase.hpp – moves a change from the entry on which it was computed to a later entry of the key. Pure
// functions.
//
// While a decider holds a key for a caller, other regions go on changing it. The caller's write must then neither fail,
// because its other keys are written, nor undo those changes. So the decider makes a three-way merge, whose result is
// that of a join.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "crdt/lineage/change.hpp"

namespace geolru::crdt {

/// Returns whether `later` has the value of `base`, or only changes that merge with those of `base`. A `base` without a
/// value stands for a key that was absent at the time `seen_at`.
[[nodiscard]] bool continues(const Incoming& later, const Incoming& base, Hlc seen_at,
                             const PlainRecordRules& rules);

struct Rebased {
  std::string value, edited_fields;
};

/// Returns what `change` makes of the value `later`, given what it has made of `base`. A number without a base gains
/// `change.amount`. Returns nullopt if the change is no addition and no change of a hash, or if its sum overflows.
[[nodiscard]] std::optional<Rebased> rebase(const LineageChange& change, std::optional<std::string_view> base,
                                            std::string_view later);

}  // namespace geolru::crdt
