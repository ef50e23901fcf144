// demo/sim/call_check.hpp – checks atomic calls, touches and confirmed writes in a cluster of its own.
#pragma once

#include <cstdint>
#include <ostream>

namespace geolru::sim {

struct CallCheck {
  std::uint64_t transcript = 0;    ///< The hash of the transcript.
  std::uint64_t atomic_calls = 0;  ///< The calls that were checked for linearizability.
};

/// Draws a cluster from `seed`, with full nodes, snapshots and old nodes. Runs CallUsers through crashes and
/// cuts, and then through a rolling restart. Throws a Violation. `out`, if not null, gets the transcript.
CallCheck check_calls(std::uint64_t seed, std::ostream* out);

}  // namespace geolru::sim
