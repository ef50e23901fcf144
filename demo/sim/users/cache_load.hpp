// demo/sim/users/cache_load.hpp – users of a cache: a request is a get_or_load or overwrites its key. Measures how
// the reads of each region were answered. Serialised.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "demo/sim/scenarios/report.hpp"
#include "demo/sim/users/pooled_lru.hpp"
#include "demo/sim/users/trace.hpp"
#include "demo/sim/users/workload.hpp"
#include "demo/sim/world/world.hpp"

namespace geolru::sim {

struct CacheLoadOptions {
  std::size_t keys = 10'000;
  double zipf = 1.0;
  double operations_per_s = 200;  ///< Of each node. A trace with times keeps its own, divided over the nodes.
  unsigned writes_per_mille = 50;  ///< Requests that overwrite.
  Ms ttl{600'000};
  std::size_t value_bytes = 200;
  Ms load_time{0};               ///< How long a loader takes.
  const Trace* trace = nullptr;  ///< Instead of Zipf; it begins again at its end.
  double trace_speed = 1.0;
};

class CacheLoad final : public Watcher {
 public:
  CacheLoad(World& world, CacheLoadOptions options, std::uint64_t seed);
  void run();
  /// Loads under way fail.
  void stop() { world_.is_source_down = true; }
  /// Forgets what was counted so far: from now on counts.
  void begin_counting();
  /// By region: how its reads were answered.
  void fill(Report& report) const;

  void delivering(NodeId to, NodeId from, const gossip::Received* received, const Frame& frame) override;
  void crashing(NodeId node) override;
  void started(NodeId node) override { resize_pool(world_.region(node), std::nullopt); }

 private:
  /// The readers of a node who miss one key at the same time.
  struct Missed {
    bool is_far = false;     // The value that came last was sent by another region.
    bool is_loaded = false;  // This node has run the loader.
  };
  /// As in RegionReport.
  struct ReadCounts : RequestCounts {
    std::vector<Us> fetched_near, fetched_far, read_times;
  };

  void next_drawn(NodeId node);
  void next_traced(std::size_t index, Us round_began);
  void request(NodeId node, const std::string& key, Ms ttl, std::size_t bytes);
  void get_or_load(NodeId node, const std::string& key, Ms ttl, std::size_t bytes);
  void note_sender(NodeId to, NodeId from, KeyHash hash);
  void count_answer(NodeId node, Us called, const Missed& missed, bool is_first);
  void resize_pool(std::size_t region, std::optional<NodeId> without);
  [[nodiscard]] ReadCounts& counts_of(NodeId node) { return counts_[world_.region(node)]; }

  World& world_;
  CacheLoadOptions options_;
  Random random_;
  Zipf zipf_;
  std::map<std::pair<NodeId, KeyHash>, std::shared_ptr<Missed>> missed_;
  std::map<std::pair<std::size_t, KeyHash>, Us>
      loading_until_;               // By region: when the key's last loader returns.
  std::vector<ReadCounts> counts_;  // by region
  std::vector<PooledLru> pools_;    // likewise
  Us counted_since_{0};
};

}  // namespace geolru::sim
