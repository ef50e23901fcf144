// crdt/store/stats.hpp – the counters and gauges of a store.
#pragma once

#include <cstddef>

#include "crdt/stamp.hpp"
#include "lib/include/geolru/counters.hpp"

namespace geolru::crdt {

struct StoreStats : StoreCounters {
  std::size_t live = 0, stubs = 0;  ///< Entries with and without a value.
  std::size_t dropped = 0;          ///< Approximate number of slots in tables that are still to be freed.
  std::size_t bytes = 0, capacity_bytes = 0;  ///< Bytes in use, including bookkeeping, and their limit.
  std::size_t reserve_bytes = 0;              ///< In use beyond the capacity, and not part of `bytes`.
  std::size_t loans_refused = 0;              ///< Times that stubs have found the reserve full.
  std::size_t stub_budget_bytes = 0;          ///< The part of the capacity that stubs may keep.
  /// Memory held from the system, including free space between blocks and retired blocks.
  std::size_t resident_bytes = 0;
  /// The part of `resident_bytes` that cannot be released, because callers hold values there.
  std::size_t pinned_bytes = 0;
  std::size_t generation = 0;  ///< See ColdHand.
  WallMs horizon{};            ///< Stamp time of the oldest stub; the epoch when there is none.
};

}  // namespace geolru::crdt
