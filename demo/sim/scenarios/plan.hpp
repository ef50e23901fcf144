// demo/sim/scenarios/plan.hpp – a run that somebody planned: which nodes where, what load, and which faults when.
// Values.
#pragma once

#include <filesystem>
#include <functional>
#include <optional>
#include <ostream>
#include <string>
#include <vector>

#include <geolru/options.hpp>

#include "demo/sim/scenarios/recorder.hpp"
#include "demo/sim/scenarios/report.hpp"
#include "demo/sim/users/cache_load.hpp"

namespace geolru::sim {

/// A fault of a region or a node that lasts from .. to.
struct PlannedSpan {
  std::string name;
  Us from{0}, to{0};
};

struct PlannedStop {
  std::string node;
  Us at{0};
};
struct Plan {
  std::uint64_t seed = 1;
  std::vector<std::string> regions{"eu-west", "us-east", "ap-northeast"};
  std::vector<std::vector<Us>> one_way =
      {};  ///< The delays between `regions`. Empty: those of known regions.
  unsigned nodes_per_region = 2;
  unsigned followers_per_region = 0;  ///< If there are any, they get the requests.
  /// The i-th node of each region has the i-th of each, counted round. 0 entries: bounded by bytes alone.
  std::vector<std::size_t> capacity_bytes{std::size_t{16} << 20}, capacity_entries{0};
  std::size_t copies = Options{}.copies;  ///< 0: every node of a region keeps every key.
  Ms max_ttl{24 * 3600 * 1000};
  CacheLoadOptions load;
  std::filesystem::path
      trace;      ///< Read unless `load` has a trace. Empty: Zipf. A Question reads "-" from standard input.
  Us warm_up{0};  ///< Load before anything is counted. Times of faults are since its beginning.
  Us duration{60s};  ///< After it.
  unsigned jitter_per_mille = 100;
  std::size_t bytes_per_s = 0;
  bool fetches = true;  ///< A miss asks other nodes before its loader runs.
  gossip::Reach reach = gossip::Reach::automatic;
  std::vector<PlannedSpan> cuts;  ///< A region is cut off from all others.
  std::vector<PlannedStop> crashes, restarts;
  std::vector<PlannedSpan> pauses;  ///< A node does nothing and hears nothing. Its links stay open.
};

/// The members find each other before the first request, for this long.
inline constexpr Us start_up_time = 5s;

/// Returns the time from the first request of `plan.load.trace` until one more request would be due.
[[nodiscard]] Us trace_time(const Plan& plan);

/// Parses a duration as the library does, and takes a bare number as seconds. Throws std::invalid_argument.
[[nodiscard]] Us parse_time(const std::string& text);
/// "REGION:FROM..TO", "NODE:AT" and "NODE:FROM..TO".
[[nodiscard]] PlannedSpan parse_cut(const std::string& text);
[[nodiscard]] PlannedStop parse_stop(const std::string& text);
[[nodiscard]] PlannedSpan parse_pause(const std::string& text);

/// Carries it out; nodes are named REGION-1, REGION-2 … Throws std::invalid_argument when the plan names what
/// is not there. `progress` is told the share that is done; `transcript` and `recorder` may be null.
[[nodiscard]] Report carry_out(const Plan& plan, std::ostream* transcript,
                               const std::function<void(double)>& progress, Recorder* recorder = nullptr);

}  // namespace geolru::sim
