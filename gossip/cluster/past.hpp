// gossip/cluster/past.hpp – decides whether the regions and neighbours that a member remembers from its last run
// still count. Not thread-safe: the engine serialises all calls.
//
// The running cluster knows better than a file, which may come from a backup. So a *witness* wins: a peer that has
// followed the cluster since the file was written, or for five minutes. Its digests name the absent regions. Without a
// witness, the remembered regions count as absent and the neighbours as dead, as if this member had never stopped.
#pragma once

#include "gossip/liveness/absences.hpp"
#include "gossip/liveness/lifecycle.hpp"

namespace geolru::gossip {

class Past : Component {
 public:
  Past(Context& context, Absences& absences, const Lifecycle& lifecycle);

  /// Called periodically. Stops waiting for a witness after `connect_timeout`.
  void on_tick(Now now);
  /// Called at the end of a catch-up from a peer that has followed the cluster for so long.
  void on_caught_up(Now now, Ms witnessed);
  /// Called before this node claims to be a witness of its own downtime, because peers then rely on its digests.
  void expect_no_witness(Now now) { decide(now, false); }

  /// Returns the time before which this node has had the writes of the remembered regions, while it awaits a witness.
  [[nodiscard]] WallMs applied_before(Now now) const;
  /// Returns the file's content while this node awaits a witness, and otherwise null. That content must stay on the
  /// disk, or a loop of crashes would wear it out.
  [[nodiscard]] const Remembered* undecided() const { return undecided_; }

 private:
  void decide(Now now, bool has_witness);

  Absences& absences_;
  const Lifecycle& lifecycle_;
  const Remembered* undecided_ = nullptr;
};

}  // namespace geolru::gossip
