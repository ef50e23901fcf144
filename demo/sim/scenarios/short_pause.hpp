// demo/sim/scenarios/short_pause.hpp – increments counters under `session_keys` and gives them TTLs, while one member
// after another pauses. A renewal may go round a silent decider, and must not undo an increment by doing so.
//
//   Atomic   The calls on a counter are linearizable. Beside a pause of over 200 ms, that is checked for the calls
//            that begin during the pause.
//   Answers  Every call gets an answer.
#pragma once

#include <cstdint>
#include <ostream>

#include "demo/sim/world/transcript.hpp"

namespace geolru::sim {

/// Draws a region and its pauses from `seed`. Counts the calls, or throws a Violation.
CheckOutcome check_short_pauses(std::uint64_t seed, std::ostream* out);

}  // namespace geolru::sim
