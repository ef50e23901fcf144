// crdt/base/mix.hpp – spreads bits. A pure function.
#pragma once

#include <cstdint>

namespace geolru::crdt {

/// By which SplitMix64 moves on from one state to the next.
inline constexpr std::uint64_t mix_step = 0x9e3779b97f4a7c15;

/// The finaliser of SplitMix64 (Steele, Lea and Flood, "Fast splittable pseudorandom number generators",
/// 2014): a bijection in which each bit depends on all. Zero stays zero.
[[nodiscard]] constexpr std::uint64_t spread(std::uint64_t z) {
  z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
  z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
  return z ^ (z >> 31);
}

/// The number that SplitMix64 draws from this state: a bijection, too.
[[nodiscard]] constexpr std::uint64_t mix(std::uint64_t state) { return spread(state + mix_step); }

/// 2^32 divided by the square of the golden ratio. Its multiples spread evenly over 32 bits, and so do those
/// of calls that repeat with a period. So "the multiple is below a limit" chooses a fair sample of the calls.
inline constexpr std::uint32_t golden_step = 0x61c88647;
inline constexpr std::uint64_t golden_step_inverse = 0x336f952eebb34377;
static_assert(golden_step * golden_step_inverse == 1);

}  // namespace geolru::crdt
