// gossip/replication/streams/receiver.hpp – merges the records and watermarks that peers send. It never closes a
// link, but returns a verdict on which the engine acts. Not thread-safe: the engine serialises all calls.
#pragma once

#include <deque>
#include <optional>
#include <variant>

#include "gossip/cluster/cluster_state.hpp"
#include "gossip/replication/repair/catch_up_client.hpp"
#include "gossip/replication/streams/large_value_transfers.hpp"
#include "gossip/replication/streams/sender.hpp"

namespace geolru::gossip {

struct Ok {};
/// The peer has broken the protocol, so its link must be closed.
struct ProtocolError {
  std::uint64_t EngineStats::* counter;  ///< Counts this kind of error.
  std::string reason;
};
/// The peer has a write with this node's origin that this node never made, so this node needs a new origin.
struct OriginConflict {};
using Verdict = std::variant<Ok, ProtocolError, OriginConflict>;

/// A watermark rises only after the records that it covers are merged: at the end of a catch-up that this node
/// accepted, or by a heartbeat of the stream that followed it. After a refusal, the rest of that stream is
/// skipped. Every record passes the clock's check and the rules of Replica before it reaches the store.
class Receiver : Component {
 public:
  Receiver(Context& context, ClusterState& cluster, Replica& replica, DigestExchange& digests, Sender& sender,
           HeartbeatSender& heartbeats, CatchUpClient& catch_up_client, LargeValueTransfers& transfers)
      : Component{context},
        cluster_{cluster},
        replica_{replica},
        digests_{digests},
        sender_{sender},
        heartbeats_{heartbeats},
        catch_up_client_{catch_up_client},
        transfers_{transfers} {}

  [[nodiscard]] Verdict on_digest(Now now, Link& link, const Digest& digest);
  [[nodiscard]] Verdict on_records(Now now, Link& link, const ReceivedRecords& received);
  void on_session_chunk(Now now, const Link& link, const ReceivedChunk& chunk);
  void on_heartbeat(Now now, Link& link, const Heartbeat& heartbeat);
  /// Called every round. Reports the number of bytes read to each peer that has sent data and may be using
  /// this node to relay its writes.
  void on_tick(Now now);

  // Each of these sends its message, or defers it while the send window is full.
  void send_refused(Link& link, const Refused& refused);
  void send_receipt(Now now, Link& link);
  void send_acknowledgements(Now now, Link& link);

  /// Returns the number of heartbeats received. Each may have moved a watermark or an acknowledgement.
  [[nodiscard]] std::uint64_t heartbeats() const { return heartbeats_received_; }
  /// Returns the key's last refused write, if it is still remembered. Used to diagnose a missing key.
  [[nodiscard]] std::optional<Refusal> refusal_of(crdt::KeyHash hash) const;
  /// Returns the bytes of all large values that peers have announced.
  [[nodiscard]] std::uint64_t announced_bytes() const { return announced_bytes_; }

 private:
  struct InboundStream {
    std::uint32_t live = 0;                // The stream whose catch-up has ended. Only its heartbeats count.
    std::optional<std::uint32_t> refused;  // The stream whose further messages are skipped.
    Stamp refused_stamp;
    LargeSessionValueReceiveBuffer session;
    bool receipt_due = false;  // Records have arrived since the last receipt.
  };

  [[nodiscard]] bool skips(const Link& link, std::uint32_t stream) const {
    return stream < link.streams.in_stream() || streams_[link].refused == stream;
  }
  [[nodiscard]] Verdict merge(Now now, Link& link, const ReceivedRecords& received);
  void count(crdt::Applied applied);
  void refuse(Now now, Link& link, std::uint32_t stream, const Stamp& stamp);
  void refuse_record(Now now, Link& link, const ReceivedRecords& received, const crdt::Meta& meta);
  void take_watermarks(Now now, Link& link, const Heartbeat& heartbeat);

  ClusterState& cluster_;
  Replica& replica_;
  DigestExchange& digests_;
  Sender& sender_;
  HeartbeatSender& heartbeats_;
  CatchUpClient& catch_up_client_;
  ResyncReceiver& resync_ = catch_up_client_.resync();
  LargeValueTransfers& transfers_;
  std::uint64_t announced_bytes_ = 0;
  std::deque<Refusal> refusals_;  // Oldest first. Invariant: one per key, and at most limits::refusals_max.
  std::uint64_t heartbeats_received_ = 0;
  bool relays_chunks_ = false;  // A chunk of a session that this node will relay has arrived in this round.
  PerLink<InboundStream> streams_{links_};
};

}  // namespace geolru::gossip
