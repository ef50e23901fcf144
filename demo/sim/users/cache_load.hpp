// demo/sim/users/cache_load.hpp – users of a cache: a request is a get_or_load, or changes its row in the database
// and then sets or erases the key. Measures how the reads of each region were answered. Serialised.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "demo/sim/scenarios/report.hpp"
#include "demo/sim/users/baselines.hpp"
#include "demo/sim/users/pooled_lru.hpp"
#include "demo/sim/users/requests.hpp"

namespace geolru::sim {

class CacheLoad final : public Watcher {
 public:
  /// The report gets a sample of the reads for each `sample_time`.
  CacheLoad(World& world, const CacheLoadOptions& options, std::uint64_t seed, Us sample_time);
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
    DelayCounts fetched_near, fetched_far, read_times;
  };
  struct Read {
    NodeId node = 0;
    KeyHash hash{};
    Us called{0};
    std::uint64_t last_id = 0;  // World::writes() when the read began.
    std::shared_ptr<Missed> missed;
    bool is_first = false;  // No other reader of the node was missing the key.
  };

  void request(const Requests::Made& made);
  void write(NodeId node, const Asked& asked, bool is_erase);
  void write_through_member(NodeId follower, const Asked& asked, bool is_erase);
  void get_or_load(NodeId node, const Asked& asked);
  void note_load(NodeId node, KeyHash hash);
  void note_sender(NodeId to, NodeId from, KeyHash hash);
  void count_answer(const Read& read, const std::optional<Value>& value, bool is_hit);
  void resize_pool(std::size_t region, std::optional<NodeId> without);
  [[nodiscard]] ReadCounts& counts_of(NodeId node) { return counts_[world_.region(node)]; }

  World& world_;
  const Ms load_time_;
  const Us sample_time_;
  Requests requests_;
  Truth truth_;
  Baselines baselines_;
  std::map<std::pair<KeyHash, NodeId>, std::shared_ptr<Missed>> missed_;
  /// By region and key: when the last loader returns, for as long as it runs.
  std::map<std::pair<std::size_t, KeyHash>, Us> loading_until_;
  std::vector<ReadCounts> counts_;                // by region
  std::vector<PooledLru> pools_;                  // likewise
  std::vector<std::vector<ReadSample>> samples_;  // likewise
  Us began_{0}, counted_since_{0};
};

}  // namespace geolru::sim
