// demo/sim/scenarios/whole_regions.hpp – waits until a simulated cluster is healthy.
#pragma once

#include "demo/sim/world/world.hpp"

namespace geolru::sim {

/// Lets time pass until all nodes are warm, and each has links to its neighbours, on which all streams are
/// live. Throws a Violation after two minutes.
void await_whole_regions(World& world);

}  // namespace geolru::sim
