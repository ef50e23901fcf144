// crdt/store/outgoing.hpp – a register as the store hands it out, with a reference to its block. Values.
#pragma once

#include "crdt/limits.hpp"
#include "crdt/memory/block.hpp"
#include "crdt/register.hpp"

namespace geolru::crdt {

/// A register on its way out. An empty block: a stub or a deletion.
struct Outgoing {
  Meta meta;
  BlockRef block;
  bool is_held = false;  ///< A stub of a value that is held here: the receiver may hold it, too.
};

/// Whether a value travels apart from its register, in pieces.
[[nodiscard]] inline bool is_large(const Block& block) {
  return block.value().size() > limits::whole_value_bytes_max;
}

}  // namespace geolru::crdt
