// crdt/lifetime.hpp – encodes the lifetime of a record in 32 bits. Pure functions.
//
// Up to 49 days, the code counts milliseconds from the record's version. Higher codes count steps of ten seconds, and
// reach 19 years. The highest code means no expiry. A greater code always means a later expiry.
#pragma once

#include <algorithm>
#include <cstdint>

#include "crdt/stamp.hpp"

namespace geolru::crdt {

/// The longest lifetime that is exact to the millisecond.
inline constexpr Ms exact_ttl_max = std::chrono::days{49};
/// The lifetime of an entry without expiry. It is finite, so that times can be computed with it.
inline constexpr Ms no_expiry = std::chrono::days{36'500};

inline constexpr std::uint32_t no_expiry_code = 0xffffffff;
inline constexpr Ms coarse_ttl_step{10'000};
/// The longest lifetime of an entry that does expire.
inline constexpr Ms coarse_ttl_max =
    exact_ttl_max + (no_expiry_code - 1 - exact_ttl_max.count()) * coarse_ttl_step;

/// Returns the expiry of a record whose version is at `from`. It is never before `from` plus `code` milliseconds.
[[nodiscard]] constexpr WallMs expiry_of(WallMs from, std::uint32_t code) {
  if (Ms{code} <= exact_ttl_max) [[likely]]
    return from + Ms{code};
  if (code == no_expiry_code) return from + no_expiry;
  return from - from.time_since_epoch() % coarse_ttl_step + exact_ttl_max +
         (code - exact_ttl_max.count()) * coarse_ttl_step;
}

/// Returns the code for a lifetime that counts from `from`. A coarse expiry is rounded down to a multiple of the step,
/// so that encoding it again from another version does not move it. What remains of `no_expiry` is still no expiry.
[[nodiscard]] constexpr std::uint32_t encode_ttl(WallMs from, Ms lifetime) {
  if (lifetime <= exact_ttl_max) [[likely]]
    return static_cast<std::uint32_t>(lifetime.count());
  if (lifetime > no_expiry / 2) return no_expiry_code;
  const Ms aligned = std::min(lifetime + from.time_since_epoch() % coarse_ttl_step, coarse_ttl_max);
  return static_cast<std::uint32_t>(exact_ttl_max.count() + (aligned - exact_ttl_max) / coarse_ttl_step);
}

/// These two encode a TTL that belongs to no version yet.
[[nodiscard]] constexpr std::uint32_t encode_ttl(Ms ttl) { return encode_ttl(WallMs{}, ttl); }
[[nodiscard]] constexpr Ms decode_ttl(std::uint32_t code) { return expiry_of(WallMs{}, code) - WallMs{}; }

}  // namespace geolru::crdt
