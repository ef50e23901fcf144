// gossip/replication/ended_writer_retirer.hpp – bounds what a member keeps for the writers that have ended. Not
// thread-safe: the engine serialises all calls.
//
// Every start of a member is a new writer, which costs a row in each shard, a watermark and a GC horizon for the whole
// retention. The rows of crowded shards are freed after a day. If there are too many watermarks, the oldest are
// *merged* in two steps:
//
//   1. This node raises the watermark of Origin::all above them. That watermark spreads by catch-ups like any other, so
//      a node that has it also has the writes which it stands for.
//   2. Some minutes later, this node drops those watermarks, and merges their GC horizons into that of Origin::all.
//
// So a peer that has kept up needs no resync, and any other needs one.
#pragma once

#include "gossip/cluster/cluster_state.hpp"

namespace geolru::gossip {

class EndedWriterRetirer : Component {
 public:
  EndedWriterRetirer(Context& context, ClusterState& cluster) : Component{context}, cluster_{cluster} {}

  /// `has_all_writes` is true if this node has caught up with the peers that it hears.
  void on_gossip_round(Now now, bool has_all_writes);
  /// Returns the time before which no watermark is needed.
  [[nodiscard]] WallMs merged_before() const { return merged_.ms(); }

 private:
  void retire_rows_if_due(Now now);
  void merge_oldest(Now now);
  [[nodiscard]] Hlc mergeable_up_to(Now now) const;

  ClusterState& cluster_;
  SteadyMs rows_due_at_{};
  Hlc announced_, merged_;  // The watermark of Origin::all at the first step, and at the second.
  SteadyMs merge_at_{};
};

}  // namespace geolru::gossip
