// demo/sim/checkers/repetition_checker.hpp – checks what becomes of the writes that a follower repeats on a new link.
// Not thread-safe.
//
//   Faithful  A repetition makes an erase only of an unanswered erase, or of a write whose time or deadline is too
//             far ahead. It dates an unanswered set at most `max_drift` after its call.
//   Repeated  Once a follower has emptied its list, its member has each write that the list held when the link
//             began, or a newer one. A member with room also has the value. The exceptions are writes at or
//             below a GC horizon, and those of a list that has overflowed.
#pragma once

#include <map>

#include "demo/sim/checkers/checker.hpp"
#include "demo/sim/faults/faults.hpp"
#include "demo/sim/users/follower_writes.hpp"

namespace geolru::sim {

class RepetitionChecker final : public Watcher {
 public:
  RepetitionChecker(World& world, const Checker& checker, const FollowerWrites& writes, Faults faults)
      : world_{world}, checker_{checker}, writes_{writes}, faults_{std::move(faults)} {
    world_.watch(*this);
  }

  /// Returns how many listed writes were found on the next member, and how many of those with their value.
  [[nodiscard]] std::uint64_t found() const { return found_; }
  [[nodiscard]] std::uint64_t values_found() const { return values_found_; }

 private:
  using Call = FollowerWrites::Call;
  struct Row {
    const Call* call = nullptr;
    /// The follower lists the write at least until this stamp is released. Empty while no member has it.
    std::optional<Stamp> listed_until;
    bool is_due = false;  // The present link has begun with this row.
  };
  /// The writes that a follower certainly lists.
  struct List {
    std::map<KeyHash, Row> rows;
    std::map<Origin, Hlc> released;
    NodeId member = 0;
    Stamp attached;  // The member's origin, and its time when the follower asked to attach.
    Stamp link;      // The value of `attached` for the last attempt that succeeded.
    std::uint64_t links_opened = 0;
  };

  [[nodiscard]] bool sees_followers() const override { return true; }
  void wrote(NodeId node, const Write& write) override;
  void decided(NodeId node, const gossip::Output& output) override;
  void delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame& frame) override;
  void stepped(NodeId node) override;
  void crashing(NodeId node) override { lists_.erase(node); }

  void begin_link(List& list) const;
  void check_repeated(NodeId member, const Call& call);
  [[nodiscard]] WallMs earliest_time_of(const Call& call) const;
  void note_gc_horizons(NodeId member);
  void note_resync(NodeId member);

  World& world_;
  const Checker& checker_;
  const FollowerWrites& writes_;
  const Faults faults_;
  std::map<NodeId, List> lists_;
  Hlc gc_horizon_;                         // The highest that any member has had when it took a repetition.
  std::map<NodeId, Hlc> resync_horizons_;  // The same for the peers that a member had to resync with.
  std::uint64_t found_ = 0, values_found_ = 0;
};

}  // namespace geolru::sim
