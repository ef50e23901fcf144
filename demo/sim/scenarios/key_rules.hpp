// demo/sim/scenarios/key_rules.hpp – checks the three lists of keys with an application that only gets,
// sets and erases, on members and followers.
//
// Outside a fault and the recovery from it, no row is served that lacks a commit of more than a period ago.
// No session outlives its logout, and a reused id can log in again. Every other value is a bystander, and
// must stay. A row has two excuses: the sweep, if it was set around a cut, and the short life, if just after
// its erase. Nobody reads the kept keys, and every member must hold them all, although new keys flood it.
#pragma once

#include <cstdint>
#include <ostream>

#include "demo/sim/world/transcript.hpp"

namespace geolru::sim {

/// Draws a cluster and its fault from `seed`. Throws a Violation. `out`, if not null, gets the transcript.
/// Counts the reads and the bystanders that were checked.
CheckOutcome check_rules(std::uint64_t seed, std::ostream* out);

}  // namespace geolru::sim
