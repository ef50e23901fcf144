// gossip/replication/receiver.hpp – the inbound half of links: merges the records that arrive, refuses those that must wait, and accepts
// watermarks. Serialised by the engine. It never closes a link; it returns a verdict on which the engine acts.
#pragma once

#include <optional>
#include <variant>

#include "gossip/cluster/cluster_state.hpp"
#include "gossip/replication/catch_up_client.hpp"
#include "gossip/replication/refusals.hpp"
#include "gossip/replication/transfers.hpp"

namespace geolru::gossip {

/// The message was valid.
struct Ok {};
/// The peer has broken the protocol, so its link must be closed.
struct ProtocolError {
  std::uint64_t EngineStats::*counter;  ///< Counts this kind of error.
  std::string reason;
};
/// The peer has a write with this node's origin that this node never made, so this node needs a new origin.
struct OriginConflict {};
using Verdict = std::variant<Ok, ProtocolError, OriginConflict>;

class Receiver : Component {
 public:
  Receiver(Context& context, ClusterState& cluster, Replica& replica, Digests& digests, Sender& sender,
           CatchUpClient& catch_up_client, Transfers& transfers)
      : Component{context},
        cluster_{cluster},
        replica_{replica},
        digests_{digests},
        sender_{sender},
        catch_up_client_{catch_up_client},
        transfers_{transfers} {}

  [[nodiscard]] Verdict on_digest(Now now, Link& link, const Digest& digest);
  [[nodiscard]] Verdict on_records(Now now, Link& link, const ReceivedRecords& received);
  void on_heartbeat(Now now, Link& link, const Heartbeat& heartbeat);
  /// Called every round. Sends a receipt to each peer that may use this node as its ingress, if its records or a part of a
  /// frame were read.
  void on_tick();

  // Each of these sends its message, or defers it while the send window is full.
  void send_refused(Link& link, const Refused& refused);
  void send_receipt(Link& link);
  void send_acknowledgements(Now now, Link& link);

  /// Returns the number of heartbeats received. Each may have moved a watermark or an acknowledgement.
  [[nodiscard]] std::uint64_t heartbeats() const { return heartbeats_; }
  [[nodiscard]] const Refusals& refusals() const { return refusals_; }

 private:
  /// The stream of records from one peer.
  struct InboundStream {
    std::uint32_t live = 0;                // The stream whose catch-up has ended. Only its heartbeats count.
    std::optional<std::uint32_t> refused;  // The stream whose further messages are skipped.
    bool receipt_due = false;              // Records have arrived since the last receipt.
  };

  [[nodiscard]] bool skips(const Link& link, std::uint32_t stream) const;
  void prefetch(std::span<const crdt::Incoming> records);
  void count(crdt::Applied applied);
  void refuse(Now now, Link& link, std::uint32_t stream, const Stamp& stamp);
  void refuse_record(Now now, Link& link, const ReceivedRecords& received, const crdt::Meta& meta);
  void take_watermarks(Now now, Link& link, const Heartbeat& heartbeat);

  ClusterState& cluster_;
  Replica& replica_;
  Digests& digests_;
  Sender& sender_;
  CatchUpClient& catch_up_client_;
  Transfers& transfers_;
  Refusals refusals_;
  std::uint64_t heartbeats_ = 0;
  PerLink<InboundStream> streams_{links_};
};

}  // namespace geolru::gossip
