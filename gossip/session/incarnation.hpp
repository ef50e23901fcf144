// gossip/session/incarnation.hpp – starts a new incarnation of this node, and reacts to faults of its own clock. Serialised by the
// engine. An incarnation is the time for which a node writes under one origin.
#pragma once

#include <string>

#include "gossip/core/wall_time.hpp"
#include "gossip/session/sessions.hpp"

namespace geolru::gossip {

class Incarnation : Component {
 public:
  /// Starts the first incarnation.
  Incarnation(Context& context, Now now, ClusterState& cluster, Replication& replication, Sessions& sessions);

  /// Tells what a new incarnation keeps of the store.
  enum class Keep : std::uint8_t { everything, nothing };
  /// Closes all links and takes a new origin. `why` goes into the log.
  void new_incarnation(Now now, const std::string& why, Keep keep);

  /// Starts over with an empty store if the hybrid clock is more than twice `max_drift` ahead of the wall time.
  void check_own_clock(Now now);
  /// Compares this node's clock with its peers', and enters or ends quarantine. Called every round.
  void review_clock(Now now);
  /// Called when the system's clock has taken a large step.
  void on_clock_step(Now now, const ClockStep& step);

 private:
  void log_start(Now now);
  void log_step(Now now, const ClockStep& step);
  void enter_quarantine(Now now);
  void end_quarantine(Now now);

  ClusterState& cluster_;
  Replication& replication_;
  Sessions& sessions_;
};

}  // namespace geolru::gossip
