// demo/report/print.hpp – the report of a planned run as a table for people, and as JSON. Reentrant.
#pragma once

#include <ostream>

#include <nlohmann/json_fwd.hpp>

#include "demo/sim/scenarios/report.hpp"

namespace geolru::sim {

void print(std::ostream& out, const Report& report);
[[nodiscard]] nlohmann::json to_json(const Report& report);

}  // namespace geolru::sim
