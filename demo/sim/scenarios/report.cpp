// demo/sim/scenarios/report.cpp – see report.hpp.
#include "demo/sim/scenarios/report.hpp"

#include <algorithm>
#include <numeric>

namespace geolru::sim {

Delays summarise(std::vector<Us> delays) {
  if (delays.empty()) return {};
  std::sort(delays.begin(), delays.end());
  return {.count = delays.size(),
          .p50 = delays[delays.size() / 2],
          .p99 = delays[delays.size() * 99 / 100],
          .max = delays.back(),
          .mean = std::reduce(delays.begin(), delays.end()) / std::ssize(delays)};
}

}  // namespace geolru::sim
