#include "crdt/eviction/hand.hpp"

#include <set>
#include <vector>

#include "tests/support/catch.hpp"

using geolru::crdt::Hand;

TEST_CASE("hand: a round meets each group once, and the groups ahead are those that come", "[eviction]") {
  for (std::size_t groups = 2; groups <= 300; ++groups) {
    INFO(groups << " groups");
    std::vector<Hand> steps{Hand{groups}};
    std::set<std::size_t> met;
    for (std::size_t i = 0; i < groups + Hand::far_steps; ++i) {
      if (i < groups) met.insert(steps[i].group());
      steps.push_back(steps[i]);
      steps.back().advance();
    }
    REQUIRE(met.size() == groups);
    REQUIRE(*met.rbegin() == groups - 1);
    REQUIRE(steps[groups].group() == 0);
    bool is_foreseen = true;
    for (std::size_t i = 0; i < groups; ++i) {
      is_foreseen = is_foreseen && steps[i].near() == steps[i + Hand::near_steps].group() &&
                    steps[i].far() == steps[i + Hand::far_steps].group();
    }
    REQUIRE(is_foreseen);
  }
}
