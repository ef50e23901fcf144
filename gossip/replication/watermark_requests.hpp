// gossip/replication/watermark_requests.hpp – requests an immediate watermark for a write that a caller waits
// for. The request goes to the writer if the writer streams to this node, and otherwise through the neighbour
// that relays the writer's stream. Not thread-safe: the engine serialises all calls.
#pragma once

#include <map>
#include <set>

#include "gossip/link/context.hpp"
#include "gossip/replication/sender.hpp"

namespace geolru::gossip {

class WatermarkRequests : Component {
 public:
  WatermarkRequests(Context& context, Sender& sender) : Component{context}, sender_{sender} {}

  /// Asks for a watermark that covers `write`. A request may be lost with its link, so callers repeat it.
  void request(const Stamp& write);
  void on_request(Now now, Link& link, const WatermarkRequest& request);
  /// Called before a leaving peer's link closes. Relays the peer's last watermark, since no later round will.
  void on_peer_leaving(Now now, const Link& link);
  /// Called after every input. Starts a round of heartbeats if any request can be answered.
  void answer_due(Now now);

 private:
  struct Forwarded {
    Hlc up_to;                 // The stamp of the latest write that a neighbour waits for.
    SteadyMs at{};             // When the last request was forwarded.
    Hlc answered;              // The writer's watermark when the neighbours were last answered.
    std::set<LinkId> waiting;  // The neighbours that sent requests.
  };

  void forward(Now now, const Link& from, Link& writer, Hlc write);
  void send(Link& link, const Stamp& write);
  void answer(Link& link);

  Sender& sender_;
  std::map<Origin, Forwarded> forwarded_;  // By writer. Entries of lost links last until answer_due().
  bool is_round_due_ = false;
};

}  // namespace geolru::gossip
