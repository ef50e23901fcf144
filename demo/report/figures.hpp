// demo/report/figures.hpp – the ratios and rates that the text, the JSON and the page of a run share. Reentrant.
#pragma once

#include <algorithm>
#include <cstdint>

#include "demo/sim/scenarios/report.hpp"

namespace geolru::sim {

inline double ms(Us us) { return static_cast<double>(us.count()) / 1000; }
inline double ratio(std::uint64_t part, std::uint64_t whole) {
  return whole == 0 ? 0 : static_cast<double>(part) / static_cast<double>(whole);
}
inline double per_second(std::uint64_t count, const Report& report) {
  return 1e6 * ratio(count, static_cast<std::uint64_t>(report.busy_for.count()));
}
/// The share of reads that needed no query of their own.
inline double hit_ratio(const Outcomes& outcomes) {
  const std::uint64_t reads = outcomes.read_time.count;
  return ratio(reads - std::min(reads, outcomes.queries), reads);
}
inline Us mean_age(const StaleReads& stale) {
  return stale.count == 0 ? Us{0} : stale.age_sum / static_cast<std::int64_t>(stale.count);
}

/// Returns the reads of all regions together.
inline RegionReport all_regions(const Report& report) {
  RegionReport all;
  all.name = "all regions";
  for (const RegionReport& region : report.regions) {
    all.gets += region.gets;
    all.refused += region.refused;
    all.by_this_node += region.by_this_node;
    all.by_neighbour += region.by_neighbour;
    all.by_other_region += region.by_other_region;
    all.by_loader += region.by_loader;
  }
  all.loads = report.of_geolru.queries;
  all.read_time = report.read_time;
  all.stale = report.of_geolru.stale;
  all.bytes_out = report.of_geolru.bytes_between_regions;
  return all;
}

}  // namespace geolru::sim
