// crdt/store/listing.hpp – value types for listing the entries that a store serves, a few at a time.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "crdt/stamp.hpp"

namespace geolru::crdt {

struct Listed {
  std::string key;
  Ms ttl{};  ///< The remaining time to live.
  std::size_t value_bytes = 0;
  bool is_hash = false;
};

struct Listing {
  std::vector<Listed> entries;
  /// The position at which the next call continues. Zero is both the start and the end of the store.
  /// Positions are below 2^53, and stay valid while tables grow and shrink.
  std::uint64_t next = 0;
  /// Other nodes may hold values that this store lacks: the call met a live stub, or stubs were forgotten.
  bool is_partial = false;
};

}  // namespace geolru::crdt
