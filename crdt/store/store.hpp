// crdt/store/store.hpp – the data of one node, in shards: entries with values, stubs without values, GC
// horizons, and rings of changes to stream. Thread-safe.
#pragma once

#include "crdt/store/caller_store.hpp"
#include "crdt/store/engine_store.hpp"

namespace geolru::crdt {

/// The cache creates and owns this class. The library's parts hold its CallerStore, and the engine holds its
/// EngineStore. Both faces share one StoreCore.
class Store final : public CallerStore, public EngineStore {
 public:
  Store(const StoreOptions& options, Origin self)
      : StoreCore{options, self}, CallerStore{options, self}, EngineStore{options, self} {}
};

}  // namespace geolru::crdt
