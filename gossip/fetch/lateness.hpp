// gossip/fetch/lateness.hpp – says when a miss or a load stops waiting for a neighbour that has paused.
#pragma once

#include "gossip/core/types.hpp"
#include "gossip/link/link.hpp"

namespace geolru::gossip {

/// Returns the time from which a neighbour is *late*, if it sends nothing at all until then. The caller must ask
/// again at that time. A load waits at least as long as its loader would take, so that a slow or overloaded
/// database gets no more queries. A `fetch_timeout` of many seconds asks for patience too.
[[nodiscard]] inline SteadyMs late_at(Now now, Link& neighbour, Ms fetch_timeout, LoaderTime load_time) {
  const Ms patience =
      std::max({timing::neighbour_late_after, fetch_timeout / 100, 4 * neighbour.clock.least_round_trip(),
                load_time ? std::chrono::ceil<Ms>(*load_time) : Ms::zero()});
  return neighbour.activity.look_for_answer(now.steady, patience);
}

}  // namespace geolru::gossip
