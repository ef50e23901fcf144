// gossip/replication/handover/handover_receiver.hpp – asks the neighbours for this node's share of the region's keys,
// and takes the values that they offer (see handover_sender.hpp). Those values are merged by the same rules
// as fetched values. Not thread-safe: the engine serialises all calls.
#pragma once

#include <optional>
#include <vector>

#include "gossip/cluster/cluster_state.hpp"
#include "gossip/replication/repair/catch_up_client.hpp"
#include "gossip/replication/streams/large_value_transfers.hpp"

namespace geolru::gossip {

class HandoverReceiver : Component {
 public:
  HandoverReceiver(Context& context, ClusterState& cluster, Replica& replica,
                   const CatchUpClient& catch_up_client, LargeValueTransfers& transfers)
      : Component{context},
        cluster_{cluster},
        replica_{replica},
        catch_up_client_{catch_up_client},
        transfers_{transfers},
        held_{options_.restart.restored ? options_.restart.restored->share : HeldShare{}} {}

  void on_draining(Link& link);
  void on_offer(Now now, Link& link, const ReceivedHandover& offer);
  void on_values(Now now, Link& link, const ReceivedHandover& values);
  void schedule() { is_due_ = true; }
  /// Asks for the share again once the kept values have room after an overflow, which may have evicted some.
  void on_round();
  /// Asks every neighbour for the whole share again. Called when this node has dropped values.
  void start_over();
  /// Sends the requests and answers that are due, if schedule() was called or a catch-up has changed that.
  void pump_if_due(Now now);
  /// Called at Timer::protection.
  void protect_some(Now now);

  /// Returns true if this node has caught up, and a live neighbour has yet to hand over this node's share.
  [[nodiscard]] bool awaits_share(Now now) const;
  /// Returns the last share that this node was given completely.
  [[nodiscard]] HeldShare held_share() const { return held_; }

 private:
  struct Source {
    bool is_asked = false;
    bool has_given_share = false;
    std::optional<Handover> answer;    // The answer to the peer's offer, while it cannot be sent.
    bool answers_last = false;         // The answered offer was the last of a scan.
    bool wants_copies = false;         // The answer asks for values that the peer keeps, too.
    std::vector<crdt::KeyHash> large;  // The large values of the previous offer that are still arriving.
  };

  [[nodiscard]] bool wants(Now now, const crdt::Meta& offered, bool is_given_up, unsigned band);
  [[nodiscard]] bool is_kept_copy(crdt::KeyHash hash) const;
  [[nodiscard]] bool has_room_for(crdt::KeyHash hash);
  [[nodiscard]] bool awaits_link(Now now, const Member& member) const;
  [[nodiscard]] bool takes_share() const;
  void send_answer(Link& link);

  ClusterState& cluster_;
  Replica& replica_;
  const CatchUpClient& catch_up_client_;
  LargeValueTransfers& transfers_;
  HeldShare held_;
  bool has_had_share_ = false;  // This process has received all values of the keys it owns at least once.
  // The counters of KeyOwnership when the need for a pass was last checked.
  std::uint64_t protected_revision_ = 0, protected_reassignments_ = 0;
  crdt::ScanPoint protected_up_to_;  // The progress of that pass. Timer::protection runs until its end.
  bool is_due_ = false;
  bool has_overflowed_ = false;  // The kept values have filled their half since the share was last asked for.
  std::optional<SteadyMs> asking_since_;  // Unset before the first catch-up has ended, and during a resync.
  PerLink<Source> sources_{links_};
};

}  // namespace geolru::gossip
