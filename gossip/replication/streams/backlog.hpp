// gossip/replication/streams/backlog.hpp – makes the store keep the writes that peers still lack when memory is
// short. Not thread-safe: the engine serialises all calls.
//
// Forgetting a stub before a peer has it makes that peer drop its older values. So the store waits for:
//   - every linked peer, according to the watermarks that the peer has reported. A lost link to another region
//     counts for 10 s more, and while that region has no other, since its peer may be behind with some writers;
//   - the neighbours and regions without a link, for as long as Absences says;
//   - the nodes behind the seeds, until a peer has sent its members and each seed has answered or is a member,
//     and at most for a membership record's lifetime, unless this node has never reached anybody.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gossip/cluster/cluster_state.hpp"
#include "gossip/replication/streams/sender.hpp"

namespace geolru::gossip {

class Backlog : Component {
 public:
  Backlog(Context& context, Now now, const ClusterState& cluster, Digests& digests, const Sender& sender);

  /// Tells the store which writes all peers have, so that it drops those stubs first. Called every round.
  void update_acknowledged(Now now);
  /// Called when a link closes.
  void on_link_lost(Now now, const Link& link);
  /// Returns true if the whole reserve may fill with stubs for a peer that has no link.
  [[nodiscard]] bool is_peer_absent() const {
    return acknowledged_by_absent(/*counts_dead=*/false).has_value();
  }
  /// Tells the store which changes all links have sent. Called every round, and when links or roles change.
  void update_streamed(Now now);
  /// Called after links have sent changes. Frees the evicted values that were kept only to be sent.
  void release_streamed(Now now) {
    if (store_.has_unsent_values()) update_streamed(now);
  }

 private:
  struct LostLink {
    SteadyMs at;
    std::string region;
    Stamps watermarks;  // As last reported by the peer.
  };

  /// A time in which members may run that this node has not heard of.
  struct Search {
    SteadyMs began;
    Hlc acknowledged;         // They are assumed to have all writes up to this stamp.
    std::size_t regions = 0;  // How many were known before.
  };

  void note_strangers(Now now);
  [[nodiscard]] std::optional<Hlc> acknowledged_by_absent(bool counts_dead = true) const;
  [[nodiscard]] Stamps acknowledged_by_all(Now now, std::optional<Hlc> by_absent, Hlc needed);

  const ClusterState& cluster_;
  Digests& digests_;
  const Sender& sender_;

  SteadyMs started_at_;
  bool has_linked_;                // True from the start if there are no seeds.
  std::size_t regions_known_ = 0;  // The regions with a member that has not left. Zero without a link.
  bool awaits_diallers_ = false;
  std::optional<Search> search_;
  std::map<Origin, LostLink> relinking_;
  std::shared_ptr<const Stamps> acknowledged_;  // The argument of the last Store::keep_unacknowledged().
  SteadyMs acknowledged_at_{};
  std::deque<std::pair<SteadyMs, std::shared_ptr<const Stamps>>>
      waiting_;  // Its successors, with their times.

  std::vector<crdt::Streamed> streamed_;   // The argument of the last Store::keep_unsent(), by shard.
  std::vector<std::uint64_t> checkpoint_;  // How far all links had sent each ring at `checkpoint_at_`.
  SteadyMs checkpoint_at_{};
};

}  // namespace geolru::gossip
