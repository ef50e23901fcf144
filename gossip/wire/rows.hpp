// gossip/wire/rows.hpp – compact encoding of the stamps in digests and heartbeats. Private to the codec.
// The encoding starts with a base, the lowest millisecond value of all stamps. Each row then has the origin
// (8 bytes, little-endian; omitted in a list of times), the milliseconds above the base plus one (0 for a
// zero stamp), and the counter of a nonzero stamp. All numbers except origins are LEB128.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "gossip/wire/message.hpp"

namespace geolru::gossip {

[[nodiscard]] std::vector<std::byte> pack(const Stamps& stamps);
[[nodiscard]] std::vector<std::byte> pack(const std::vector<Hlc>& times);

/// Returns nullopt for malformed bytes, over limits::digest_rows_max rows, or zero or unsorted origins.
[[nodiscard]] std::optional<Stamps> unpack_stamps(std::span<const std::byte> bytes);
[[nodiscard]] std::optional<std::vector<Hlc>> unpack_times(std::span<const std::byte> bytes);

}  // namespace geolru::gossip
