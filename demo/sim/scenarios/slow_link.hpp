// demo/sim/scenarios/slow_link.hpp – checks that a narrow line between two regions recovers from a fault while the
// writes go on. The promises are:
//
//   Recovery    The lag ends within twice the backlog ÷ the spare bandwidth, plus 15 s.
//   Crossings   Until then, the bytes of the values cross the line at most 1.5 times.
//   Overtaking  While the early changes and their backlog need under half of the line, an erase arrives within 4 s.
//   Sessions    No session that a member held goes missing there.
//   Detour      Two regions that reach each other only through a third settle at a lag below 3 s.
//   Delivery    A watermark covers only writes that have arrived, and in the end every member has every value.
#pragma once

#include <cstdint>
#include <ostream>

#include "demo/sim/world/transcript.hpp"

namespace geolru::sim {

struct SlowLink {
  enum class Fault : std::uint8_t {
    burst,   ///< One member writes at once what the line carries in `lasts`.
    dip,     ///< The line has a fifth of its bandwidth.
    freeze,  ///< A member of the receiving region stands still.
    cut,     ///< The receiving region reaches no other.
    deploy,  ///< Like `cut`, but a writer restarts halfway, so replays do not suffice.
    outage,  ///< The receiving region crashes, and returns empty.
    thin,    ///< A member of the receiving region reads slowly for good. The promises hold for the others.
    detour,  ///< The two regions lose their line for good. Requires three regions.
  };

  std::uint64_t seed = 0;
  Fault fault = Fault::burst;
  Us lasts = 10s;
  unsigned regions = 2, members = 3;  ///< `members` is the size of each region.
  Us delay = 40ms;
  std::size_t bytes_per_s = 200'000;
  unsigned load_percent = 50;
  std::size_t page_bytes = 2'000;
  bool is_mutual = false;        ///< The line is loaded in both directions.
  bool are_rings_short = false;  ///< The change rings hold only a few seconds of writes.
  bool restarts_late = false;   ///< In a `deploy`, the writer restarts during the backlog instead of the cut.
  bool are_pages_rows = false;  ///< The pages are under `database_keys`.
  bool has_large_session = false;  ///< A session that travels in chunks is saved every 12 s.

  [[nodiscard]] static SlowLink draw(std::uint64_t seed);
};

/// Throws a Violation, or counts the erases that it has timed. `out`, if not null, gets the transcript.
CheckOutcome check_slow_link(const SlowLink& shape, std::ostream* out);

}  // namespace geolru::sim
