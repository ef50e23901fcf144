// crdt/eviction/ticks.hpp – a shard's logical time, in which entries record their last use. Pure functions.
#pragma once

#include <cstdint>

namespace geolru::crdt::ticks {

/// Ticks have 31 bits, and wrap around.
inline constexpr std::uint32_t mask = 0x7fffffff;
/// A policy may keep flags in these bits of an entry's tick.
inline constexpr std::uint32_t flag_bits = 7;
/// Older uses are clamped to this age, or they would seem recent when the ticks wrap around.
inline constexpr std::uint32_t age_max = std::uint32_t{1} << 29;
/// Readers keep advancing the tick while a shard evicts, and a delayed reader can set it back. So a use that
/// seems to be up to this many ticks in the future counts as made just now.
inline constexpr std::uint32_t ahead_max = std::uint32_t{1} << 28;

[[nodiscard]] constexpr std::uint32_t age_of(std::uint32_t tick, std::uint32_t now) {
  const std::uint32_t age = (now - tick) & mask;
  return age > mask - ahead_max ? 0 : age;
}

/// Returns a tick of about `age_max` before `now`, with the flags of `tick`.
[[nodiscard]] constexpr std::uint32_t clamped(std::uint32_t tick, std::uint32_t now) {
  return ((now - age_max) & mask & ~flag_bits) | (tick & flag_bits);
}

}  // namespace geolru::crdt::ticks
