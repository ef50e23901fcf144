// gossip/follow/follower_copies.hpp – a follower's store and clock, as its member's updates change them.
// Not thread-safe: the engine serialises all calls.
//
// The store has values only while the link lasts, and the member tracks each in a row, to invalidate it.
// Stubs outlast the link, because the next member may lack writes that this node has seen.
#pragma once

#include "gossip/cluster/cluster_state.hpp"

namespace geolru::gossip {

class FollowerCopies : Component {
 public:
  FollowerCopies(Context& context, ClusterState& cluster);

  /// Returns the member's hybrid time minus this node's steady time, erring on the early side.
  [[nodiscard]] std::optional<Ms> clock_offset() const { return offset_; }
  [[nodiscard]] WallMs member_time(Now now) const {
    return offset_ ? WallMs{now.steady.time_since_epoch() + *offset_} : now.wall;
  }
  /// Returns the time that the next member's clock must exceed before it serves this follower.
  [[nodiscard]] Hlc floor() const { return floor_; }
  void raise_floor(Hlc deadline) { floor_ = std::max(floor_, deadline); }
  /// Returns the time that a load's version must exceed for this node to accept its result.
  [[nodiscard]] Hlc floor_of(crdt::KeyHash hash);

  void on_attached(Now now, const FollowerUpdate& first);
  /// Applies everything but the answer. The member sent the update after `asked_at`, if that is set.
  void on_update(Now now, const FollowerUpdate& update, std::optional<SteadyMs> asked_at);
  void on_members(Now now, const Members& members);
  /// Merges an answer's record, and keeps its value only if the member will invalidate it (`has_row`).
  /// Returns false if the value may be outdated.
  [[nodiscard]] bool take(Now now, const crdt::Incoming& record, bool has_row);

 private:
  void merge(Now now, const crdt::Incoming& record);
  [[nodiscard]] Hlc unsafe();

  ClusterState& cluster_;
  std::optional<Ms> offset_;
  Hlc floor_;
  Stamps seen_;    // For each origin, the latest stamp that any member has sent.
  Stamps lacked_;  // The stamps from earlier members that the present member's watermarks do not cover yet.
};

}  // namespace geolru::gossip
