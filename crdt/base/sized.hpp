// crdt/base/sized.hpp – encodes a string of bytes as its size in 4 bytes, little-endian, followed by the bytes.
// Pure functions.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace geolru::sized {

inline constexpr std::size_t prefix_bytes = 4;

/// Returns the string whose encoding begins at `first`, which must be valid.
[[nodiscard, gnu::always_inline]] inline std::string_view at(const char* first) {
  const auto byte = [&](std::size_t i) { return std::size_t{static_cast<unsigned char>(first[i])} << 8 * i; };
  return {first + prefix_bytes, byte(0) | byte(1) | byte(2) | byte(3)};
}

/// Removes one string from the front of `rest`. Returns nullopt, and removes nothing, if `rest` ends too early.
[[nodiscard, gnu::always_inline]] inline std::optional<std::string_view> take(std::string_view& rest) {
  if (rest.size() < prefix_bytes) return std::nullopt;
  const std::string_view bytes = at(rest.data());
  if (rest.size() < prefix_bytes + bytes.size()) return std::nullopt;
  rest.remove_prefix(prefix_bytes + bytes.size());
  return bytes;
}

/// Writes a string at `out`, and returns the end of its encoding.
template <typename Byte>
Byte* put(Byte* out, std::string_view bytes) {
  for (std::size_t i = 0; i < prefix_bytes; ++i) *out++ = static_cast<Byte>(bytes.size() >> 8 * i);
  return std::ranges::copy(bytes, out).out;
}

/// Appends a field of a hash, which is two such strings.
inline void append_field(std::string& hash, std::string_view name, std::string_view content) {
  const std::size_t end = hash.size();
  hash.resize(end + 2 * prefix_bytes + name.size() + content.size());
  put(put(&hash[end], name), content);
}

}  // namespace geolru::sized
