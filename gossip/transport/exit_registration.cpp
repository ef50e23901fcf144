#include "gossip/transport/exit_registration.hpp"

#include <openssl/crypto.h>

#include <cstdlib>
#include <new>
#include <thread>
#include <utility>

#include "crdt/base/mutex.hpp"
#include "gossip/transport/callbacks.hpp"
#include "gossip/transport/node_clock.hpp"
#include "gossip/transport/signals.hpp"

namespace geolru::gossip::transport {
namespace {

constexpr Ms exit_step_max{2'000};
constexpr std::chrono::microseconds exit_step_check{200};

constinit crdt::Mutex exit_mutex;  // Never destroyed, and never held during a step.
constinit ExitRegistration* first_at_exit GUARDED_BY(exit_mutex) = nullptr;
constinit bool has_exit_handler GUARDED_BY(exit_mutex) = false;  // It is registered, and has yet to run.
constinit std::atomic<bool> is_unloading{false};

/// dlclose() runs the library's exit handlers too, but after this function. exit() runs them before it.
[[gnu::destructor]] void note_unloading() { is_unloading = true; }

/// Keeps the library loaded until the process has ended, even if a global destructor calls dlclose(). The C library
/// does not unload a shared object with pending thread_local destructors, and exit() has already run its last ones.
void stay_loaded() {
  struct Pending {
    ~Pending() {}  // NOLINT(modernize-use-equals-default): a trivial destructor is not registered.
  };
  [[maybe_unused]] thread_local const Pending pending;
}

}  // namespace

ExitRegistration::ExitRegistration(Steps steps) : steps_{std::move(steps)} {
  const crdt::Lock lock{exit_mutex};
  if (!has_exit_handler && std::atexit(on_exit) != 0) throw std::bad_alloc{};
  has_exit_handler = true;
  next_ = std::exchange(first_at_exit, this);
}

ExitRegistration::~ExitRegistration() {
  {
    const crdt::Lock lock{exit_mutex};
    ExitRegistration** place = &first_at_exit;
    while (*place != this) place = &(*place)->next_;
    *place = next_;
  }
  while (running_ != 0) std::this_thread::sleep_for(exit_step_check);
}

void ExitRegistration::before_fork() NOT_CHECKED { exit_mutex.lock(); }

void ExitRegistration::after_fork(bool is_child) NOT_CHECKED {
  if (is_child) first_at_exit = nullptr;
  exit_mutex.unlock();
}

void ExitRegistration::on_exit() {
  {
    const crdt::Lock lock{exit_mutex};
    has_exit_handler = false;
    if (first_at_exit == nullptr || is_unloading) return;
  }
  // OpenSSL cannot forget a handler, so it gets one only now that the library need never be unloaded.
  stay_loaded();
#if OPENSSL_VERSION_MAJOR < 4  // Later versions have no exit handler.
  OPENSSL_atexit([] { run_all(&Steps::finish); });
#endif
  run_all(&Steps::prepare);
}

/// Runs one step of all registrations in parallel, and waits for them.
void ExitRegistration::run_all(Step step) {
  {
    const SignalsBlocked blocked;
    const crdt::Lock lock{exit_mutex};
    for (ExitRegistration* each = first_at_exit; each != nullptr; each = each->next_) each->start(step);
  }
  const SteadyMs deadline = steady_now() + exit_step_max;
  while (is_any_running() && steady_now() < deadline) std::this_thread::sleep_for(exit_step_check);
}

void ExitRegistration::start(Step step) {
  ++running_;
  try {
    std::thread{[this, step] {
      call_and_ignore_exceptions(steps_.*step);
      --running_;
    }}.detach();
  } catch (const std::exception&) {  // The process is out of memory or threads.
    --running_;
  }
}

bool ExitRegistration::is_any_running() {
  const crdt::Lock lock{exit_mutex};
  const ExitRegistration* each = first_at_exit;
  while (each != nullptr && each->running_ == 0) each = each->next_;
  return each != nullptr;
}

}  // namespace geolru::gossip::transport
