// crdt/store/stub_pressure.hpp – how close a store is to forgetting stubs. Values.
#pragma once

#include <cstdint>

#include "crdt/stamp.hpp"

namespace geolru::crdt {

struct StubPressure {
  enum class Level : std::uint8_t {
    low,      ///< Stubs take less than half of their budget.
    high,     ///< Stubs will have to be forgotten soon.
    waiting,  ///< Stubs exceed their budget, because they are young or not acknowledged.
  };
  Level level = Level::low;  ///< Of the fullest shard.
  Hlc horizon;               ///< The stamp from which on every shard still has its stubs.
};

}  // namespace geolru::crdt
