// demo/sim/scenarios/unfit.hpp – checks that a half-broken member loses no more than a dead one. Two regions of three
// members hold sessions, counters and locks, and one of the faults below strikes the first region.
//
//   Serves  Each side of the region keeps a member that is warm and does not stand aside, unless all its members are
//           still copying or refused. A member that is healthy never stands aside.
//   Knows   While a member starts, no checked fetch or atomic call finds a confirmed key absent.
//   Points  A member that is refused does not become warm. One that is far behind or has a wrong clock stands aside.
//           A follower leaves such a member, and one that has lost its neighbours.
//   Single  If one member reaches all others, each lock has exactly one holder.
//   Keeps   After the recovery, every member serves again, finds every session, and has undone no logout.
#pragma once

#include <cstdint>
#include <ostream>

#include "demo/sim/world/transcript.hpp"

namespace geolru::sim {

enum class Unfit : std::uint8_t {
  pair_cut,
  one_way_loss,
  lone_member,
  slow_member,
  slow_sender,
  long_copy,
  empty_region,
  wrong_setting,
  wrong_clock,
};
inline constexpr unsigned unfit_faults = static_cast<unsigned>(Unfit::wrong_clock) + 1;

/// Draws the cluster from `seed`. Counts the answers that it has checked, or throws a Violation.
CheckOutcome check_unfit(Unfit fault, std::uint64_t seed, std::ostream* out);

}  // namespace geolru::sim
