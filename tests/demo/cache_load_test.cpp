// Users who call get_or_load, and how the report says that they were answered.
#include "demo/sim/users/cache_load.hpp"

#include "demo/sim/scenarios/plan.hpp"
#include "tests/support/catch.hpp"
#include "tests/support/text_file.hpp"

using namespace geolru::sim;

namespace {

Plan plan_of(std::vector<std::string> regions, unsigned nodes_per_region) {
  Plan plan;
  plan.seed = 3;
  plan.regions = std::move(regions);
  plan.nodes_per_region = nodes_per_region;
  plan.duration = 10s;
  plan.load.writes_per_mille = 0;
  return plan;
}

Report report_of(const Plan& plan) {
  Report report = carry_out(plan, nullptr, [](double) {});
  INFO(report.violation << report.first_disagreement);
  REQUIRE(report.good());
  return report;
}

std::uint64_t answered(const RegionReport& region) {
  return region.by_this_node + region.by_neighbour + region.by_other_region + region.by_loader;
}

}  // namespace

TEST_CASE("reads: the loader answers the first of a key, and the node those after it", "[sim]") {
  Plan plan = plan_of({"us-east"}, 1);
  plan.load.keys = 100;
  const Report report = report_of(plan);
  const RegionReport& region = report.regions.at(0);
  REQUIRE(region.gets > 1'500);
  REQUIRE(region.by_loader == report.keys_compared);
  REQUIRE(region.by_this_node == region.gets - region.by_loader);
  REQUIRE(region.loads == region.by_loader);
  REQUIRE(region.duplicate_loads == 0);
}

TEST_CASE("reads: what a node has no room for is answered by its neighbour, after one round trip", "[sim]") {
  Plan plan = plan_of({"us-east"}, 2);
  plan.copies = 1;
  plan.load.keys = 30;
  plan.capacity_entries = {20};
  const RegionReport region = report_of(plan).regions.at(0);
  REQUIRE(region.by_neighbour > 100);
  REQUIRE(region.by_other_region == 0);
  REQUIRE(answered(region) == region.gets);
  REQUIRE(region.fetched_near.count > 100);
  REQUIRE(region.fetched_near.p50 >= 500us);
  REQUIRE(region.fetched_near.p99 < 1ms);
  REQUIRE(region.fetched_far.count == 0);
}

TEST_CASE("reads: what a region has no room for is answered by another, after one round trip", "[sim]") {
  Plan plan = plan_of({"us-east", "eu-west"}, 1);
  plan.load.keys = 30;
  plan.load.operations_per_s = 50;
  plan.capacity_entries = {20};
  plan.reach = geolru::gossip::Reach::everywhere;
  for (const RegionReport& region : report_of(plan).regions) {
    REQUIRE(region.by_other_region > 20);
    REQUIRE(region.by_neighbour == 0);
    REQUIRE(region.fetched_near.count == 0);
    REQUIRE(region.fetched_far.count > 20);
    REQUIRE(region.fetched_far.p50 >= 80ms);
    REQUIRE(region.fetched_far.p50 < 90ms);
  }
}

TEST_CASE("read time: it includes the loader, also for readers who join a load", "[sim]") {
  Plan plan = plan_of({"us-east"}, 1);
  plan.load.keys = 1;
  plan.load.ttl = Ms{1'000};
  plan.load.load_time = 100ms;
  const Report report = report_of(plan);
  const RegionReport& region = report.regions.at(0);
  CHECK(region.read_time.count == answered(region));
  CHECK(region.read_time.p50 == 0ms);
  CHECK(region.read_time.max == 100ms);
  // A reader who joins a load waits for half of it on average.
  const Us per_miss = region.read_time.mean * region.read_time.count / region.by_loader;
  CHECK(per_miss > 45ms);
  CHECK(per_miss < 60ms);
  CHECK(report.read_time.mean == region.read_time.mean);
}

TEST_CASE("read time: a miss waits for another region only if the reach or a slow loader says so", "[sim]") {
  using geolru::gossip::Reach;
  const auto report_with = [](Reach reach, Ms load_time) {
    Plan plan = plan_of({"us-east", "eu-west"}, 1);
    plan.load.keys = 300;
    plan.load.operations_per_s = 100;
    plan.load.load_time = load_time;
    plan.capacity_entries = {20};
    plan.warm_up = plan.duration = 5s;
    plan.reach = reach;
    return report_of(plan).regions.at(0);
  };
  const RegionReport everywhere = report_with(Reach::everywhere, 2ms);
  // Most of these waits find nothing, and count all the same.
  CHECK(everywhere.read_time.mean * everywhere.read_time.count > 2 * 80ms * everywhere.by_other_region);
  CHECK(everywhere.read_time.p99 >= 82ms);
  CHECK(report_with(Reach::automatic, 2ms).read_time.max == 2ms);
  CHECK(report_with(Reach::automatic, 2s).read_time.max > 2s + 80ms);
  CHECK(report_with(Reach::region, 2s).read_time.max == 2s);
}

TEST_CASE("reads: without fetches every miss is loaded at once", "[sim]") {
  Plan plan = plan_of({"us-east"}, 2);
  plan.load.keys = 30;
  plan.capacity_entries = {20};
  plan.fetches = false;
  const RegionReport region = report_of(plan).regions.at(0);
  REQUIRE(region.loads > 100);
  REQUIRE(region.loads == region.by_loader);
  REQUIRE(region.by_this_node + region.by_loader == region.gets);
}

/// Of 802 reads of one key at once on eight nodes of two regions, with a loader that takes 50 ms, and one of another key.
RegionReport herd(std::size_t copies) {
  std::string lines = "other 10 0 0\n";
  for (int i = 0; i < 800; ++i) lines += "k 10 0 1000\n";
  lines += "k 10 0 1049\nk 10 0 1500\nother 10 0 9000\n";
  const geolru::test::TextFile trace{lines};  // Each line has: key size ttl t_ms.
  Plan plan = plan_of({"us-east", "eu-west"}, 4);
  plan.trace = trace.path;
  plan.duration = 2s;
  plan.load.load_time = 50ms;
  plan.copies = copies;
  RegionReport sum;
  for (const RegionReport& region : report_of(plan).regions) {
    sum.loads += region.loads;
    sum.duplicate_loads += region.duplicate_loads;
    sum.by_loader += region.by_loader;
    sum.by_neighbour += region.by_neighbour;
    sum.by_this_node += region.by_this_node;
  }
  return sum;
}

TEST_CASE("loads: readers of one node share one, and each node's beside another of its region is a duplicate",
          "[sim]") {
  const RegionReport sum = herd(0);
  REQUIRE(sum.loads == 1 + 8);
  REQUIRE(sum.duplicate_loads == 2 * 3);
  REQUIRE(sum.by_loader == 1 + 800 + 1);
  REQUIRE(sum.by_this_node == 1);
}

TEST_CASE("loads: where keys are shared, one node of each region loads for all", "[sim]") {
  const RegionReport sum = herd(1);
  REQUIRE(sum.loads == 1 + 2);
  REQUIRE(sum.duplicate_loads == 0);
  REQUIRE(sum.by_loader + sum.by_neighbour == 1 + 800 + 1);
  REQUIRE(sum.by_neighbour > 400);
}

TEST_CASE("loads: one takes as long as its loader, and later ones of the key are no duplicates", "[sim]") {
  Plan plan = plan_of({"us-east"}, 1);
  plan.load.keys = 1;
  plan.load.ttl = Ms{1'000};
  plan.load.load_time = 100ms;
  const RegionReport region = report_of(plan).regions.at(0);
  REQUIRE(region.loads >= 9);
  REQUIRE(region.loads <= 10);
  REQUIRE(region.duplicate_loads == 0);
  REQUIRE(region.by_loader > 100);  // about one in eleven waits for a load
}

TEST_CASE("loads: those of a node that dies die with it, and so do their readers", "[sim]") {
  Plan plan = plan_of({"us-east"}, 1);
  plan.load.load_time = 3s;
  plan.load.keys = 100'000;
  plan.load.zipf = 0;
  plan.crashes = {{"us-east-1", 5s}};
  plan.restarts = {{"us-east-1", 5'500ms}};
  const RegionReport region = report_of(plan).regions.at(0);
  REQUIRE(region.duplicate_loads == 0);
  // Loads that began in the last three seconds of either life have not ended.
  REQUIRE(region.loads > 1'500);
  REQUIRE(region.by_loader > 500);
  REQUIRE(region.by_loader < region.loads / 2);
}

TEST_CASE("reads: a node that is paused answers none, and goes on after", "[sim]") {
  Plan plan = plan_of({"us-east"}, 2);
  plan.load.load_time = 100ms;
  plan.load.keys = 100'000;
  plan.load.zipf = 0;
  const RegionReport whole = report_of(plan).regions.at(0);
  plan.pauses = {{"us-east-1", 2s, 4s}};
  const RegionReport region = report_of(plan).regions.at(0);
  REQUIRE(region.gets < whole.gets * 95 / 100);
  REQUIRE(region.gets > whole.gets * 85 / 100);
  // Loads that were under way on both nodes at the end, and on one of them at the pause.
  REQUIRE(region.gets - answered(region) > whole.gets - answered(whole));
}

TEST_CASE("plan: nodes of a region take capacities in turn", "[sim][slow][campaign]") {
  Plan plan = plan_of({"us-east", "eu-west"}, 3);
  plan.load.keys = 300;
  plan.load.zipf = 0.5;
  plan.capacity_entries = {5, 50};
  plan.fetches = false;
  const RegionReport mixed = report_of(plan).regions.at(0);
  const auto hits = [&plan](std::size_t entries) {
    plan.capacity_entries = {entries};
    return report_of(plan).regions.at(0).by_this_node;
  };
  // Two nodes of three have 5 entries, and requests fall on each alike.
  const double small = static_cast<double>(hits(5)), large = static_cast<double>(hits(50));
  REQUIRE(large > 2 * small);
  const double expected = (2 * small + large) / 3;
  REQUIRE(static_cast<double>(mixed.by_this_node) > 0.85 * expected);
  REQUIRE(static_cast<double>(mixed.by_this_node) < 1.15 * expected);
}

TEST_CASE("plan: what is not of the form is refused", "[sim]") {
  for (const char* wrong : {"us-east-1", "us-east-1:5s", "us-east-1:5s..4s", "us-east-1:x..y", ":1s..2s"})
    REQUIRE_THROWS_AS(parse_pause(wrong), std::invalid_argument);
  const PlannedSpan pause = parse_pause("us-east-1:500ms..1m");
  REQUIRE(pause.name == "us-east-1");
  REQUIRE(pause.from == 500ms);
  REQUIRE(pause.to == 60s);
}

TEST_CASE("pooled LRU: it answers as the only node of a region does that has room for all", "[sim]") {
  Plan plan = plan_of({"us-east"}, 1);
  plan.load.keys = 200;
  plan.load.writes_per_mille = 200;
  plan.capacity_entries = {200};
  const RegionReport region = report_of(plan).regions.at(0);
  REQUIRE(region.pooled_entries == 200);
  REQUIRE(region.pooled_hits == region.by_this_node);
  REQUIRE(region.pooled_hits < region.gets);
}

TEST_CASE("pooled LRU: each region has its own, with the room of its nodes that are up",
          "[sim][slow][campaign]") {
  Plan plan = plan_of({"us-east", "eu-west"}, 2);
  plan.capacity_entries = {10, 30};
  const auto entries = [&plan] {
    const Report report = report_of(plan);
    return std::pair{report.regions.at(0).pooled_entries, report.regions.at(1).pooled_entries};
  };
  REQUIRE(entries() == std::pair{std::uint64_t{40}, std::uint64_t{40}});
  plan.crashes = {{"us-east-2", 1s}};
  REQUIRE(entries() == std::pair{std::uint64_t{10}, std::uint64_t{40}});
  plan.restarts = {{"us-east-2", 2s}};
  REQUIRE(entries() == std::pair{std::uint64_t{40}, std::uint64_t{40}});
}

TEST_CASE("pooled LRU: there is none where a node is bounded by bytes alone", "[sim]") {
  Plan plan = plan_of({"us-east"}, 2);
  plan.capacity_entries = {10, 0};
  REQUIRE(report_of(plan).regions.at(0).pooled_entries == 0);
}

TEST_CASE("warm-up: what happens in it is not counted, but remembered", "[sim]") {
  Plan plan = plan_of({"us-east", "eu-west"}, 2);
  plan.load.keys = 50;
  plan.load.writes_per_mille = 100;
  plan.capacity_entries = {100};
  const Report cold = report_of(plan);
  plan.warm_up = 7s;
  plan.duration = 3s;
  const Report warm = report_of(plan);
  REQUIRE(warm.transcript == cold.transcript);
  REQUIRE(warm.writes > 50);
  REQUIRE(warm.writes < cold.writes * 35 / 100);
  REQUIRE(warm.crossings.bytes < cold.crossings.bytes * 35 / 100);
  REQUIRE(warm.links.at(1).bytes < cold.links.at(1).bytes * 35 / 100);
  for (std::size_t i = 0; i < 2; ++i) {
    const RegionReport &then = cold.regions[i], &now = warm.regions[i];
    REQUIRE(now.gets > 500);
    REQUIRE(now.gets < then.gets * 35 / 100);
    REQUIRE(now.bytes_inside < then.bytes_inside * 35 / 100);
    REQUIRE(then.by_loader > 0);
    REQUIRE(now.by_this_node == now.gets);
    REQUIRE(now.pooled_hits == now.gets);
  }
}

TEST_CASE("warm-up: a miss that began in it counts as neither answer nor fetch nor load", "[sim]") {
  Plan plan = plan_of({"us-east"}, 1);
  plan.load.keys = 1'000'000;
  plan.load.zipf = 0;
  plan.load.load_time = 5s;
  plan.warm_up = 6s;
  plan.duration = 4s;
  const RegionReport region = report_of(plan).regions.at(0);
  REQUIRE(region.gets > 500);
  REQUIRE(answered(region) == 0);
}

TEST_CASE("traffic: a write inside a region costs its bytes once for each neighbour", "[sim]") {
  Plan plan = plan_of({"us-east"}, 3);
  plan.load.writes_per_mille = 1'000;
  plan.load.value_bytes = 1'000;
  const Report report = report_of(plan);
  const RegionReport& region = report.regions.at(0);
  REQUIRE(report.writes == region.sets);
  REQUIRE(region.nodes == 3);
  REQUIRE(region.bytes_inside > report.writes * 2'000);
  REQUIRE(region.bytes_inside < report.writes * 2'600);
}

TEST_CASE("traffic: what goes from region to region is not inside one", "[sim]") {
  Plan plan = plan_of({"us-east", "eu-west"}, 1);
  plan.load.writes_per_mille = 500;
  const Report report = report_of(plan);
  REQUIRE(report.crossings.bytes > 100'000);
  for (const RegionReport& region : report.regions) REQUIRE(region.bytes_inside == 0);
}
