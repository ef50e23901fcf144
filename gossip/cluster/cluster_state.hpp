// gossip/cluster/cluster_state.hpp – the components that track other nodes, in the order of construction.
// Not thread-safe: the engine serialises all calls.
#pragma once

#include "gossip/cluster/cluster_view.hpp"
#include "gossip/cluster/impairments.hpp"
#include "gossip/cluster/origin_evictor.hpp"
#include "gossip/cluster/ownership.hpp"
#include "gossip/cluster/roster.hpp"
#include "gossip/cluster/topology.hpp"
#include "gossip/liveness/inflow.hpp"
#include "gossip/liveness/lifecycle.hpp"

namespace geolru::gossip {

struct ClusterState {
  ClusterState(Context& context, Now now, ClusterView& view)
      : dialer{context.options.seeds, context.random.next()},
        membership{view.membership},
        watermarks{view.watermarks},
        peers{view.peers},
        absences{view.absences},
        stalls{context, watermarks, membership},
        lifecycle{context, now},
        clock_watch{context},
        impairments{context, view, dialer, clock_watch, lifecycle},
        origin_evictor{context, view},
        ownership{context, membership},
        topology{context, now, view, clock_watch},
        roster{context, view, dialer, clock_watch},
        inflow{context, watermarks, membership},
        freshness{view.freshness} {}

  Dialer dialer;
  Membership& membership;
  Watermarks& watermarks;
  const Peers& peers;
  Absences& absences;
  Stalls stalls;
  Lifecycle lifecycle;
  ClockWatch clock_watch;
  Impairments impairments;
  OriginEvictor origin_evictor;
  Ownership ownership;
  Topology topology;
  Roster roster;
  Inflow inflow;
  Freshness& freshness;
};

}  // namespace geolru::gossip
