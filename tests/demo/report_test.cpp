// The report of a run as JSON.
#include <nlohmann/json.hpp>

#include "demo/report/print.hpp"
#include "demo/sim/scenarios/plan.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::sim;

namespace {

/// Reads and writes of more keys than fit, with loads that take time.
Report busy_run() {
  Plan plan;
  plan.seed = 3;
  plan.regions = {"us-east", "eu-west"};
  plan.nodes_per_region = 2;
  plan.duration = 10s;
  plan.load.keys = 500;
  plan.capacity_entries = {100};
  plan.load.writes_per_mille = 100;
  plan.load.load_time = 20ms;
  Report report = carry_out(plan, nullptr, [](double) {});
  REQUIRE(report.good());
  return report;
}

std::uint64_t answered(const RegionReport& region) {
  return region.by_this_node + region.by_neighbour + region.by_other_region + region.by_loader;
}

}  // namespace

TEST_CASE("reads: the report counts each once", "[sim]") {
  const Report report = busy_run();
  const auto json = to_json(report);
  for (std::size_t i = 0; i < 2; ++i) {
    const RegionReport& region = report.regions[i];
    const auto& told = json["regions"][i];
    REQUIRE(region.sets > 0);
    REQUIRE(answered(region) <= region.gets);
    REQUIRE(answered(region) > region.gets - 60);  // the last ones still wait
    const auto& by = told["answered"];
    REQUIRE(by["own_region"] == region.by_this_node + region.by_neighbour);
    REQUIRE(by["nobody"] == region.gets - answered(region));
    REQUIRE(told["loads"]["run"] == region.loads);
    REQUIRE(told["read_time"]["count"] == answered(region));
    REQUIRE(told["read_time"]["mean_ms"] == static_cast<double>(region.read_time.mean.count()) / 1000);
  }
  REQUIRE(json["read_time"]["count"] == answered(report.regions[0]) + answered(report.regions[1]));
}

TEST_CASE("simulator: a planned run is the same every time, loads that take time included", "[sim]") {
  REQUIRE(to_json(busy_run()) == to_json(busy_run()));
}

TEST_CASE("report: the JSON has the flat keys for hits and fetches", "[sim]") {
  const Report report = busy_run();
  const RegionReport& region = report.regions[0];
  const auto told = to_json(report)["regions"][0];
  REQUIRE(region.fetched_near.count != region.fetched_far.count);
  CHECK(told.at("hits") == region.by_this_node);
  CHECK(told.at("hit_ratio") == static_cast<double>(region.by_this_node) / static_cast<double>(region.gets));
  CHECK(told.at("fetched_from_own_region") == region.fetched_near.count);
  CHECK(told.at("fetched_from_others") == region.fetched_far.count);
}
