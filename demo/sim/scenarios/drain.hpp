// demo/sim/scenarios/drain.hpp – checks that hand-overs end, and that a drain loses no value. Serialised.
#pragma once

#include "demo/sim/scenarios/cluster.hpp"

namespace geolru::sim {

/// Call after agreement. Waits until every node is warm, and then drains one node. Throws a Violation if
/// either takes longer than `timeout`, or if the neighbours have room for the values that the node owned and
/// still lack one of them.
void check_drain(Cluster& cluster, Us timeout);

}  // namespace geolru::sim
