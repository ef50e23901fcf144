// gossip/transport/housekeeper.hpp – one thread that does the periodic work of all local caches of the process.
// Thread-safe. The thread starts with the first chore and is joined with the last, so the library can be unloaded.
#pragma once

#include <functional>
#include <list>

#include "gossip/transport/node_clock.hpp"

namespace geolru::gossip::transport {

class Housekeeper;

/// Runs a function on the shared thread, at once and then whenever it is due, until the Chore is destroyed.
class Chore {
 public:
  /// Does a bounded amount of work and returns when it is due again. It must neither block nor throw, because all
  /// chores share the thread. Its argument is the time, rounded down to `sweep_period`: chores with that period then
  /// share one wake-up.
  using Work = std::function<SteadyMs(SteadyMs)>;

  /// Throws std::system_error if the thread cannot be started.
  explicit Chore(Work work);
  /// Waits for a call of the function that is in progress.
  ~Chore();
  Chore(const Chore&) = delete;
  Chore& operator=(const Chore&) = delete;

  /// Called around a fork, by the thread that forks. The child must not destroy the chores that it inherits, and its
  /// own chores get a new thread.
  static void before_fork();
  static void after_fork(bool is_child);

 private:
  friend Housekeeper;
  struct Entry {
    Work work;
    SteadyMs due{};
  };

  Housekeeper* housekeeper_ = nullptr;
  std::list<Entry>::iterator entry_;
};

}  // namespace geolru::gossip::transport
