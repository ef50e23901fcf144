// gossip/replication/streams/write_retention.hpp – makes the store keep the writes that peers still lack when memory is
// short. Not thread-safe: the engine serialises all calls.
//
// Forgetting a stub before a peer has it makes that peer drop its older values. So the store waits for:
//   - every linked peer, according to the watermarks that the peer has reported;
//   - the neighbours and regions without a link, for as long as AbsentPeers says;
//   - an absent member of another region in which at most one member runs, since a crash of that one would lose the
//     only stubs. This is a mere backup, which needs a quarter of the capacity and half of the reserve free;
//   - the nodes behind the seeds, until this node has a link and each seed has answered or is a member,
//     and at most for a membership record's lifetime, unless this node has never reached anybody.
//
// That list misses a peer for a moment whenever a link, a relay or a listener is replaced. So an acknowledgement is
// provisional for 10 s, in which such a peer gets its writes or appears in the list.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "gossip/cluster/cluster_state.hpp"
#include "gossip/replication/streams/live_streams.hpp"

namespace geolru::gossip {

class WriteRetention : Component {
 public:
  WriteRetention(Context& context, Now now, const ClusterState& cluster, DigestExchange& digests,
                 const LiveStreams& live);

  /// Tells the store which writes all peers have, so that it drops those stubs first. Called every round.
  void update_acknowledged(Now now);
  /// Called when this node has emptied its store. It no longer has the writes that were acknowledged, and its peers
  /// would have to resync if it forgot them while it bootstraps.
  void start_from_nothing(Now now);
  /// Called when a link closes.
  void on_link_lost(Now now, const Link& link);
  /// Returns true if the whole reserve may fill with stubs for a peer that has no link.
  [[nodiscard]] bool is_peer_absent() const { return acknowledged_by_absent().has_value(); }
  /// Tells the store which changes all links have sent. Called every round, and when links or roles change.
  void update_streamed(Now now);
  /// Called after links have sent changes. Frees the evicted values that were kept only to be sent.
  void release_streamed(Now now) {
    if (store_.has_unsent_values()) update_streamed(now);
  }

 private:
  using Table = std::shared_ptr<const Stamps>;

  /// A time in which members may run that this node has not heard of.
  struct Search {
    SteadyMs began;
    Hlc acknowledged;         // Those members are assumed to have all writes up to this stamp.
    std::size_t regions = 0;  // Number of regions known before one disappeared.
  };

  void note_strangers(Now now);
  [[nodiscard]] std::optional<Hlc> acknowledged_by_absent() const;
  [[nodiscard]] std::optional<Hlc> acknowledged_by_backed_up(WallMs time) const;
  [[nodiscard]] Stamps acknowledged_by_all(Hlc needed);

  const ClusterState& cluster_;
  DigestExchange& digests_;
  const LiveStreams& live_;

  const SteadyMs started_at_;
  bool has_linked_ = options_.seeds.empty();
  std::size_t regions_known_ = 0;  // The regions with a member that has not left. Zero without a link.
  std::optional<Search> search_;
  std::map<std::string, Stamps> last_reports_;  // By region, the watermarks on the last link that was lost.
  SteadyMs unsettled_at_ = started_at_;  // The start, or the last loss of a needed link to another region.
  WallMs backups_ended_at_{};            // Members that were last heard before this time get no backup.
  std::deque<std::pair<SteadyMs, Stamps>> tables_{1};  // Past acknowledgements, from the one that counts.
  Table acknowledged_ = std::make_shared<Stamps>(), provisional_;  // For Store::keep_unacknowledged().
  SteadyMs acknowledged_at_{};

  std::vector<crdt::Streamed> streamed_;   // For Store::keep_unsent(), by shard.
  std::vector<std::uint64_t> checkpoint_;  // How far all links had sent each ring at `checkpoint_at_`.
  SteadyMs checkpoint_at_{};
};

}  // namespace geolru::gossip
