// demo/sim/users/baselines.hpp – two simpler designs that get the same requests as the simulated cluster: a separate
// cache in each region, and one central cache. Serialised.
//
// Both are the library's store without replication, so they count and evict memory alike. The models favour them.
// They never crash, a stampede shares one query, and a request takes effect at once.
#pragma once

#include <deque>
#include <memory>
#include <string>
#include <vector>

#include "crdt/store/store.hpp"
#include "demo/sim/scenarios/report.hpp"
#include "demo/sim/users/truth.hpp"

namespace geolru::sim {

/// A request as every kind of cache gets it.
struct Asked {
  std::size_t region = 0;
  const std::string& key;
  Ms ttl{};
  std::size_t bytes = 0;
};

/// One cache, and the counts of what its users got.
class PlainCache {
 public:
  struct Counts {
    Outcomes outcomes;
    DelayCounts read_times;
  };

  /// It has the memory of the members of `region` together, or of all members.
  PlainCache(World& world, const Truth& truth, Ms load_time, std::optional<std::size_t> region,
             Counts& counts);

  /// Reads the key across a round trip, and loads it on a miss.
  void read(const Asked& asked, Us round_trip);
  void set(const Asked& asked, std::uint64_t id);
  void erase(const std::string& key) { store_->erase(key, world_.true_wall()); }

 private:
  void hold(const Asked& asked, std::uint64_t id, Us ready_at);

  World& world_;
  const Truth& truth_;
  const Ms load_time_;
  Counts& counts_;
  std::unique_ptr<crdt::Store> store_;
};

/// A separate cache has its region's memory, and answers a hit in no time. It hears only of that region's writes.
///
/// The central cache has the memory of all regions, and stands where the mean round trip of the requests is least.
/// While a region is cut off from it, the region's reads go straight to the database, and its writes erase their
/// keys after the partition.
class Baselines {
 public:
  /// `weights` has each region's share of the requests.
  Baselines(World& world, const Truth& truth, Ms load_time, const std::vector<double>& weights);

  void read(const Asked& asked);
  /// `id` is that of the new value, or nullopt for an erase.
  void write(const Asked& asked, std::optional<std::uint64_t> id);

  void begin_counting();
  void fill(Report& report) const;

 private:
  /// Returns whether the region reaches the central cache. First delivers the erases of healed partitions.
  [[nodiscard]] bool reaches_centre(std::size_t region);
  [[nodiscard]] bool is_apart(std::size_t region) const;
  void count_bytes(const Asked& asked, bool with_value);

  World& world_;
  const Ms load_time_;
  const std::size_t centre_;
  PlainCache::Counts of_separate_, of_central_;
  std::deque<PlainCache> separate_;  // By region.
  PlainCache central_;
  std::vector<std::vector<std::string>> unsent_erases_;  // By region.
  std::vector<NodeId> first_member_;                     // Likewise.
};

}  // namespace geolru::sim
