// crdt/store/saved.hpp – a slot as a snapshot keeps it: its record, and how it was used. Values.
#pragma once

#include <cstdint>

#include "crdt/shard/outgoing.hpp"

namespace geolru::crdt {

/// The last use of an entry, in a form that is independent of the store's shards.
struct SavedUse {
  /// Orders entries by their last use; 0 is the most recent. Grows by about two with each write to the store.
  std::uint32_t age = 0;
  bool was_read = false;
};

struct SavedSlot {
  Meta meta;
  BlockRef block;  ///< Empty for a stub, and for an entry that is expired or invalidated.
  SavedUse use;
};

}  // namespace geolru::crdt
