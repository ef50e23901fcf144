// crdt/base/hexadecimal.hpp – numbers as text. Thread-safe.
#pragma once

#include <cstdint>
#include <string>

namespace geolru::crdt {

/// Appends the last `digits` hexadecimal digits of a number, in lower case.
inline void append_hexadecimal(std::string& text, std::uint64_t number, int digits = 16) {
  while (digits-- > 0) text += "0123456789abcdef"[number >> 4 * digits & 15];
}

}  // namespace geolru::crdt
