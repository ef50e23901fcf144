// demo/sim/checkers/bystanders.hpp – checks that faults and repairs destroy no data without need. Not thread-safe.
//
// A bystander is a key whose last write is a confirmed set of a member that another member had heard of, or
// that all others remember. It is watched until it expires, is set again or is lost, and each loss needs an
// excuse with evidence about that key. There are two ways to lose it:
//
//   A newer record   Every newer record of the key, of its tag or of the clear must stand for a call that may
//                    beat the set. This holds on nodes of any size.
//   A dropped copy   A holder is a member that has the value, and room for all keys unless the key is kept. So
//                    eviction excuses nothing, and every holder that loses the value needs a reason.
#pragma once

#include <array>
#include <map>
#include <set>

#include "demo/sim/checkers/checker.hpp"
#include "demo/sim/faults/faults.hpp"
#include "demo/sim/users/callers.hpp"
#include "demo/sim/users/follower_writes.hpp"

namespace geolru::sim {

class Bystanders final : public RuleChecker {
 public:
  /// How the watch of a bystander ends. The fates from `erased` on are the excuses.
  enum Fate : std::size_t {
    survived,   ///< A holder serves the value after the heal.
    untouched,  ///< No record has replaced it by then, but no member with room has ever had the value.
    expired,    ///< Its TTL has passed.
    replaced,   ///< A later or concurrent call has set the key.
    erased,     ///< A call has erased the key or its tag, or cleared the cache.
    crashed,    ///< The last holder has stopped without a snapshot.
    uncopied,   ///< The last holder was new, and has dropped it in a resync after its source had stopped.
    resynced,   ///< The last holder has dropped it in a resync, and a reserve has been full since the set.
    snapshot_lost,  ///< The last holder's disk has failed, or its snapshot was too old or never confirmed.
    delayed_erase,  ///< A follower has repeated an unanswered erase of the key or its tag, or such a clear.
    delayed_stub,   ///< A follower has repeated a concurrent unanswered set, which has become a stub.
    wrong_clock,    ///< A wrong clock has expired it, emptied its last holder or misdated a write.
    fates
  };
  [[nodiscard]] static const char* name(std::size_t fate);

  Bystanders(World& world, const Checker& checker, Callers& callers, const FollowerWrites& followers,
             const Faults& faults);

  /// Starts the members' users, who set, confirm and read the keys that no follower writes.
  void run();
  void stop() { timers_.cancel(); }
  /// Confirms a set on the node that made it, and watches the key if that succeeds.
  void confirm(NodeId node, const std::string& key, const Stamp& set);
  /// Called when the cluster has healed and agrees. Ends all watches.
  void check_end();

  [[nodiscard]] std::uint64_t watched() const { return watched_; }
  /// Returns how many confirmed sets made no bystander, because no other member had heard of theirs.
  [[nodiscard]] std::uint64_t unheard_of() const { return unheard_of_; }
  /// Returns how many of the bystanders have had a holder.
  [[nodiscard]] std::uint64_t held() const { return held_; }
  [[nodiscard]] const std::array<std::uint64_t, fates>& counts() const { return counts_; }

 private:
  /// One run of a member.
  struct Run {
    NodeId node = 0;
    std::uint32_t incarnation = 0;
  };
  struct Watch {
    Write set;
    std::map<NodeId, bool> holders = {};  // True while the holder withholds the value after a restart.
    // For each member that got the value during its first copy, the run from which that copy comes.
    std::map<NodeId, Run> sources = {};
    bool was_held = false;
  };
  /// The state of a member when its values were last looked at.
  struct View {
    Us looked_at{};
    std::uint64_t dropped_by_resync = 0, lives_from_nothing = 0;
    Hlc withheld_up_to;
    crdt::Stamps watermarks;
  };

  void wrote(NodeId node, const Write& write) override;
  void delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame& frame) override;
  void stepped(NodeId node) override;
  void crashing(NodeId node) override;
  void started(NodeId node) override;
  void lost_slot(NodeId node) override;
  void saved(NodeId node, const gossip::SavedState& state) override;
  void lost_snapshot(NodeId node) override;

  [[nodiscard]] bool is_heard_of(Origin member) const;
  [[nodiscard]] bool is_remembered(NodeId node) const;
  [[nodiscard]] bool is_replaceable(NodeId node) const;
  void use();
  void watch(KeyHash hash, const Stamp& stamp);
  [[nodiscard]] Fate fate_by(const Write& record, const Write& set) const;
  [[nodiscard]] std::optional<Fate> fate_by(const FollowerWrites::Call& call, const Write& record,
                                            const Write& set) const;
  void note_forgetting(NodeId node);
  void look(NodeId node);
  [[nodiscard]] bool note_holder(NodeId node, Watch& watch);
  [[nodiscard]] std::optional<Fate> reason_for_loss(NodeId node, const Watch& watch) const;
  [[nodiscard]] bool has_resynced_while_new(NodeId node, const Write& set) const;
  [[nodiscard]] bool has_changed_source(NodeId node, const Write& set) const;
  [[nodiscard]] bool has_lost_source(NodeId node, const Watch& watch) const;
  [[nodiscard]] bool lose_holder(NodeId node, Watch& watch, std::optional<Fate> reason);
  [[nodiscard]] bool has_expired(const Write& set) const;
  [[nodiscard]] View view_of(NodeId node) const;
  /// Ends the watches for which `ends` returns true.
  void end_if(const std::function<bool(Watch&)>& ends);
  bool end(Fate fate) { return ++counts_[fate] != 0; }

  Callers& callers_;
  const FollowerWrites& followers_;
  const Faults faults_;
  Random random_;
  Timers timers_{world_.events()};
  std::map<KeyHash, Watch> watches_;
  std::map<NodeId, View> views_;
  std::map<NodeId, std::size_t> loans_refused_;  // As of the last note_forgetting().
  Us reserve_full_at_ = Us::min();  // The last time at which a member's stubs found its reserve full.
  std::map<NodeId, std::pair<WallMs, WallMs>>
      loadable_;  // The period in which a snapshot must yield all values.
  std::map<NodeId, Us> started_at_;
  std::map<NodeId, crdt::Stamps> saved_watermarks_;
  std::set<NodeId> standing_in_;  // These must answer for their first runs, which had no room for a snapshot.
  bool has_run_vanished_ =
      false;  // A member has lost its data, so the snapshots that await it may stay unconfirmed.
  std::uint64_t watched_ = 0, held_ = 0, unheard_of_ = 0;
  std::array<std::uint64_t, fates> counts_{};
};

}  // namespace geolru::sim
