// crdt/store/stats.hpp – the counters and gauges of a store. Values.
#pragma once

#include <cstddef>

#include "crdt/stamp.hpp"
#include "lib/include/geolru/counters.hpp"

namespace geolru::crdt {

struct StoreStats : StoreCounters {
  std::size_t live = 0, stubs = 0;            ///< Entries with and without a value.
  std::size_t dropped = 0;                    ///< Slots of tables that are yet to be freed, about.
  std::size_t bytes = 0, capacity_bytes = 0;  ///< In use, bookkeeping included; and the bound.
  std::size_t reserve_bytes = 0;              ///< In use beyond the capacity, and not part of `bytes`.
  /// Held from the system, free memory between blocks and retired blocks included.
  std::size_t resident_bytes = 0;
  std::size_t pinned_bytes = 0;  ///< Of these, what cannot be given back, since callers hold values there.
  WallMs horizon{};              ///< Stamp time of the oldest stub; the epoch when there is none.
};

}  // namespace geolru::crdt
