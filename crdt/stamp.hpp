// crdt/stamp.hpp – the types of time that order writes. Plain values.
//
// Every record has two times. Its `Stamp` says when and where the record was made, and replication uses it to
// track which writes a node has. Its `Version` decides which record of a key wins. The two are equal for a set
// or an erase. A load or an amendment is *backdated*: its version is earlier than its stamp, so that it loses
// to the writes that its node had not seen.
#pragma once

#include <chrono>
#include <compare>
#include <cstdint>

namespace geolru::crdt {

using Ms = std::chrono::milliseconds;

struct WallClockTag {};
struct SteadyClockTag {};

/// Milliseconds since 1970 by some node's wall clock, which may be wrong and may jump.
using WallMs = std::chrono::time_point<WallClockTag, Ms>;

/// Milliseconds of a monotonic clock, for timers. The type differs from WallMs so that the two cannot be mixed.
using SteadyMs = std::chrono::time_point<SteadyClockTag, Ms>;

/// Identifies one incarnation of a node by a random 64-bit number. The named values are not nodes.
enum class Origin : std::uint64_t {
  none = 0,
  /// A watermark of `all` covers every origin. It replaces the rows of the origins that ended before it.
  all = ~std::uint64_t{0} - 1,
  /// If an origin is dropped early from a full table, its GC horizon is merged into the horizon of `others`.
  others = ~std::uint64_t{0},
};

/// The 64-bit hash by which all nodes identify a key. See `hash_key`.
enum class KeyHash : std::uint64_t {};

/// A time of the hybrid logical clock. The upper 48 bits are milliseconds since 1970, and the lower 16 bits are
/// a counter that orders the events within one millisecond. One step of that counter is a *tick*.
struct Hlc {
  std::uint64_t raw = 0;

  static constexpr Hlc at(WallMs wall, std::uint16_t counter = 0) {
    const auto ms = wall.time_since_epoch().count();  // A time before 1970 counts as 1970.
    return {(ms < 0 ? 0 : static_cast<std::uint64_t>(ms) << 16) | counter};
  }
  /// Returns the last hybrid time within the millisecond `wall`.
  static constexpr Hlc end_of(WallMs wall) { return at(wall, 0xffff); }

  [[nodiscard]] constexpr std::uint16_t counter() const { return static_cast<std::uint16_t>(raw); }
  [[nodiscard]] constexpr WallMs ms() const { return WallMs{Ms{static_cast<std::int64_t>(raw >> 16)}}; }
  [[nodiscard]] constexpr bool is_zero() const { return raw == 0; }

  friend constexpr auto operator<=>(const Hlc&, const Hlc&) = default;
};

/// Says when and on which node a record was made. Stamps are ordered by time, and then by origin.
struct Stamp {
  Hlc hlc;
  Origin origin = Origin::none;

  friend constexpr auto operator<=>(const Stamp&, const Stamp&) = default;
};

/// Returns the first odd time after `hlc`. Loads and amendments move to odd times, whereas the clock issues only
/// even ones. Such a record therefore never ties with a set or an erase that it has not seen.
[[nodiscard]] constexpr Hlc load_time_after(Hlc hlc) { return {(hlc.raw + 1) | 1}; }

/// Returns whether a record holds a loaded value, perhaps with a new TTL. The value of any other record may have no
/// source. Among the records with an odd `as_of`, the writer marks these by the second lowest bit of the stamp, which
/// every relay and snapshot preserves. Releases up to 0.8 leave that bit to chance, so no merge may rely on it.
[[nodiscard]] constexpr bool is_loaded(Hlc as_of, Hlc stamp) {
  return as_of.raw % 2 == 1 && stamp.raw % 4 == 2;
}

/// The rank of a record among the records of its key. The later `as_of` wins, and the origin breaks a tie.
/// store/load.hpp and amendment.hpp explain how backdated records choose their `as_of`.
struct Version {
  Hlc as_of;
  Origin origin = Origin::none;

  friend constexpr auto operator<=>(const Version&, const Version&) = default;
};

}  // namespace geolru::crdt
