// gossip/replication/repair/region_source.hpp – lets one member take a large catch-up from another region for all
// its neighbours. Not thread-safe: the engine serialises all calls.
//
// Every remote writer has its own ingress. If replays do not suffice, because the region is empty or was
// restored, each ingress would request the writes of all writers. So a member that takes such a catch-up tells its
// neighbours, which postpone theirs. At its end they invite a push from that member, and then need only replays.
#pragma once

#include <map>

#include "gossip/link/context.hpp"
#include "gossip/replication/repair/digests.hpp"

namespace geolru::gossip {

class RegionSource : Component {
 public:
  RegionSource(Context& context, Digests& digests) : Component{context}, digests_{digests} {}

  /// Called when this node requests a large catch-up on `link`, and in every round while that catch-up runs.
  void on_progress(Now now, const Link& link, bool is_settled);
  /// Called when that catch-up is complete.
  void on_complete() { tell_neighbours({.is_complete = true}); }

  /// Called when a neighbour reports on its catch-up.
  void on_notice(Now now, const Link& link, const CatchUpNotice& notice);
  /// Tells a writer in another region that its relay waits for the region's catch-up, and how fast that runs.
  void postpone(Link& writer) { outbox_.send(writer, CatchUpNotice{.round_bytes = round_bytes_}); }
  /// Called when a neighbour begins a catch-up or a push, and when records of one arrive.
  void on_neighbour_sends(Now now, const Link& link);
  /// Called every round. Repeats the invitation to a neighbour that was too busy to push.
  void on_tick(Now now);

  /// Returns true while a neighbour takes a large catch-up from another region, or passes it on.
  [[nodiscard]] bool is_taken(Now now) const { return now.steady < taken_until_; }
  /// Returns true if a neighbour's catch-up goes before this node's. A settled one wins, and else the lower origin.
  [[nodiscard]] bool must_give_way(Now now, bool is_settled) const;

 private:
  struct Source {
    SteadyMs runs_until{};
    bool is_settled = false;
  };

  void tell_neighbours(const CatchUpNotice& notice);

  Digests& digests_;
  SteadyMs noticed_at_{};            // When this node last told its neighbours of its progress.
  std::uint64_t noticed_bytes_ = 0;  // The bytes that the catch-up's link had brought by then.
  std::uint32_t round_bytes_ = 0;    // The latest rate of the region's catch-up, whichever member takes it.
  // The neighbours that have sent a notice since is_taken() was last false.
  std::map<Origin, Source> sources_;
  SteadyMs taken_until_{};
  LinkId invited_{};  // The link to a neighbour that has completed its catch-up, until its push begins.
};

}  // namespace geolru::gossip
