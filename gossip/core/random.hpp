// gossip/core/random.hpp – a small seeded generator (splitmix64; Steele, Lea and Flood, 2014).
// Unlike std::*_distribution, it gives the same numbers with every compiler and library. Not thread-safe.
#pragma once

#include <cstdint>
#include <utility>

#include "crdt/base/mix.hpp"

namespace geolru::gossip {

class Random {
 public:
  explicit Random(std::uint64_t seed) : state_{seed} {}

  [[nodiscard]] std::uint64_t next() { return crdt::mix(std::exchange(state_, state_ + crdt::mix_step)); }

  /// Returns a number below `bound`, which must not be 0. The modulo bias is below bound / 2^64.
  [[nodiscard]] std::uint64_t below(std::uint64_t bound) { return next() % bound; }

 private:
  std::uint64_t state_;
};

}  // namespace geolru::gossip
