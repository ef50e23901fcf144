// The faults that leave a member half-broken, each with several seeds.
#include "demo/sim/scenarios/unfit.hpp"

#include "tests/support/catch.hpp"

using namespace geolru::sim;

TEST_CASE("unfit: a half-broken member loses no more than a dead one", "[sim][campaign]") {
  const unsigned fault = GENERATE(range(0U, unfit_faults));
  const unsigned seed = GENERATE(range(0U, 4U));
  INFO("fault " << fault << ", seed " << seed);
  CHECK(check_unfit(static_cast<Unfit>(fault), seed, nullptr).checked >= 600);
}

TEST_CASE("unfit: a full member of a region that returned empty asks the other region", "[sim]") {
  // Seed 16 needs a distant fetch during the copy. In seed 63, a distant link closes during a checked fetch.
  CHECK(check_unfit(Unfit::empty_region, GENERATE(16U, 63U), nullptr).checked >= 600);
}

TEST_CASE("unfit: callers leave a member that is far behind or misses its neighbours", "[sim]") {
  const Unfit fault = GENERATE(Unfit::slow_member, Unfit::slow_sender, Unfit::pair_cut, Unfit::lone_member);
  CHECK(
      check_unfit(fault, GENERATE_COPY(range(0U, fault == Unfit::lone_member ? 8U : 2U)), nullptr).checked >=
      600);
}
