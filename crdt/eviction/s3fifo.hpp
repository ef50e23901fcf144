// crdt/eviction/s3fifo.hpp – what S3-FIFO keeps in the tick of an entry. Pure functions, which readers call
// without a lock. The policy itself is in s3fifo.cpp.
//
// The tick says when the entry joined its queue. Its low bits name the queue, and count the uses since.
#pragma once

#include <cstdint>

#include "crdt/eviction/ticks.hpp"

namespace geolru::crdt::s3fifo {

/// Each write advances the shard's tick by this much, which leaves the flag bits free.
inline constexpr std::uint32_t tick_step = ticks::flag_bits + 1;
inline constexpr std::uint32_t uses_mask = 3;
inline constexpr std::uint32_t small_flag = 4;

[[nodiscard]] constexpr std::uint32_t time_of(std::uint32_t tick) { return tick & ~ticks::flag_bits; }
[[nodiscard]] constexpr std::uint32_t uses_of(std::uint32_t tick) { return tick & uses_mask; }
/// Returns the tick after one more use. The count stops at three, so reads of a popular entry write nothing.
[[nodiscard]] constexpr std::uint32_t used(std::uint32_t tick) {
  return uses_of(tick) == uses_mask ? tick : tick + 1;
}

}  // namespace geolru::crdt::s3fifo
