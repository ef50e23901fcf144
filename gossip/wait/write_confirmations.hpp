// gossip/wait/write_confirmations.hpp – decides when a write of this node counts as confirmed, and notices slow
// neighbours. Not thread-safe: the engine serialises all calls.
//
// If a neighbour does not acknowledge a write in time, later confirmations skip that neighbour until it has
// acknowledged the write, or catches up after a stall. Confirmations do not wait for a neighbour that is still
// joining; see OwnAckSetJoiner. They do wait for one that is being redialled; see NeighbourRedialer.
#pragma once

#include <bitset>
#include <optional>

#include "gossip/elect/decider_election.hpp"
#include "gossip/liveness/slow_peer_detector.hpp"

namespace geolru::gossip {

/// Interval at which this node repeats its request that the neighbours acknowledge a write. The request
/// travels in a link's stream, and is not delivered while that stream is not live yet.
inline constexpr Ms confirmation_retry{25};
/// A neighbour counts as late after this many requests to acknowledge one write. Requests are counted instead
/// of time, so that a stall of this node, which adds only one request, does not make a neighbour look late.
inline constexpr unsigned rounds_when_late = 3;

class WriteConfirmations : Component {
 public:
  WriteConfirmations(Context& context, DeciderElection& election, const ClusterState& cluster)
      : Component{context}, election_{election}, lifecycle_{cluster.lifecycle}, relinks_{cluster.relinks} {}

  /// Returns true if all neighbours and their followers have applied `write`, false if the confirmation ends
  /// without one of them, and nullopt if it must keep waiting. `asker` is the link of the neighbour that
  /// requested the confirmation, if any. The confirmation does not wait for that neighbour.
  [[nodiscard]] std::optional<bool> result_of(Now now, Hlc write, LinkId asker, bool is_overdue);
  /// Called when a neighbour catches up. It will answer from its store again, so no later write may skip it.
  void await_again(const Link& link) {
    missed_[link] = {};
    caught_up_[link] = store_.clock().last();
  }
  /// Called when a caller has given up a request that it sent at `since`, and writes by itself. The confirmation of that
  /// write does not begin the neighbour's timeout again.
  void note_unanswered(const Link& link, SteadyMs since) {
    if (!is_silent(link)) unanswered_since_[link] = since;
  }
  void note_late(Now now, Hlc write, LinkId asker);
  void add_to(Health& health, Now now) const;

 private:
  /// The times at which a neighbour has held up confirmations.
  struct Lateness {
    Hlc write;  // The last delayed write. No further delay is counted until the neighbour acknowledges it.
    SlowPeerDetector delays;
    std::bitset<SlowPeerDetector::times>
        were_followers;  // The neighbour had the write, but its followers did not.
  };

  [[nodiscard]] bool is_awaited(const Link& link, Hlc write, LinkId asker) const;
  [[nodiscard]] bool is_silent(const Link& link) const {
    return unanswered_since_[link] && !link.activity.was_heard_since(*unanswered_since_[link] + Ms{1});
  }
  [[nodiscard]] EscapedLogText cause_of_delays(const Link& link) const;

  DeciderElection& election_;
  const Lifecycle& lifecycle_;
  const NeighbourRedialer& relinks_;
  PerLink<Hlc> missed_{links_};     // The last write that the neighbour did not acknowledge in time.
  PerLink<Hlc> caught_up_{links_};  // The timeouts of the writes up to this one start no skipping.
  PerLink<std::optional<SteadyMs>> unanswered_since_{links_};
  PerLink<Lateness> lateness_{links_};
  bool has_missed_joining_ = false;
  bool has_missed_relink_ = false;
};

}  // namespace geolru::gossip
