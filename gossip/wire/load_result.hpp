// gossip/wire/load_result.hpp – how a loader ended, as a plain value.
#pragma once

#include "crdt/memory/block.hpp"
#include "crdt/register.hpp"

namespace geolru::gossip {

struct LoadResult {
  enum class Kind : std::uint8_t {
    none,      ///< No loader ran.
    value,     ///< The loader returned a value, which may or may not have been stored.
    nothing,   ///< The loader found no value for the key.
    failed,    ///< The loader threw.
    withheld,  ///< A loader ran, but its result is not passed on.
  };
  Kind kind = Kind::none;
  crdt::BlockRef value = {};  ///< Set for Kind::value, unless the message carries the value in a record.

  [[nodiscard]] static LoadResult of(std::string_view bytes) {
    return {Kind::value, crdt::BlockRef{crdt::Block::make({}, bytes)}};
  }
  /// Returns the result that a load stored as this record.
  [[nodiscard]] static LoadResult of(const crdt::Incoming& record) {
    return crdt::Attributes{record.attributes}.is_absent() ? LoadResult{.kind = Kind::nothing}
                                                           : of(record.value);
  }
  /// Returns whether the loader finished with a value or with "not found", which other callers can share.
  [[nodiscard]] bool is_answer() const { return kind == Kind::value || kind == Kind::nothing; }
  /// Returns whether `block` holds this result: the loader's value, or the record that there is none.
  [[nodiscard]] bool is(const crdt::Block& block) const {
    return block.is_absent() ? kind == Kind::nothing : value && value->value() == block.value();
  }
  /// Returns this result, or Kind::withheld if the value is too large for a message.
  [[nodiscard]] LoadResult for_peers() const {
    const bool fits = !value || value->value().size() <= crdt::limits::whole_value_bytes_max;
    return fits ? *this : LoadResult{.kind = Kind::withheld};
  }
};

}  // namespace geolru::gossip
