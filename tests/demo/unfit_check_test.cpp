// The faults that leave a member half-broken, each with several seeds.
#include "demo/sim/unfit_check.hpp"

#include "tests/support/catch.hpp"

using namespace geolru::sim;

TEST_CASE("unfit: a half-broken member loses no more than a dead one", "[sim]") {
  const unsigned fault = GENERATE(range(0U, unfit_faults));
  const unsigned seed = GENERATE(range(0U, 4U));
  INFO("fault " << fault << ", seed " << seed);
  CHECK(check_unfit(static_cast<Unfit>(fault), seed, nullptr).checked >= 600);
}
