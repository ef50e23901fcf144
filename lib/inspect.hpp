// lib/inspect.hpp – looks below a Cache, for metrics, the demo and the tests. Not installed. Thread-safe.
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
};

}  // namespace geolru
