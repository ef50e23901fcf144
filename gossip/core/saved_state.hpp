// gossip/core/saved_state.hpp – what the engine passes from one run of a node to the next, in a snapshot.
// Values.
#pragma once

#include <optional>
#include <vector>

#include "gossip/core/remembered.hpp"

namespace geolru::gossip {

/// A "run" is one incarnation of a node, named by its origin.
struct SavedState {
  std::uint64_t identity = 0;  ///< The node's identity, by which it owns its share of the keys.
  HeldShare share = {};        ///< The share that the node held before it began to leave.
  Hlc closed;                  ///< A hybrid time after every stamp in the snapshot.
  Stamps watermarks;           ///< Includes the saving run's own watermark, which is `closed`.
  /// Start of the period whose writes the node may have missed. That is the time of saving, unless the saving
  /// run was itself restored and had not been confirmed.
  WallMs down_since{};
  bool was_confirmed = true;  ///< False if the saving run was restored and had not been confirmed.
  /// Since when the node, or the nodes that it caught up from, had followed the cluster without a gap.
  std::optional<WallMs> witness_since;
  /// The other runs that may write, or learn of writes, while this node is down. Sorted.
  std::vector<Origin> awaited;
  /// The ended runs whose knowledge this snapshot includes, newest first: the saving run, its predecessors,
  /// and members that left without a snapshot after delivering their writes.
  std::vector<Origin> included;

  /// The values up to this stamp wait for a full confirmation, because the saving run still withheld them. The
  /// later values need only a peer that has followed the cluster since `last_down_since`.
  Hlc doubted_up_to = {};
  /// The time of saving, unless the saving run never caught up: its previous downtime then continues.
  WallMs last_down_since = {};
  bool continues_downtime = false;
  /// The snapshot has the value of every write that the node has had. Implies `was_confirmed`.
  bool holds_all = false;
  /// The node was cut off from a running peer, and has forgotten writes that it lacks.
  bool has_outrun_peer = false;
  bool knew_old_node = false;  ///< See OldNodeTtlCap.

  friend bool operator==(const SavedState&, const SavedState&) = default;
};

struct RestartOptions {
  Ms max_age{600'000};              ///< Restored values are dropped if they stay unconfirmed for this long.
  bool serves_unconfirmed = false;  ///< Serve restored values after `connect_timeout`, confirmed or not.
  bool takes_local = false;         ///< A member also loads the snapshot of a local cache.
  /// Set if the store was filled from a snapshot before the engine started.
  std::optional<SavedState> restored = std::nullopt;
  /// Set if an earlier run of this member has left a usable file "members".
  std::optional<RememberedCluster> remembered = std::nullopt;
};

}  // namespace geolru::gossip
