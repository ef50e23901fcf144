// lib/observe/metric_table.hpp – names and descriptions of the statistics, for Prometheus and the C API. Constants.
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include <geolru/stats.hpp>

namespace geolru {

/// A numeric member of Stats that is not a counter.
struct Gauge {
  const char* name;         ///< The name of the member, with the suffix "_ms" for a duration.
  std::string_view metric;  ///< The name in Prometheus, with the suffix "_seconds" for a duration.
  std::string_view help;
  std::int64_t (*read)(const Stats& stats);  ///< Returns a duration in milliseconds.
};

[[nodiscard]] std::span<const Gauge> gauge_table();

/// Returns a sentence that describes one of `counter_names`. A counter without an entry of its own gets a
/// reference to the manual.
[[nodiscard]] std::string_view counter_help(std::string_view name);

}  // namespace geolru
