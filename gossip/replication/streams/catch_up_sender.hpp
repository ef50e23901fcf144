// gossip/replication/streams/catch_up_sender.hpp – scans the store to send catch-ups, resyncs and anti-entropy pushes.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include <optional>
#include <vector>

#include "gossip/replication/repair/restored_value_resend_tracker.hpp"
#include "gossip/replication/streams/cross_region_backlog_monitor.hpp"
#include "gossip/replication/streams/live_streams.hpp"

namespace geolru::gossip {

/// A catch-up sends every write above the peer's watermarks. A digest announces it, a scan finds its records, and a
/// heartbeat ends it. That heartbeat lets the peer adopt the digest's watermarks, so it is never sent if the store
/// has forgotten a write that the peer may lack. Only a resync may end then, because it makes the peer drop every
/// old value that the scan did not confirm. Each link has at most one scan, after which its stream is live.
class CatchUpSender : Component {
 public:
  struct Plan {
    CatchUpKind kind{};
    Hlc resync_up_to =
        {};  ///< If not zero, the catch-up is a resync, and confirms every entry up to this stamp.
    ResumeToken from = {};   ///< The position at which an earlier catch-up was interrupted, if any.
    bool continues = false;  ///< The push omits the writes that the push before it has just sent.
  };

  CatchUpSender(Context& context, const ClusterState& cluster, Replica& replica, DigestExchange& digests,
                HeartbeatSender& heartbeats, OvertakingChangeTracker& early,
                const SnapshotConfirmation& snapshot_confirmation,
                RestoredValueResendTracker& restored_pushes, PushHistory& pushes, DeadNeighbourReplays& proxy,
                StreamWriter& writer, DelayedOutboundRecords& delayed, LiveStreams& live,
                const CrossRegionBacklogMonitor& backlog);

  /// Announces a catch-up as the answer to the peer's request number `requests`, and begins its scan. Returns
  /// false if the peer needs a resync instead. The caller must then stop the stream.
  [[nodiscard]] bool begin(Now now, Link& link, const Plan& plan, std::uint32_t requests);
  /// Called when the change rings have overrun a live stream. Begins a scan for the changes from the stream's
  /// cursor on, of which the peer notices nothing. Returns false if the peer must request a catch-up instead.
  [[nodiscard]] bool begin_refill(Link& link);
  /// Sends records until the link's window is full. Returns true once the scan has visited the whole store.
  [[nodiscard]] bool pump(Now now, Link& link);
  /// Called when pump() has returned true. Makes the stream live, and sends the end of the catch-up. Returns false
  /// if the store has forgotten a write that the peer may lack. The caller must then stop the stream.
  [[nodiscard]] bool finish(Now now, Link& link);
  void abandon(Link& link);
  /// Called when the peer has reported its watermarks. A long scan also finds the writes that were made after it
  /// began, including those of the peer's own region. So the scan skips the writes that the peer now has.
  void narrow(const Link& link);
  /// Called in each turn of the event loop. Renews the number of slots that all scans together may visit.
  void renew_budget() { slots_visited_ = 0; }

  /// Returns the watermarks that the current or last scan delivers. Empty if it resumes another.
  [[nodiscard]] const Stamps& promised(const Link& link) const { return scans_[link].promised; }
  [[nodiscard]] SteadyMs began_at(const Link& link) const { return scans_[link].began_at; }

  // -- The writes of ended neighbours (see DeadNeighbourReplays) ---------------------------------------------

  [[nodiscard]] bool may_act_as_proxy(const Link& link) const;
  /// Sends the writes of ended neighbours, and returns true if the stream may go on. The stream waits for these
  /// writes, because the peer's region invites no push while a stream is late.
  [[nodiscard]] bool pump_proxy(Now now, Link& link);
  /// Called every round.
  void tend_proxy(Now now, Link& link);

 private:
  struct CatchUpScan {
    crdt::Scan scan = {};
    std::optional<crdt::Scan> early_scan = {};  // Runs first, and sends the early changes of the backlog.
    std::vector<Hlc> entered = {};  // For each shard, the last stamp from before the early scan entered it.
    Stamps promised = {};
    Stamps first_gc_horizons = {};  // The whole horizons above the peer's watermarks when the scan began.
    SteadyMs began_at{};
    bool resends_restored =
        false;  // The push also sends writes that the peer has as stubs (see RestoredValueResendTracker).
  };

  [[nodiscard]] crdt::ScanFilter plan_scan(Now now, Link& link, const Plan& plan, bool is_resumed);
  [[nodiscard]] Hlc unsafe_for(const Link& link);
  [[nodiscard]] PushHistory::Orphans orphans(Now now) const;
  [[nodiscard]] Ms lag_behind(const Stamps& held_there, const Stamps& watermarks);
  void prepare_lanes(Now now, Link& link, bool is_first_attempt);
  [[nodiscard]] bool may_scan(Now now, Link& link);
  void scan_early(Now now, Link& link);

  const ClusterState& cluster_;
  const Watermarks& watermarks_ = cluster_.watermarks;
  Replica& replica_;
  DigestExchange& digests_;
  HeartbeatSender& heartbeats_;
  OvertakingChangeTracker& early_;
  const SnapshotConfirmation& snapshot_confirmation_;
  RestoredValueResendTracker& restored_pushes_;
  PushHistory& pushes_;
  DeadNeighbourReplays& proxy_;
  StreamWriter& writer_;
  DelayedOutboundRecords& delayed_;
  LiveStreams& live_;
  const CrossRegionBacklogMonitor& backlog_;
  std::size_t slots_visited_ = 0;  // By all scans, since renew_budget().
  PerLink<CatchUpScan> scans_{links_};
};

}  // namespace geolru::gossip
