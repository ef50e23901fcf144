// crdt/table/placement.hpp – where a process places a key: the hash by which all nodes know it, mixed with a
// secret of the process, so that chosen keys cannot be made to lie together. Values and pure functions.
#pragma once

#include <cstdint>
#include <string_view>

#include "crdt/base/mix.hpp"
#include "crdt/stamp.hpp"

namespace geolru::crdt {

/// The order of a shard's keys, and where they lie: a bijection of their hashes.
enum class Place : std::uint64_t {};

/// Returns the share of all places that lie before this one.
[[nodiscard]] inline double share_before(Place place) {
  return static_cast<double>(static_cast<std::uint64_t>(place)) * 0x1p-64;
}

/// A key to look up. If `key` is known, it is compared itself, and the block found need not be hashed.
struct LookupKey {
  KeyHash hash{};
  Place place{};
  std::string_view key;
};

/// The places from `from` up to, but excluding, `end`. An `end` of Place{} means the end of all places.
struct PlaceRange {
  Place from{};
  Place end{};

  [[nodiscard]] bool holds(Place place) const { return place >= from && (place < end || end == Place{}); }
};

/// Two rounds of xor and multiplication by odd numbers, each of which can be undone.
class Placement {
 public:
  explicit Placement(std::uint64_t secret)
      : mask_{mix(secret)}, first_{mix(secret + 1) | 1}, second_{mix(secret + 2) | 1} {}

  [[nodiscard]] Place place_of(KeyHash hash) const {
    std::uint64_t bits = (static_cast<std::uint64_t>(hash) ^ mask_) * first_;
    bits ^= bits >> half;
    bits *= second_;
    return Place{bits ^ bits >> half};  // The low bits of a product know nothing of the high ones.
  }
  [[nodiscard]] KeyHash hash_at(Place place) const {
    std::uint64_t bits = static_cast<std::uint64_t>(place);
    bits = (bits ^ bits >> half) * inverse(second_);
    bits ^= bits >> half;
    return KeyHash{bits * inverse(first_) ^ mask_};
  }

 private:
  static constexpr unsigned half = 32;

  /// Of an odd number, mod 2^64: each step of Newton's doubles the bits that are right.
  static constexpr std::uint64_t inverse(std::uint64_t odd) {
    std::uint64_t x = odd * 3 ^ 2;
    for (int step = 0; step < 4; ++step) x *= 2 - odd * x;
    return x;
  }

  std::uint64_t mask_;
  std::uint64_t first_;
  std::uint64_t second_;
};

}  // namespace geolru::crdt
