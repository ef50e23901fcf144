// geolru/spelling.hpp – for language bindings: the forms of integers that members can add up.
#pragma once

#include <cstdint>

namespace geolru {

/// How a value holds an integer. The numeric values are part of the wire protocol and of snapshots.
enum class Spelling : std::uint8_t {
  none,
  decimal,  ///< As `std::to_string` writes it.
  msgpack,
  pickle,
  // The memory of an integer, little-endian.
  int8,
  int16,
  int32,
  int64,
  uint8,
  uint16,
  uint32,
  uint64,
};

}  // namespace geolru
