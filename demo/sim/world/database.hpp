// demo/sim/world/database.hpp – a simulated database with a primary in the first region, and a replica in each other.
// Not thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <vector>

#include "demo/sim/world/events.hpp"

namespace geolru::sim {

/// A row has no content but the times of its commits, so a reader is described by the time of its replica.
class Database {
 public:
  /// `lags[region]` is how far that region's replica is behind while it is connected.
  explicit Database(std::vector<Us> lags) : lags_{std::move(lags)}, stopped_at_(lags_.size(), Us::max()) {}

  void stop_replica(std::size_t region, Us now) { stopped_at_[region] = time_of(region, now); }
  void resume_replica(std::size_t region) { stopped_at_[region] = Us::max(); }
  [[nodiscard]] bool is_stopped(std::size_t region) const { return stopped_at_[region] != Us::max(); }
  /// Returns the time up to which the region's replica has every commit.
  [[nodiscard]] Us time_of(std::size_t region, Us now) const {
    return std::min(now - lags_[region], stopped_at_[region]);
  }

 private:
  std::vector<Us> lags_, stopped_at_;
};

}  // namespace geolru::sim
