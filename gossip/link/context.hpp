// gossip/link/context.hpp – the objects that nearly every component of the engine needs. Not thread-safe.
#pragma once

#include "crdt/store/engine_store.hpp"
#include "gossip/core/random.hpp"
#include "gossip/core/timers.hpp"
#include "gossip/core/timing.hpp"
#include "gossip/link/barrier.hpp"
#include "gossip/link/outbox.hpp"

namespace geolru::gossip {

struct Context {
  Context(EngineOptions engine_options, crdt::EngineStore& engine_store)
      : options{std::move(engine_options)}, store{engine_store}, random{options.seed} {}

  EngineOptions options;  ///< Only Engine::forgo_snapshot() changes them.
  crdt::EngineStore& store;
  Random random;
  EngineStats stats;
  Timers timers;
  Links links;
  Outbox outbox{stats, store.options().longest_ttl()};
  Barrier barrier{store.follower_rows(), links};
};

/// Gives a component of the engine access to the context, which outlives it.
class Component {
 public:
  Component(const Component&) = delete;
  Component& operator=(const Component&) = delete;

 protected:
  explicit Component(Context& context)
      : options_{context.options},
        store_{context.store},
        random_{context.random},
        stats_{context.stats},
        timers_{context.timers},
        links_{context.links},
        outbox_{context.outbox},
        barrier_{context.barrier} {}
  ~Component() = default;

  const EngineOptions& options_;
  crdt::EngineStore& store_;
  Random& random_;
  EngineStats& stats_;
  Timers& timers_;
  Links& links_;
  Outbox& outbox_;
  Barrier& barrier_;
};

}  // namespace geolru::gossip
