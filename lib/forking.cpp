#include "lib/forking.hpp"

#include <pthread.h>

#include <atomic>
#include <new>
#include <stdexcept>
#include <utility>

#include "crdt/base/check.hpp"
#include "crdt/base/mutex.hpp"
#include "crdt/memory/arena.hpp"
#include "crdt/memory/thread_number.hpp"
#include "gossip/transport/close_on_fork_registry.hpp"
#include "gossip/transport/exit_registration.hpp"
#include "gossip/transport/housekeeper.hpp"
#include "lib/load/flight_leader.hpp"

namespace geolru {
namespace {

// These are never destroyed, because other threads may still use caches and fork while the process exits.
constinit crdt::Mutex mutex;  // The first of the locks that are held during a fork.
constinit ForkRegistration* first GUARDED_BY(mutex) = nullptr;
// The registrations of this process's ancestors. They stay reachable, so that leak checkers ignore them.
constinit ForkRegistration* inherited GUARDED_BY(mutex) = nullptr;
constinit std::atomic<std::uint64_t> registrations_made{0};
constinit std::atomic<std::uint64_t> forks{0};  // Rises in each child, and never in the parent.

}  // namespace

// The handlers are installed when the library is loaded. With lazy installation, a child that is forked while
// another thread makes the first cache would wait for that thread. The system removes the handlers when the
// library is unloaded.
const int ForkRegistration::install_error_ = pthread_atfork(before, after_in_parent, after_in_child);

void ForkRegistration::require_handlers() {
  if (install_error_ != 0) throw std::bad_alloc{};
}

bool ForkRegistration::exists_for(const void* object) {
  const crdt::Lock lock{mutex};
  const ForkRegistration* each = first;
  while (each != nullptr && each->object_ != object) each = each->next_;
  return each != nullptr;
}

std::uint64_t ForkRegistration::count() { return registrations_made.load(std::memory_order_relaxed); }

ForkRegistration::ForkRegistration(void (*disown)(void* object), void* object)
    : disown_{disown}, object_{object} {
  const crdt::Lock lock{mutex};
  next_ = std::exchange(first, this);
  place_ = &first;
  ++registrations_made;
  if (next_ != nullptr) next_->place_ = &next_;
}

ForkRegistration::~ForkRegistration() {
  const crdt::Lock lock{mutex};
  GEOLRU_CHECK(*place_ == this);
  *place_ = next_;
  if (next_ != nullptr) next_->place_ = place_;
}

void ForkRegistration::before() NOT_CHECKED {
  mutex.lock();
  FlightLeader::before_fork();
  gossip::transport::CloseOnForkRegistry::before_fork();
  gossip::transport::BackgroundPeriodicTask::before_fork();
  gossip::transport::ExitRegistration::before_fork();
}

void ForkRegistration::after_in_parent() NOT_CHECKED {
  gossip::transport::ExitRegistration::after_fork(false);
  gossip::transport::BackgroundPeriodicTask::after_fork(false);
  gossip::transport::CloseOnForkRegistry::after_fork(false);
  FlightLeader::after_fork(false);
  mutex.unlock();
}

void ForkRegistration::after_in_child() NOT_CHECKED {
  ++forks;
  gossip::transport::ExitRegistration::after_fork(true);
  gossip::transport::BackgroundPeriodicTask::after_fork(true);
  gossip::transport::CloseOnForkRegistry::after_fork(true);
  crdt::Arena::after_fork_in_child();
  crdt::ThreadNumber::after_fork_in_child();
  FlightLeader::after_fork(true);
  while (first != nullptr) {
    ForkRegistration* const one = std::exchange(first, first->next_);
    one->next_ = std::exchange(inherited, one);
    one->disown_(one->object_);
  }
  mutex.unlock();
}

std::uint64_t HomeProcess::forks_since_start() { return forks.load(std::memory_order_relaxed); }

void refuse_inherited() {
  throw std::logic_error{
      "geolru: this cache belongs to the process that forked this one; make another one here, after the "
      "fork"};
}

}  // namespace geolru
