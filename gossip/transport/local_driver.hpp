// gossip/transport/local_driver.hpp – runs the engine and the upkeep of a cache that has no peers. Thread-safe.
// Unlike Driver, it has no descriptor and no permanent thread: its periodic work is a chore of the housekeeper.
#pragma once

#include <functional>
#include <optional>

#include "crdt/mutex.hpp"
#include "gossip/transport/housekeeper.hpp"
#include "gossip/transport/log_thread.hpp"
#include "gossip/transport/loop.hpp"
#include "gossip/transport/upkeep.hpp"

namespace geolru::gossip::transport {

class LocalDriver {
 public:
  /// Throws as Loop's constructor does.
  LocalDriver(LoopOptions options, crdt::Store& store, NodeClock& clock);

  /// See Loop::ask.
  void ask(const std::function<void(Engine&, Now)>& question);
  /// Ends the periodic work. Idempotent, but not to be called by two threads at once.
  void close();
  [[nodiscard]] LogThread& log() { return log_; }

 private:
  [[nodiscard]] SteadyMs turn(SteadyMs period_start) noexcept;
  void forward_log() REQUIRES(engine_mutex_);
  [[nodiscard]] Now clocks() const;

  LogThread log_;
  NodeClock& clock_;
  crdt::Mutex engine_mutex_;
  Engine engine_ GUARDED_BY(engine_mutex_);
  Upkeep upkeep_;               // Used only by the chore.
  std::optional<Chore> chore_;  // Last, because it uses the other members.
};

}  // namespace geolru::gossip::transport
