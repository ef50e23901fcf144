// demo/sim/scenarios/meter.hpp – measures a planned run: how long writes travel, and how stale regions are. Serialised.
#pragma once

#include <deque>
#include <map>
#include <vector>

#include "demo/sim/scenarios/report.hpp"
#include "demo/sim/world/world.hpp"

namespace geolru::sim {

class Meter final : public Watcher {
 public:
  static constexpr std::size_t regions_max = 32;

  explicit Meter(World& world);

  void wrote(NodeId node, const Write& write) override;
  void delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame& frame) override;

  /// Forgets what was measured so far, but for heals and the largest store: from now on counts.
  void begin_counting();
  /// Writes made or arriving in bad times count apart.
  void bad_times(bool begin);
  /// Samples staleness on nodes that are up: all of a small cluster, some of a large one, in turn.
  void sample();
  /// All faults are over: measures how long it takes until everything written so far is everywhere.
  void healed();

  /// The measurements; of the regions all but their names and what was asked of them.
  void fill(Report& report) const;

 private:
  struct Pair {
    DelayCounts delays;
    std::uint64_t late = 0;
    Us late_max{0};
  };
  /// The little that is kept of every write.
  struct Made {
    Hlc stamp;
    Us at{0};
    std::uint32_t by = 0;
    std::uint32_t has_entered = 0;  // One bit for each region.
  };

  void poll_heal(std::size_t index);
  [[nodiscard]] Made* find(const Stamp& stamp);
  void count_crossing(NodeId to, NodeId from, Made& write);

  World& world_;
  std::map<Origin, std::deque<Made>> made_;  // Each is in the order of its stamps.
  std::vector<Pair> pairs_;                  // by region and region
  std::vector<RegionReport> by_region_;
  std::size_t store_bytes_max_ = 0;
  std::vector<HealReport> heals_;
  CrossingReport crossings_;
  std::vector<crdt::Stamps> known_at_heal_;  // per heal: what each origin had written
  static constexpr std::size_t samples_at_once = 50;
  NodeId next_sample_ = 0;
  std::uint64_t writes_ = 0;
  Us counted_since_{0};
  bool bad_ = false;
  Us good_since_{0};
};

}  // namespace geolru::sim
