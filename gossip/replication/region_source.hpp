// gossip/replication/region_source.hpp – lets one member take a large catch-up from another region for all
// its neighbours. Not thread-safe: the engine serialises all calls.
//
// After a partition, every remote writer reconnects to its own ingress, and each of those ingresses lacks the
// writes of all the writers. If each requested a catch-up, every missed write would cross into the region
// once for each writer. So a member that takes such a catch-up tells its neighbours, which postpone theirs.
// At its end they invite a push from that member, which leaves little for their own catch-ups to send.
#pragma once

#include <set>

#include "gossip/link/context.hpp"
#include "gossip/replication/digests.hpp"

namespace geolru::gossip {

class RegionSource : Component {
 public:
  RegionSource(Context& context, Digests& digests) : Component{context}, digests_{digests} {}

  /// Called when this node requests a large catch-up from another region, and whenever it receives a part.
  void on_progress(Now now);
  /// Called when that catch-up is complete.
  void on_complete() { tell_neighbours({.is_complete = true}); }

  void on_notice(Now now, Link& link, const CatchUpNotice& notice);
  /// Called when a neighbour begins a catch-up or a push, and when records of one arrive.
  void on_neighbour_sends(Now now, const Link& link);
  /// Called every round. Repeats the invitation to a neighbour that was too busy to push.
  void on_tick(Now now);

  /// Returns true while a neighbour takes a large catch-up from another region, or passes it on.
  [[nodiscard]] bool is_taken(Now now) const { return now.steady < taken_until_; }
  /// Returns when the last of these neighbours began. A node that has waited long for it may try as well.
  [[nodiscard]] SteadyMs taken_at() const { return taken_at_; }

 private:
  void tell_neighbours(const CatchUpNotice& notice);

  Digests& digests_;
  SteadyMs next_notice_at_{};
  std::set<Origin> sources_;  // The neighbours that have sent a notice since is_taken() was last false.
  SteadyMs taken_at_{}, taken_until_{};
  LinkId invited_{};  // The link to a neighbour that has completed its catch-up, until its push begins.
};

}  // namespace geolru::gossip
