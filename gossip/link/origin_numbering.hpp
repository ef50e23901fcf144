// gossip/link/origin_numbering.hpp – assigns small numbers to origins, so that each link can store its peer's
// watermarks in a plain array. Not thread-safe: the engine serialises all calls.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <utility>
#include <vector>

#include "gossip/wire/message.hpp"

namespace geolru::gossip {

class OriginNumbering {
 public:
  using Number = std::uint32_t;

  [[nodiscard]] std::optional<Number> find(Origin origin) const;
  /// Assigns a number to each new origin in `updates`. At most limits::digest_rows_max origins get one,
  /// because a faulty peer could report any number of origins.
  void add(const Stamps& updates);
  /// Frees every number whose entry in `used` is false.
  void keep_only(const std::vector<bool>& used);

  [[nodiscard]] bool is_full() const { return numbers_.size() >= limits::digest_rows_max; }
  /// Returns an exclusive upper bound on the numbers in use.
  [[nodiscard]] std::size_t end() const { return end_; }
  [[nodiscard]] const std::vector<std::pair<Origin, Number>>& by_origin() const { return numbers_; }
  [[nodiscard]] std::string_view check() const;

 private:
  std::vector<std::pair<Origin, Number>> numbers_;  // Invariant: sorted; numbers are unique and below end_.
  std::vector<Number> free_;                        // Invariant: holds the unused numbers below end_.
  Number end_ = 0;
};

/// Holds one stamp per origin, indexed by the origin's number. A missing stamp reads as the floor.
class StampsByOrigin {
 public:
  explicit StampsByOrigin(OriginNumbering& origins) : origins_{&origins} {}

  [[nodiscard]] Hlc find(Origin origin) const;
  /// Returns true if these watermarks cover the GC horizon of an origin or of an alias.
  [[nodiscard]] bool covers(Origin origin, Hlc horizon) const;
  /// Makes find() return at least `floor` for every origin. A floor falls only with a clock that is set back.
  void set_floor(Hlc floor) { losses_ += floor < std::exchange(floor_, floor) ? 1 : 0; }
  [[nodiscard]] Hlc floor() const { return floor_; }
  /// Raises the stamps to at least those in `updates`. Ignores new origins if no number is left for them.
  void learn(const Stamps& updates);
  void forget_before(WallMs horizon);
  /// Clears the stamp of each origin whose entry in `numbers` is true.
  void forget(const std::vector<bool>& numbers);
  /// Returns the nonzero stamps, sorted by origin.
  [[nodiscard]] Stamps sorted() const;
  /// Returns a counter that rises whenever a stamp may have fallen.
  [[nodiscard]] std::uint64_t losses() const { return losses_; }
  /// Sets the entry in `used` of each origin that has a stamp. `used` must have OriginNumbering::end() entries.
  void mark_used(std::vector<bool>& used) const;

 private:
  OriginNumbering* origins_;
  std::vector<Hlc> stamps_;
  Hlc floor_;
  std::uint64_t losses_ = 0;
};

/// Returns the highest GC horizon that is above the peer's watermark for the same origin, or zero. This node
/// has forgotten writes up to that stamp which the peer may lack, so the peer's older values may be stale.
[[nodiscard]] Hlc unsafe_up_to(const Stamps& gc_horizons, const StampsByOrigin& peer_watermarks);

}  // namespace geolru::gossip
