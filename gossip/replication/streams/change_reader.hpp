// gossip/replication/streams/change_reader.hpp – reads batches of deltas from the store's change rings.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include <optional>
#include <vector>

#include "gossip/cluster/cluster_state.hpp"
#include "gossip/replication/streams/batch.hpp"
#include "gossip/replication/streams/stream_writer.hpp"

namespace geolru::gossip {

/// Links that are pumped together stop at the same position of the rings. So between begin_sharing() and
/// end_sharing(), a batch is read and encoded once for all links whose cursors are equal.
class ChangeReader : Component {
 public:
  ChangeReader(Context& context, const ClusterState& cluster, StreamWriter& writer)
      : Component{context}, cluster_{cluster}, writer_{writer} {}

  /// Reads the heads of the rings, and has the next write wake the engine. Returns true if the store has changed.
  [[nodiscard]] bool poll();
  /// Returns the number of changes that the last poll() found.
  [[nodiscard]] std::uint64_t changes_found() const { return changes_found_; }
  /// Returns the number of changes that all calls of poll() have found.
  [[nodiscard]] std::uint64_t changes_total() const { return changes_total_; }
  /// Returns the position in the shard's ring at which a pass that begins now should end.
  [[nodiscard]] std::uint64_t head(std::size_t shard) const {
    return is_sharing_ ? heads_[shard] : store_.head(shard);
  }

  /// Reads as many of the changes after `from` as fit into one frame. `lane` selects among them.
  [[nodiscard]] Batch read(Now now, const Link& link, const crdt::RingCursor& from, const crdt::Lane& lane);
  /// Returns true if a lane of a late stream has read its share of `batches` for this turn of the event loop. The
  /// lane may omit millions of changes, which no window limits, so a timer then continues it.
  [[nodiscard]] bool is_turn_over(unsigned batches);

  void begin_sharing() { is_sharing_ = true; }
  void end_sharing();
  /// Returns a shared batch for `link` that begins at `from`, or null. Batches are used in order, so the search
  /// begins at the index `next`, and advances it.
  [[nodiscard]] Batch* find_shared(const Link& link, const crdt::RingCursor& from, std::size_t& next);
  /// Keeps `batch` for other links to reuse, and returns the kept batch. If sharing is off or the list is full,
  /// returns `batch` itself.
  [[nodiscard]] Batch& share(Batch& batch);

 private:
  const ClusterState& cluster_;
  StreamWriter& writer_;
  std::vector<std::uint64_t> heads_;  // The head of each change ring at the last poll().
  std::uint64_t changes_found_ = 0, changes_total_ = 0;
  bool is_sharing_ = false;
  std::vector<Batch> shared_;
};

}  // namespace geolru::gossip
