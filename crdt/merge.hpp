// crdt/merge.hpp – the merge of a last-writer-wins register: decides what a key holds after a peer's record
// has arrived. Pure functions. `EngineStore::apply` gathers the facts, and carries the decision out.
//
// The greater record by `compare` wins, so nodes that have received the same records hold the same winner,
// whatever the order and the duplicates. The facts never change the winner. They decide only whether this node
// keeps the winner's value or a stub, which is the record without its value and makes a read miss.
#pragma once

#include <cstdint>
#include <optional>

#include "crdt/provenance.hpp"
#include "crdt/register.hpp"

namespace geolru::crdt {

/// What a key holds before a merge. The default stands for an unknown key, and loses to every record.
struct HeldRecord {
  Incoming record = {};
  Absence absence = Absence::never_came;  ///< Why the record has no value, if it is a stub.
};

/// What the merging node knows besides the two records.
struct MergeFacts {
  WallMs now{};
  /// Writes up to this time may have been forgotten, so a value of that age may have been overwritten.
  Hlc unsafe_up_to = {};
  std::optional<Absence> no_space = std::nullopt;  ///< Set if the incoming value does not fit.
  Version cleared = {};                            ///< The version of the latest clear.
  bool is_tag_erased = false;                      ///< A tag erase covers the incoming value.
  /// A read of the incoming key hits the held value, and no pending resync will drop that value. The merge
  /// needs this fact only if the incoming version is at or below `unsafe_up_to`.
  bool is_held_current = false;
};

/// What a key holds after a merge.
struct Merged {
  enum class Holds : std::uint8_t {
    held_record,
    incoming_value,
    incoming_stub,  ///< The incoming record without a value. That includes a tombstone.
  };
  Holds holds = Holds::held_record;
  Absence absence = Absence::never_came;  ///< Why `incoming_stub` has no value.
};

/// Returns what the key holds once `incoming` has met `held`.
[[nodiscard]] Merged merge(const HeldRecord& held, const Incoming& incoming, const MergeFacts& facts);

/// Returns whether the incoming value could be served if it won.
[[nodiscard]] bool is_servable(const HeldRecord& held, const Incoming& incoming, const MergeFacts& facts);

/// Returns false if `merge` discards the incoming value whatever the key holds. Reads only `now`,
/// `unsafe_up_to` and `no_space`, so a store can ask, and copy the value, before it takes a lock.
[[nodiscard]] bool may_keep_value(const Incoming& incoming, const MergeFacts& facts);

}  // namespace geolru::crdt
