// geolru/test_cluster.hpp – real caches in one process, one for each region, for tests of network partitions.
//
//   geolru::TestCluster cluster{{"eu", "us"}, {.ttl = 10min}};
//   cluster["eu"].set("price", "3");
//   cluster.cut("eu");
//   cluster["us"].erase("price");  // cluster["eu"].get("price") still returns "3".
//   cluster.heal();                // Now it misses.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include <geolru/cache.hpp>

namespace geolru {

/// A cluster with one member in each region. The members listen on free ports of the loopback interface, and
/// accept no node of another cluster, so any number of clusters can run in parallel. The cluster writes no keys
/// of its own, and reads no environment variable. Thread-safe.
class GEOLRU_API TestCluster {
 public:
  /// Starts the caches, and returns when all are linked and ready.
  ///
  /// `options` are a template for all caches. Its `region` and `name` are replaced by each region's name, and
  /// its `cluster` by a unique name. Its `loader` and `log` are shared, so several caches may call them at
  /// once. Without a `log`, the caches are silent.
  ///
  /// Throws std::invalid_argument if `regions` is empty or has a name twice, or if `options` has `listen`,
  /// `advertise`, `seeds`, `follow`, `snapshot_dir` or `clock`. Also throws like Cache's constructor and `settle`.
  explicit TestCluster(const std::vector<std::string>& regions, Options options = {});
  /// Calls `close`, and destroys the caches.
  ~TestCluster();
  TestCluster(TestCluster&&) = delete;

  /// Returns the region's cache. Throws std::invalid_argument if there is no such region.
  [[nodiscard]] Cache& operator[](std::string_view region);

  /// Settles, and then separates `region` from all other regions until `heal`. So every earlier write has
  /// arrived, and no later one crosses. The caches are not told: their links fall silent, and calls that ask
  /// the other side time out. Several regions may be cut, and each is then alone. Throws like `operator[]`
  /// and `settle`.
  void cut(std::string_view region);

  /// Ends all cuts, and then settles.
  void heal();

  /// Returns when every cache has every earlier write that can reach it, including large values. Regions that
  /// are cut, and caches that are closed, are left out. The callbacks of watches may still be running. Throws
  /// std::runtime_error if replication makes no progress for 15 s.
  void settle();

  /// Closes all caches at once, without delivering their last writes. Idempotent.
  void close();

 private:
  struct Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace geolru
