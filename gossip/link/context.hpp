// gossip/link/context.hpp – the objects that nearly every component of the engine needs. Not thread-safe.
#pragma once

#include "crdt/store/engine_store.hpp"
#include "gossip/core/random.hpp"
#include "gossip/core/timers.hpp"
#include "gossip/link/invalidation_barrier.hpp"
#include "gossip/link/outbox.hpp"

namespace geolru::gossip {

struct Context {
  Context(EngineOptions engine_options, crdt::EngineStore& engine_store)
      : options{std::move(engine_options)}, store{engine_store}, random{options.seed} {}

  EngineOptions options;  ///< Only forgo_snapshot() and begin_serving_followers() of the engine change them.
  crdt::EngineStore& store;
  Random random;
  EngineStats stats;
  Timers timers;
  Links links;
  Outbox outbox{stats};
  InvalidationBarrier barrier{store.follower_rows(), links};
};

/// Gives a component of the engine access to the context, which outlives it.
class Component {
 public:
  Component(Component&&) = delete;

 protected:
  explicit Component(Context& context) : context_{context} {}
  ~Component() = default;

  Context& context_;  ///< For the construction of nested components.
  const EngineOptions& options_ = context_.options;
  crdt::EngineStore& store_ = context_.store;
  Random& random_ = context_.random;
  EngineStats& stats_ = context_.stats;
  Timers& timers_ = context_.timers;
  Links& links_ = context_.links;
  Outbox& outbox_ = context_.outbox;
  InvalidationBarrier& barrier_ = context_.barrier;
};

}  // namespace geolru::gossip
