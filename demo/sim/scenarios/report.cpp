// demo/sim/scenarios/report.cpp – see report.hpp.
#include "demo/sim/scenarios/report.hpp"

#include <algorithm>

namespace geolru::sim {

void DelayCounts::add(const DelayCounts& more) {
  for (const auto& [delay, count] : more.counts_) counts_[delay] += count;
}

Delays DelayCounts::summarise() const {
  if (counts_.empty()) return {};
  Delays all{.max = counts_.rbegin()->first};
  for (const auto& [delay, count] : counts_) {
    all.count += count;
    all.mean += delay * static_cast<std::int64_t>(count);
  }
  all.mean /= static_cast<std::int64_t>(all.count);
  std::uint64_t shorter = 0;
  for (const auto& [delay, count] : counts_) {
    if (shorter <= all.count / 2) all.p50 = delay;
    if (shorter <= all.count * 99 / 100) all.p99 = delay;
    shorter += count;
  }
  return all;
}

void StaleReads::add(const StaleReads& more) {
  count += more.count;
  age_sum += more.age_sum;
  age_max = std::max(age_max, more.age_max);
}

}  // namespace geolru::sim
