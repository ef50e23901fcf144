// lib/observe/metric_table.hpp – the descriptions of the counters, for Prometheus. Constants.
#pragma once

#include <string_view>

#include <geolru/metrics.hpp>

namespace geolru {

/// Returns a sentence that describes one of `counter_names`. A counter without an entry of its own gets a
/// reference to the manual.
[[nodiscard]] std::string_view counter_help(std::string_view name);

}  // namespace geolru
