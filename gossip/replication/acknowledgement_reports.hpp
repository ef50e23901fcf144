// gossip/replication/acknowledgement_reports.hpp – tells a neighbour who has acknowledged this node's writes.
// Not thread-safe: the engine serialises all calls.
//
// Heartbeats acknowledge a write only to its writer. But the caller of an atomic call may wait for the write
// on another node than the key's decider. That node asks the writer, which requests acknowledgements at once
// and passes each one on. So the wait takes one local round trip more than a wait on the writer.
#pragma once

#include <vector>

#include "gossip/cluster/membership.hpp"
#include "gossip/link/context.hpp"
#include "gossip/replication/sender.hpp"

namespace geolru::gossip {

class AcknowledgementReports : Component {
 public:
  AcknowledgementReports(Context& context, const Membership& membership, Sender& sender)
      : Component{context}, membership_{membership}, sender_{sender} {}

  /// Asks the writer of `write` for reports. Returns false if the writer is no neighbour that gives them. A
  /// request or a report may be lost, so callers repeat the request.
  bool request(const Stamp& write);
  void on_message(Link& link, const Acknowledgements& message);
  /// Called after the acknowledgements of a heartbeat were recorded. Reports them to waiting neighbours.
  void on_heartbeat(const Link& link);
  /// Starts one round of heartbeats for all requests that have arrived since the last call.
  void begin_round(Now now);

  /// Returns the members that have acknowledged `write`, according to its writer.
  [[nodiscard]] std::vector<const Member*> acknowledgers(const Stamp& write) const;
  [[nodiscard]] std::uint64_t received() const { return received_; }

 private:
  struct PeerState {
    Hlc acknowledged;  // This node's writes that the peer had acknowledged at its last heartbeat.
    Hlc awaited;       // The latest write of this node that the peer has asked about.
    Stamps reported;   // For each member, the peer's writes that the member has acknowledged.
  };

  void on_request(Link& link, Hlc write);
  void send(Link& link, const Acknowledgements& message);

  const Membership& membership_;
  Sender& sender_;
  PerLink<PeerState> peers_{links_};
  Hlc awaited_;  // Invariant: no peer's `awaited` is above it.
  std::uint64_t received_ = 0;
};

}  // namespace geolru::gossip
