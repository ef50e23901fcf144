// gossip/decide/hold.hpp – what a decider remembers of a key that it holds for a caller, and how it executes that
// caller's write.
//
// A *hold* is a long reservation, which lets a caller change several keys atomically. It excludes other atomic calls,
// but no sets, erases or changes of other regions.
#pragma once

#include "crdt/store/store_core.hpp"
#include "gossip/core/types.hpp"

namespace geolru::gossip {

/// How long a key stays held for a caller that does not come back.
inline constexpr Ms hold_time{1'000};

struct Hold {
  Origin process{};        ///< The holder's node. A hold outlasts the loss of a link.
  crdt::Outgoing granted;  ///< The record that the holder got. It has no block if the key was absent.
  Hlc granted_at;

  /// Executes a swap of the granted entry. If that entry has only been touched or joined since, the write applies to the
  /// result, and an erase also applies to a loaded value. Any other change of the key counts as later than the write,
  /// whose outcome is then `declined`.
  [[nodiscard]] crdt::Decision execute(crdt::StoreCore& store, crdt::Operation write, crdt::Execution how,
                                       WallMs wall) const;
};

}  // namespace geolru::gossip
