// gossip/follow/follower/local_copy_updater.hpp – updates a follower's store and clock from the messages of the member
// that serves the follower. Not thread-safe: the engine serialises all calls.
//
// The store keeps values only while the link to the member lasts. The member tracks each such value in a
// "row", and sends an invalidation notice when the key changes. Stubs outlast the link, because the next
// member may lack writes that this node has seen.
#pragma once

#include "gossip/cluster/cluster_view.hpp"

namespace geolru::gossip {

class LocalCopyUpdater : Component {
 public:
  LocalCopyUpdater(Context& context, Now now, ClusterView& cluster);

  /// Returns the member's hybrid time minus this node's steady time. The estimate errs on the low side.
  [[nodiscard]] std::optional<Ms> clock_offset() const { return offset_; }
  [[nodiscard]] WallMs member_time(Now now) const {
    return offset_ ? WallMs{now.steady.time_since_epoch() + *offset_} : now.wall;
  }
  /// Like clock_offset(), for the member's wall time. Until the first link, this node's own clock stands in.
  [[nodiscard]] Ms wall_offset() const { return wall_offset_; }
  /// Returns the time as of which an unanswered write competes: the member's wall time at the call, but after
  /// every version that this node may have seen until the call's deadline, which a stall of this node can overrun.
  /// The hybrid time would not do, since it may run ahead.
  [[nodiscard]] Hlc time_of_write(SteadyMs called_at) const;
  /// Returns the latest of all received stamps and of the deadlines of unanswered writes. After a reconnect,
  /// the new member waits until its clock has passed this time, so that new writes get later stamps.
  [[nodiscard]] Hlc floor() const { return floor_; }
  void raise_floor(Hlc deadline) { floor_ = std::max(floor_, deadline); }
  /// Returns the time that the version of a newly loaded value must exceed, or this node would reject the
  /// value as stale. Returns zero if the present member has every write that this node has seen.
  [[nodiscard]] Hlc floor_of(crdt::KeyHash hash);

  /// Called when a guest loses its host, so that its next member has passed no trial; see FallbackRegionPolicy.
  void on_host_lost(Now now, const std::string& region);
  /// Returns true while the present member, which is in `region`, may lack keys that the lost host had.
  [[nodiscard]] bool doubts_misses(Now now, const std::string& region) const {
    return lost_ && lost_->region != region && now.steady - lost_->advanced_at < timing::guest_patience;
  }

  void on_attached(Now now, Origin member, const FollowerUpdate& first);
  /// Applies an update's time, invalidation notices and watermarks. If the update also answers a call,
  /// ignores the answer. `asked_at` is when this node sent that call, and bounds the error of clock_offset().
  void on_update(Now now, const FollowerUpdate& update, std::optional<SteadyMs> asked_at);
  void on_members(Now now, const Members& members);
  /// Merges the record of a member's answer, which must have one, into the store. Stores the value only if the
  /// member will report the key's next change. Returns false if the value may be outdated.
  [[nodiscard]] bool take(Now now, const FollowerUpdate& answer);

  /// Returns the member that has last attached this node, even if it is lost.
  [[nodiscard]] Origin member() const { return member_; }
  /// Called when a `wait_applied` ends. That call also succeeds if this node's watermarks cover the write.
  void on_waited(const Stamp& write, bool is_applied) {
    if (is_applied || write.hlc <= cluster_.watermarks.of(write.origin))
      learn_stamp(applied_, write.origin, write.hlc);
  }
  /// Returns true if a second member with these watermarks has the writes for which `wait_applied` has succeeded,
  /// and trails the first member by at most a heartbeat.
  [[nodiscard]] bool is_abreast(const Stamps& watermarks) const;
  /// Like take(), for the answer of a second member with these watermarks, which may lack a record. Stores only
  /// the version, so that take() rejects older answers until the first member has that version too.
  [[nodiscard]] bool take_second(Now now, crdt::KeyHash hash, const FollowerUpdate& answer,
                                 const Stamps& watermarks);

 private:
  struct LostHost {
    std::string region;
    std::vector<Origin> members;
    WallMs lost_at, copied_until;  // The present member has the host's writes up to `copied_until`.
    SteadyMs advanced_at;
  };

  void review_lost_host(Now now);
  void merge(Now now, const crdt::Incoming& record, bool precedes_loads = false);
  [[nodiscard]] Hlc unsafe();

  ClusterView& cluster_;
  std::optional<Ms> offset_;
  Ms wall_offset_;
  Hlc heard_;  // The member's hybrid time in its last update.
  Hlc floor_;
  Stamps seen_;  // For each origin, the latest stamp that any member has sent.
  // The part of `seen_` that the present member may lack: stamps from earlier and second members that are
  // above the present member's watermarks.
  Stamps lacked_;
  Stamps applied_;  // For each origin, the latest write for which `wait_applied` has succeeded.
  Origin member_ = Origin::none;
  // Until this time, the member's miss may only mean that it still lacks a value that the second member has served.
  SteadyMs awaits_hedged_until_{};
  std::optional<LostHost> lost_;
};

}  // namespace geolru::gossip
