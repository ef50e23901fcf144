// Whole regions that miss a few keys, with loaders that find nothing, throw or are overtaken. The LeaseChecker judges them.
#include "demo/sim/scenarios/cluster.hpp"
#include "tests/support/catch.hpp"

using namespace geolru::sim;

TEST_CASE("service: in a healthy region no caller waits for more than two loads", "[sim]") {
  const std::uint64_t seed = GENERATE(1, 2, 3, 4);
  CAPTURE(seed);
  Faults faults = Faults::none(seed);
  faults.nodes = 6;
  faults.copies = 1;
  faults.keys = 2;
  faults.operations_per_s = 6;
  faults.sets = faults.gets = 0;
  faults.erases = 20;
  faults.loads = 80;
  faults.load_max = 400ms;
  faults.delay_near = seed % 2 == 0 ? Us{250} : Us{5'000};
  Cluster cluster{faults};
  REQUIRE_NOTHROW(cluster.run_for(30s));
  const auto stats = cluster.world().total_stats();
  CHECK(stats.rights_waited > 50);
  CHECK(stats.rights_timed_out == 0);
}
