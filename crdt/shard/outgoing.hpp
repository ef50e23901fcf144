// crdt/shard/outgoing.hpp – a record as the store hands it out, with a reference to its block.
#pragma once

#include "crdt/limits.hpp"
#include "crdt/memory/block.hpp"
#include "crdt/register.hpp"

namespace geolru::crdt {

/// A record to be sent or inspected. The block is empty for a stub or a deletion.
struct Outgoing {
  Meta meta;
  BlockRef block;
  /// The sender holds the value but omits it. In a resync, this confirms the receiver's copy.
  bool is_held = false;
  /// Set by a drain if this node made the record by a write, and not by a load. An amendment looks like a load.
  bool is_written_here = false;
  bool is_loaded_here = false;  ///< Set by a drain if the value is the result of a load of this node.
};

/// Returns the record that a slot holds, in the form that merges compare.
[[nodiscard]] inline Incoming as_incoming(const Meta& meta, const Block* block) {
  Incoming held{.meta = meta, .has_value = block != nullptr};
  if (block != nullptr) {
    held.key = block->key();
    held.value = block->value();
    held.attributes = block->attributes().bytes();
    held.lineage = block->lineage();
  }
  return held;
}

/// Returns whether a value is sent in chunks, separately from its record.
[[nodiscard]] inline bool is_large(const Block& block) {
  return block.value().size() > limits::whole_value_bytes_max;
}

}  // namespace geolru::crdt
