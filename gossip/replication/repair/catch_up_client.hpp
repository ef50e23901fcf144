// gossip/replication/repair/catch_up_client.hpp – requests catch-ups from peers, and a resync where a peer has
// forgotten writes that this node lacks. Not thread-safe: the engine serialises all calls.
#pragma once

#include <map>
#include <optional>

#include "gossip/cluster/cluster_state.hpp"
#include "gossip/core/progress_logger.hpp"
#include "gossip/replication/repair/catch_up_scheduler.hpp"
#include "gossip/replication/repair/resync_receiver.hpp"
#include "gossip/replication/streams/heartbeat_sender.hpp"

namespace geolru::gossip {

/// Each link has at most one request outstanding, and one catch-up under way. A catch-up raises no watermark
/// before its end. A request that failed is retried after a back-off, and a large one waits for its turn. The
/// replays of different writers do not overlap, so they run side by side. A resync costs values, so it begins only
/// when no peer is expected to deliver the missed writes.
class CatchUpClient : Component {
 public:
  CatchUpClient(Context& context, DigestExchange& digests, Replica& replica, const ClusterState& cluster,
                HeartbeatSender& heartbeats, SnapshotConfirmation& snapshot_confirmation)
      : Component{context},
        digests_{digests},
        replica_{replica},
        cluster_{cluster},
        heartbeats_{heartbeats},
        snapshot_confirmation_{snapshot_confirmation} {}

  void schedule_requests() { is_due_ = true; }
  /// Sends the requests for catch-ups and resyncs that are allowed now, if schedule_requests() was called.
  void request_if_due(Now now);
  /// Sends the request that was deferred because the send window was full.
  void request_again(Now now, Link& link);
  [[nodiscard]] const OwnBootstrapMilestones& bootstrap() const { return bootstrap_; }
  [[nodiscard]] bool ever_caught_up() const { return bootstrap_.has_ended(); }
  /// Returns true once the bootstrap is complete. A member that began alone has had none.
  [[nodiscard]] bool has_been_bootstrapped() const {
    return ever_caught_up() && cluster_.lifecycle.is_bootstrapped();
  }
  /// Called every round. Coordinates the large catch-ups from other regions with the neighbours.
  void on_round(Now now);
  /// Returns true if this peer should not be invited to send missing writes. Either another peer is already
  /// sending them, or doing so would replace an interrupted catch-up that can still be resumed.
  [[nodiscard]] bool wants_no_push(Now now, const Link& link) const;
  [[nodiscard]] CatchUpScheduler& turns() { return turns_; }
  [[nodiscard]] const CatchUpScheduler& turns() const { return turns_; }

  // -- The catch-up under way ------------------------------------------------------------------------

  void on_begin(Now now, Link& link, const Digest& digest);
  void on_stopped(Now now, Link& link, const Digest& digest);
  /// Called when the peer starts or stops streaming to this node, or using this node to relay its writes.
  void on_role_changed(Now now, Link& link);
  /// Called when the peer's records arrive. While they are a catch-up, other peers' large catch-ups wait.
  void on_records(Now now, const Link& link) { turns_.on_records(now, link, is_receiving(link)); }
  /// Called when the peer says how far its catch-up has come. Logs the progress of the bootstrap.
  void on_scanned(Now now, const Link& link, unsigned percent);
  [[nodiscard]] std::optional<CatchUp> catch_up_of(const Link& link, std::uint32_t stream) const {
    const std::optional<CatchUp>& current = requests_[link].current;
    return current && current->stream == stream ? current : std::nullopt;
  }
  [[nodiscard]] bool is_receiving(const Link& link) const {
    return requests_[link].current && requests_[link].current->stream == link.streams.announced_stream();
  }
  /// Called when this node rejects the end of a catch-up. The next catch-up starts from the beginning.
  void discard_catch_up(Now now, Link& link);
  void on_end_accepted(const Link& link) {
    requests_[link].current = requests_[link].resumed_from = std::nullopt;
  }
  /// Called when every record of a message was accepted. Keeps its resume token.
  void note_resume_token(Link& link, const ReceivedRecords& received);
  /// Called when all records of the catch-up have arrived. `is_relayed` says whether this node relayed them.
  void complete_catch_up(Now now, Link& link, bool is_relayed);
  /// Called when the watermarks that a catch-up promised have been adopted.
  void on_watermarks_adopted(Now now, const std::optional<SnapshotConfirmation::Heard>& heard) {
    if (heard) snapshot_confirmation_.on_caught_up(now, *heard);
  }
  /// Called when the link is closed. Keeps an unfinished catch-up, so that it can resume.
  void forget(Now now, Link& link);
  /// Called when this node begins a new incarnation. Abandons all catch-ups and the resync.
  void start_over();
  /// Called when this node has emptied its store, and so must bootstrap again.
  void start_from_nothing() {
    bootstrap_.on_emptied();
    bootstrap_log_.reset();
  }

  // -- The resync under way --------------------------------------------------------------------------

  [[nodiscard]] ResyncReceiver& resync() { return resync_; }
  [[nodiscard]] const ResyncReceiver& resync() const { return resync_; }
  /// Called while the resync is ending. Drops some unconfirmed values, and at last advances the watermarks.
  void drop_some_unconfirmed(Now now);

 private:
  struct CatchUpRequest {
    std::uint32_t count = 0;               // Number of requests sent.
    SteadyMs not_before{};                 // Earliest time of the next request.
    bool is_of_joiner = false;             // The peer was joining when it began the current catch-up.
    SteadyMs no_resync_before{};           // Earliest time of a new resync.
    SteadyMs stopped_at{};                 // When the peer last stopped a stream.
    std::optional<SteadyMs> behind_since;  // Since when this node may lack writes that the peer dropped.
    bool has_asked_other = false;          // Another peer was asked for the writes that this peer dropped.
    unsigned resyncs = 0;                  // Number of resyncs with this peer since this node last kept up.
    std::optional<CatchUp> resumed_from;   // The catch-up that the last request asked to resume.
    std::optional<CatchUp> current;        // The catch-up that is under way.
  };

  void exchange_restore_status(Now now, Link& link);
  [[nodiscard]] bool may_replay(Now now, const Link& link) const;
  [[nodiscard]] bool is_large(const Link& link) const;
  void request(Now now, Link& link, Request what, bool is_replay = false);
  void ask_other_peer(Now now, const Link& forgetful);
  [[nodiscard]] bool is_resync_due(Now now, const Link& link);
  [[nodiscard]] Ms patience_with(Now now, const Link& forgetful) const;
  [[nodiscard]] bool expects_neighbour(Now now, const Link& peer) const;
  [[nodiscard]] bool lacks_much(const Link& link) const;
  [[nodiscard]] bool gains_by_waiting(Now now, const Link& link) const;
  [[nodiscard]] bool bootstraps_from_neighbour(Now now, Ms within) const;
  [[nodiscard]] bool prefers_neighbour(Now now, const Link& link) const;
  void end_inbound(Now now, Link& link);
  void send_request(Now now, Link& link, Request what);
  void keep_catch_up(Now now, Link& link);

  std::optional<ProgressLogger> bootstrap_log_;
  DigestExchange& digests_;
  Replica& replica_;
  const ClusterState& cluster_;
  HeartbeatSender& heartbeats_;
  SnapshotConfirmation& snapshot_confirmation_;
  OwnBootstrapMilestones bootstrap_{options_.restart.restored.has_value()};
  CatchUpScheduler turns_{context_, digests_, bootstrap_};
  ResyncReceiver resync_{context_, replica_};
  bool is_due_ = false;
  std::map<Origin, CatchUp> interrupted_;  // Catch-ups that lost their link and can resume, by sender.
  PerLink<CatchUpRequest> requests_{links_};
};

}  // namespace geolru::gossip
