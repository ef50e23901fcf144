// demo/report/print.hpp – the report of a planned run as a table for people, and as JSON. Reentrant.
#pragma once

#include <ostream>

#include <nlohmann/json_fwd.hpp>

#include "demo/sim/scenarios/report.hpp"

namespace geolru::sim {

/// The details are the tables of links and nodes.
void print(std::ostream& out, const Report& report, bool with_details = false);
[[nodiscard]] nlohmann::json to_json(const Report& report);

}  // namespace geolru::sim
