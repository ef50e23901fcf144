// crdt/store/saved.hpp – what a snapshot stores for one key: its version, its value and its last use. Values.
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
