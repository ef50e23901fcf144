// demo/sim/scenarios/freeze.hpp – checks atomic calls while one node of a region is frozen, and after it resumes.
//
//   Late    A call does not take effect after its caller has given up.
//   Atomic  Callers that decide alone after `patience_for_takeover` take no token twice.
//   Checked A checked fetch finds no login absent that was written before it, even on the node that resumes. After
//           the recovery, it finds every login, and reports no key as unreachable.
#pragma once

#include <cstdint>
#include <ostream>

namespace geolru::sim {

/// Draws a region and a freeze from `seed`. Returns the hash of the transcript, or throws a Violation.
std::uint64_t check_freeze(std::uint64_t seed, std::ostream* out);

}  // namespace geolru::sim
