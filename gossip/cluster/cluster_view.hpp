// gossip/cluster/cluster_view.hpp – what a member or a follower knows of the members and of their writes.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include "gossip/cluster/freshness.hpp"

namespace geolru::gossip {

struct ClusterView {
  explicit ClusterView(Context& context)
      : membership{context.store.options().max_drift}, freshness{context, watermarks, membership} {}

  Membership membership;
  Watermarks watermarks;
  Freshness freshness;
};

}  // namespace geolru::gossip
