// gossip/transport/exit_registration.hpp – ends a node's TLS handshakes before exit() frees OpenSSL's global
// state. Thread-safe.
//
// If the application initialises OpenSSL before this library does, OpenSSL registers an exit handler that frees that
// state. The handler runs while a leaked cache is still open, and before the destructor of a global one. A handshake
// then fails or crashes. An established link goes on working, because it holds references to all that it needs, and
// global destructors rely on that for their last writes. A node therefore takes two steps at exit:
//   1. `prepare` runs in an exit handler that precedes OpenSSL's, and waits for the links that the node still needs.
//   2. `finish` runs when OpenSSL's cleanup begins, so never if OpenSSL has no exit handler, and ends handshakes.
//
// Each step has a thread of its own, and exit() waits only a limited time for it. A callback or a signal handler may
// have called exit() on a thread that holds a lock which the step needs.
#pragma once

#include <atomic>
#include <functional>

namespace geolru::gossip::transport {

class ExitRegistration {
 public:
  struct Steps {
    std::function<void()> prepare, finish;
  };

  /// OpenSSL must have been initialised. A step should take at most a second. Throws std::bad_alloc.
  explicit ExitRegistration(Steps steps);
  /// Waits for a running step. A forked child must not destroy its parent's registrations.
  ~ExitRegistration();
  ExitRegistration(ExitRegistration&&) = delete;

  /// Called around fork() by the forking thread. The child forgets all registrations.
  static void before_fork();
  static void after_fork(bool is_child);

 private:
  using Step = std::function<void()> Steps::*;

  static void on_exit();
  static void run_all(Step step);
  void start(Step step);
  [[nodiscard]] static bool is_any_running();

  const Steps steps_;
  std::atomic<int> running_{0};  // Number of steps under way.
  ExitRegistration* next_ = nullptr;
};

}  // namespace geolru::gossip::transport
