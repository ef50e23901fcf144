#include "demo/sim/scenarios/whole_regions.hpp"

#include <algorithm>
#include <string>

#include "demo/sim/checkers/checker.hpp"

namespace geolru::sim {
namespace {

bool are_regions_whole(World& world) {
  for (NodeId node = 0; node < world.size_with_followers(); ++node) {
    if (!world.up(node) || world.leaving(node)) return false;
    const Health health = world.engine(node).health(world.now_at(node));
    if (!health.warm || !health.caught_up || !world.engine(node).gauges().withheld_up_to.is_zero())
      return false;
  }
  for (NodeId node = 0; node < world.size(); ++node) {
    const auto links = world.links(node);
    for (NodeId other = 0; other < world.size(); ++other) {
      const auto leads_there = [&](const gossip::LinkView& link) {
        return link.origin == world.store(other).self() && (link.live_in || !world.spec(other).dialable);
      };
      if (other != node && world.region(other) == world.region(node) &&
          std::ranges::none_of(links, leads_there))
        return false;
    }
  }
  return true;
}

}  // namespace

void await_whole_regions(World& world) {
  for (const Us deadline = world.now() + 120s; !are_regions_whole(world);) {
    if (world.now() > deadline)
      throw Violation("Agreement", "the regions do not recover\n  replay: geolru-sim --seed " +
                                       std::to_string(world.seed()));
    world.pass(50ms);
  }
}

}  // namespace geolru::sim
