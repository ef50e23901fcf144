// gossip/cluster/membership.hpp – the cluster's members, as a last-writer-wins map with a record per origin.
// Eviction and clear() do not affect the map. Removals depend only on the records and the watermarks, so
// nodes with the same information have the same map. Not thread-safe: the engine serialises all calls.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "gossip/wire/message.hpp"

namespace geolru::gossip {

class Membership {
 public:
  explicit Membership(Ms drift_max) : drift_max_{drift_max} {}

  /// Merges a record, and returns true if the map changed. The newest stamp of an origin wins. Of several
  /// incarnations with the same address and name, only the newest is kept.
  bool merge(const Member& member, WallMs now);

  /// Removes and returns the records that have expired, or that lie in the future because `now` went back.
  std::vector<Member> expire(WallMs now);

  /// Shrinks the map to `most` records, keeping `self`, and returns the number dropped. Departed members go
  /// first, then those with no stamp or watermark since `recent`. In both groups the oldest go first.
  std::size_t shrink(std::size_t most, Origin self, WallMs recent,
                     const std::function<Hlc(Origin)>& watermark_of);

  [[nodiscard]] const Member* find(Origin origin) const;
  /// Returns all records, including those of members that have left.
  [[nodiscard]] const std::map<Origin, Member>& all() const { return members_; }
  [[nodiscard]] std::vector<Member> list() const;
  [[nodiscard]] std::size_t size() const { return members_.size(); }
  /// Returns a hash of all records, by which nodes detect that their maps differ.
  [[nodiscard]] std::uint64_t hash() const { return hash_; }
  [[nodiscard]] std::string_view check() const;

 private:
  void erase(std::map<Origin, Member>::iterator it);

  Ms drift_max_;
  std::map<Origin, Member> members_;
  std::map<std::pair<std::string, std::string>, Origin> by_address_;  // Keyed by non-empty address and name.
  WallMs next_expiry_ = WallMs::max();                                // No record expires before this time.
  WallMs last_now_{};       // The latest wall time seen, by which expire() detects a step back.
  std::uint64_t hash_ = 0;  // Invariant: equals the sum of the records' hashes.
};

}  // namespace geolru::gossip
