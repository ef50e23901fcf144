// crdt/store/write.hpp – the words of writing: the outcome of a local write, and the rules and the outcome of one that
// arrives. Values.
#pragma once

#include <cstdint>
#include <optional>

#include "crdt/memory/block.hpp"
#include "crdt/provenance.hpp"
#include "crdt/register.hpp"

namespace geolru::crdt {

/// A local write, and whether the loop has to be woken for it.
struct Written {
  Stamp stamp;
  WallMs expires{};
  bool wake = false;
};

/// A load that was stored, and the entry, if there was room for its value.
struct Loaded : Written {
  BlockRef block;
};

enum class Applied {
  stored,       ///< It won, with its value if it had one.
  stubbed,      ///< It won, without its value: expired, doubtful, cleared or too large.
  unchanged,    ///< The held register is the same or newer.
  forgettable,  ///< Older than anything is remembered. Nothing done.
  refused,      ///< A limit of the store. Nothing done.
  outdated,     ///< Floors have risen since the rules were made: make them anew. Nothing done.
};

/// How an incoming register is to be taken.
struct ApplyRules {
  Hlc unsafe_up_to;  ///< A value as of this or before is stored as a stub (receiver rule).
  std::optional<std::uint64_t> gc_horizons_revision;  ///< Of the floors that `danger` was worked out from.
  bool relay = false;                                 ///< Queue its key onward, even if nothing changed.
  Confirming confirms{};  ///< An equal live version here counts as confirmed in that part. 0: of none.
  Provenance provenance = Provenance::streamed;  ///< For `explain`.
  bool is_from_afar = false;                     ///< Another region's write, which this node did not ask for.
  bool is_missed = false;  ///< A reader of this node waits for it: it may evict any entry.
};

}  // namespace geolru::crdt
