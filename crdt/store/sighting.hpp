// crdt/store/sighting.hpp – what an operation finds under its key. Internal to the store.
#pragma once

#include <optional>

#include "crdt/store/store_core.hpp"

namespace geolru::crdt {

struct StoreCore::Sighting {
  std::optional<Meta> meta;
  BlockRef entry;                              // Null unless a read would hit it.
  bool is_elsewhere = false;                   // There is no entry here, but another node may have one.
  BlockRef emptied = {};                       // The lineage of an emptied hash, while it is unmerged.
  std::optional<KeyPast> past = std::nullopt;  // Set if the key's rule applies to the operation.
  TagErases tag_erases = {};                   // Of the operation's tags.
  bool takes_lineage = false;                  // The operation may write a lineage.
  Hlc ended = {};                              // Without an entry: the key's last known end.

  [[nodiscard]] bool is_same(const Sighting& other) const {
    const bool is_same_write = meta && other.meta ? meta->stamp == other.meta->stamp : !meta && !other.meta;
    return is_same_write && !entry == !other.entry;
  }
};

}  // namespace geolru::crdt
