// gossip/transport/housekeeper.hpp – one thread for the periodic work of all local caches. Thread-safe.
// The thread starts with the first chore and is joined with the last, so that the library can be unloaded.
#pragma once

#include <functional>
#include <list>

#include "gossip/transport/node_clock.hpp"

namespace geolru::gossip::transport {

class Housekeeper;

/// Runs a function on a thread that all chores share: at once, and then whenever due, until destruction.
class Chore {
 public:
  /// Does a bounded amount of work and returns the time of its next call. It must neither block nor throw.
  /// Its argument is the time rounded down to `sweep_period`, so that chores can share one wake-up.
  using Work = std::function<SteadyMs(SteadyMs)>;

  /// Throws std::system_error if the thread cannot be started.
  explicit Chore(Work work);
  /// Waits for a call of the function that is in progress.
  ~Chore();
  Chore(const Chore&) = delete;
  Chore& operator=(const Chore&) = delete;

  /// Called around fork() by the forking thread. The child must not destroy the chores that it inherits, and
  /// its own chores get a new thread.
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
