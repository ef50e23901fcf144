// gossip/wire/frame.hpp – the 8-byte header of a frame: the payload's length, then the low 32 bits of the
// payload's XXH3, both little-endian. Pure functions for the codec, tests and fuzzers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace geolru::gossip {

struct FrameHeader {
  std::uint32_t payload_bytes = 0;
  std::uint32_t checksum = 0;
};

[[nodiscard]] FrameHeader read_header(std::span<const std::byte> header);

/// Fills in the header of a frame whose payload is already in place and smaller than 4 GiB.
void seal_frame(std::span<std::byte> frame);

[[nodiscard]] std::uint32_t checksum(std::span<const std::byte> payload);

}  // namespace geolru::gossip
