// gossip/replication/watermark_requests.hpp – gets a watermark for a write ahead of the next round, for a caller that waits until
// this node has applied the write. Serialised by the engine.
// A request retraces the path of the write: to the writer if it streams here, else through the neighbour that relays it.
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
  /// Called before the link of a leaving peer is closed. Passes its last watermark on, since no later round will.
  void on_peer_leaving(Now now, const Link& link);
  /// Begins a round if any request can be answered. Called after every input.
  void answer_due(Now now);

 private:
  /// The requests that this node forwarded to one writer.
  struct Forwarded {
    Hlc up_to;                 // The latest write that was asked for.
    SteadyMs at{};             // When it was asked for.
    Hlc answered;              // The writer's watermark when the neighbours were last answered.
    std::set<LinkId> waiting;  // The neighbours that asked.
  };

  void forward(Now now, const Link& from, Link& writer, Hlc write);
  void send(Link& link, const Stamp& write);
  void answer(Link& link);

  Sender& sender_;
  std::map<Origin, Forwarded> forwarded_;  // Invariant: each writer has a link, or lost it during this input.
  bool is_round_due_ = false;
};

}  // namespace geolru::gossip
