// gossip/replication/streams/sender_state.hpp – the state that Sender keeps for each link.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include <optional>

#include "crdt/shard/scan.hpp"
#include "gossip/replication/streams/catch_up_window.hpp"
#include "gossip/replication/streams/held_back.hpp"
#include "gossip/replication/streams/large_sessions.hpp"

namespace geolru::gossip {

struct OutboundStream {
  /// A heartbeat that waits until the held-back records before it have been sent.
  struct Pending {
    Heartbeat heartbeat;
    HeldBack::Turn turn = 0;
    OutgoingSessions::Turn sessions_turn = 0;
  };
  /// The size of a backlog, which is sampled every 2 s.
  struct Trend {
    SteadyMs at{};
    /// This node's writes minus the records sent, in the last two samples. Only the differences have a meaning.
    std::optional<std::int64_t> unsent, unsent_before;
    bool is_growing = false;  ///< The last sample was no smaller than either of the two before it.
  };

  std::uint32_t id = 0;        ///< Stream number. It rises with every catch-up and every stop.
  std::uint32_t requests = 0;  ///< Number of catch-ups and resyncs that the peer has requested.
  crdt::RingCursor cursor;     ///< Position of the next change to send in the store's change rings.
  std::optional<Stamps> pass_watermarks;  ///< Watermarks to send when the pass over the rings ends.
  HeldBack held;                          ///< Records that the peer's clock would not accept yet.
  OutgoingSessions sessions;
  std::vector<std::uint64_t> looked_ahead;  ///< The heads of the rings at the last Sender::look_ahead().
  std::optional<Pending> pending;
  std::optional<SteadyMs> resume_at;  ///< When a stream that the peer has refused is tried again.
  unsigned refusals = 0;              ///< Number of refusals since the peer last acknowledged anything.
  Hlc covered;  ///< The peer had this node's writes up to this stamp, or was sent them by this stream.
  bool is_resumed =
      false;  ///< The catch-up has resumed another, whose watermark `covered` does not include yet.
  CatchUpWindow window;  ///< Carries over from one stream to the next.
  Trend trend;
  Origin detour_for{};        ///< The writer for which the peer has invited a push since the last push ended.
  std::uint64_t records = 0;  ///< Number of records sent on the link.

  /// Returns true if records have been read from the store, but not sent.
  [[nodiscard]] bool holds_records() const { return !held.empty() || !sessions.empty(); }
  [[nodiscard]] bool may_hold_more() const { return held.has_space() && sessions.has_space(); }
};

/// The catch-up that this node sends to one peer.
struct CatchUpScan {
  CatchUpKind kind{};
  crdt::Scan scan;
  std::optional<crdt::Scan> early_scan;  ///< Runs first, and sends the early changes of the backlog.
  std::vector<Hlc> entered = {};  ///< For each shard, the last stamp from before the early scan entered it.
  Stamps promised;                ///< The watermarks that the scan delivers. Empty if it resumes another.
  Hlc resync_up_to;        ///< A resync confirms all entries up to this stamp. Zero in a plain catch-up.
  ResumeToken sent_token;  ///< The last resume token that was sent.
  SteadyMs began_at{};
  bool is_second_copy = false;  ///< The push also sends writes that the peer has as stubs (see SecondCopies).

  /// Returns true if the scan sends the writes of all origins.
  [[nodiscard]] bool is_of_all() const { return kind == CatchUpKind::whole || kind == CatchUpKind::push; }
};

}  // namespace geolru::gossip
