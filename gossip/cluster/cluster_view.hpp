// gossip/cluster/cluster_view.hpp – what a member or a follower knows of the members and of their writes.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include "gossip/cluster/freshness.hpp"

namespace geolru::gossip {

struct ClusterView {
  explicit ClusterView(Context& context)
      : membership{context.store.options().max_drift},
        peers{context, watermarks, membership},
        absences{context, watermarks, membership, peers},
        freshness{context, watermarks, membership, peers, absences} {}

  Membership membership;
  Watermarks watermarks;
  Peers peers;
  Absences absences;
  Freshness freshness;
};

}  // namespace geolru::gossip
