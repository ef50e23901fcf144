// gossip/replication/sender_state.hpp – what Sender keeps for each link. Serialised by the engine.
#pragma once

#include <map>
#include <optional>

#include "crdt/store/scan.hpp"
#include "gossip/core/stamps.hpp"
#include "gossip/replication/catch_up_window.hpp"
#include "gossip/replication/held_back.hpp"

namespace geolru::gossip {

/// The stream of records to one peer.
struct OutboundStream {
  /// A heartbeat that waits until the held-back records before it have been sent.
  struct Pending {
    Heartbeat heartbeat;
    HeldBack::Turn turn = 0;
  };

  std::uint32_t id = 0;        ///< Rises with every catch-up and every stop.
  std::uint32_t requests = 0;  ///< Number of catch-ups and resyncs that the peer has requested.
  crdt::RingCursor cursor;     ///< Position in the change rings, of the live stream or of the early changes.
  std::optional<Stamps>
      pass_watermarks;  ///< The watermarks to send when the current pass over the rings ends.
  HeldBack held;        ///< Records that the peer's clock would not accept yet.
  std::optional<Pending> pending;
  std::optional<SteadyMs> resume_at;  ///< When a stream that the peer has refused is tried again.
  unsigned refusals = 0;              ///< Number of refusals since the peer last acknowledged anything.
  SteadyMs live_at{};                 ///< When the stream was last live, or not wanted.
  bool sends_early = false;           ///< Live changes are sent although the stream is not live.
  bool yields_to_scan = false;  ///< Early changes took the last free space, so the catch-up gets the next.
};

/// The heartbeats to one peer.
struct WatermarkState {
  bool round_due = false;          ///< The next pass over the rings ends with a heartbeat.
  bool answer_due = false;         ///< That heartbeat asks for acknowledgements at once.
  SteadyMs sent_at{};              ///< When watermarks were last sent.
  std::uint64_t sent_changes = 0;  ///< The store's count of changes in the last round that was due here.
  std::optional<SteadyMs> report_requested_at;  ///< Set while watermarks wait for a fresh digest of the peer.
  Hlc acknowledged;                             ///< How far the peer's own writes were last acknowledged.
  /// For each relayed origin, where relaying began. Its watermark is withheld until the peer has reached that point by
  /// other means, because the earlier writes were not relayed.
  Stamps relayed_from;
};

/// The catch-up that this node sends to one peer. Only `window` outlasts the scan.
struct CatchUpScan {
  crdt::Scan scan;
  Stamps watermarks;  ///< This node's watermarks from before the scan began.
  Hlc resync_up_to;   ///< Zero unless the catch-up is a resync.
  bool is_resumed = false;
  bool is_push = false;    ///< The peer has not requested it.
  ResumeToken sent_token;  ///< The last resume token that was sent.
  CatchUpWindow window;
};

/// Writes of silent origins beyond what is closed, which no close tells the peer of.
struct OrphanWrites {
  std::map<Origin, crdt::OrphanSummary> sent;  // by the last catch-up, as they were when it began
  SteadyMs ended_at = SteadyMs::max();         // when its end was sent; max(): it is yet to be
  bool are_taken = false;                      // The peer has answered since, and refused none.
};

/// The anti-entropy pushes to one peer.
struct AntiEntropyState {
  /// When the end of the last push was sent, until the peer has answered it. SteadyMs::max(): the end is not sent yet.
  std::optional<SteadyMs> pushed_at;
  Stamps
      pushed;  ///< The peer holds the writes up to here once it has answered, unless it refuses a record first.
  OrphanWrites orphans;
};

}  // namespace geolru::gossip
