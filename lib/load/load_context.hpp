// lib/load/load_context.hpp – the objects that all loads of one cache share. Thread-safe.
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "lib/atomic/atomic_calls.hpp"
#include "lib/config/entry_policy.hpp"
#include "lib/forking.hpp"
#include "lib/load/failure_log.hpp"
#include "lib/load/flights.hpp"
#include "lib/load/load_counts.hpp"
#include "lib/load/peers.hpp"
#include "lib/load/verifications.hpp"
#include "lib/write_throttle.hpp"

namespace geolru {

/// The parts of the cache that loads use. They need not be constructed before a LoadContext is.
struct LoadParts {
  crdt::CallerStore& store;
  gossip::NodeClock& clock;
  WriteThrottle& throttle;
  const EntryPolicy& policy;
  Peers& peers;
  AtomicCalls& calls;
  std::function<void(const crdt::Written&)> on_write;        ///< Called after each write of a load.
  std::function<std::string(std::string_view key)> explain;  ///< Returns the text of `Cache::why`.
};

struct LoadContext : LoadParts {
  LoadContext(LoadParts parts, gossip::Loop& its_loop) : LoadParts{std::move(parts)}, loop{its_loop} {}

  gossip::Loop& loop;
  const HomeProcess home;
  Flights flights{store};
  FailureLog failure_log{loop, clock};
  Verifications verifications{store, clock};
  LoadCounts counts;
};

}  // namespace geolru
