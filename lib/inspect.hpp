// lib/inspect.hpp – looks below a Cache, for metrics, TestCluster, the demo and the tests. Not installed. Thread-safe.
#pragma once

#include <geolru/cache.hpp>

#include "crdt/store/store.hpp"
#include "gossip/transport/loop.hpp"
#include "lib/observe/usage_book.hpp"

namespace geolru {

/// Gives access to the parts of a cache. The returned references are valid as long as the cache exists.
struct Inspector {
  [[nodiscard]] static crdt::Store& store(Cache& cache);
  [[nodiscard]] static gossip::Loop& loop(Cache& cache);
  [[nodiscard]] static gossip::NodeClock& clock(Cache& cache);
  [[nodiscard]] static std::vector<KindReads> reads_by_label(const Cache& cache);
  /// Returns false if the cache is closed, or was inherited by a forked child.
  [[nodiscard]] static bool is_open(const Cache& cache);
  [[nodiscard]] static bool confirms_writes(Cache& cache);
  [[nodiscard]] static WriteToken token_of(const crdt::Stamp& stamp);
};

}  // namespace geolru
