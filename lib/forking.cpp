// lib/forking.cpp – see forking.hpp.
#include "lib/forking.hpp"

#include <pthread.h>

#include <new>
#include <utility>

#include "crdt/check.hpp"
#include "crdt/memory/arena.hpp"
#include "crdt/memory/thread_number.hpp"
#include "crdt/mutex.hpp"
#include "gossip/transport/housekeeper.hpp"
#include "gossip/transport/open_files.hpp"
#include "lib/flights.hpp"

namespace geolru {
namespace {

// Never destroyed: at the end of the process, other threads may still use and fork.
constinit crdt::Mutex mutex;  // first of those that are held during a fork
constinit Forking::Heirloom* first GUARDED_BY(mutex) = nullptr;
constinit Forking::Heirloom* inherited GUARDED_BY(mutex) =
    nullptr;  // of this process's parents: kept, that they are not taken for leaks

}  // namespace

// Registered as the library is loaded: a child that is forked while another thread made the first cache would wait for that
// thread. When the library is unloaded, the system forgets these functions by itself.
const int Forking::registered_ = pthread_atfork(before, after_in_parent, after_in_child);

void Forking::watch() {
  if (registered_ != 0) throw std::bad_alloc{};
}

Forking::Heirloom::Heirloom(void (*disown)(void* what), void* what) : disown_{disown}, what_{what} {
  const crdt::Lock lock{mutex};
  next_ = std::exchange(first, this);
  place_ = &first;
  if (next_ != nullptr) next_->place_ = &next_;
}

Forking::Heirloom::~Heirloom() {
  const crdt::Lock lock{mutex};
  GEOLRU_CHECK(*place_ == this);
  *place_ = next_;
  if (next_ != nullptr) next_->place_ = place_;
}

void Forking::before() NOT_CHECKED {
  mutex.lock();
  Flights::before_fork();
  gossip::transport::OpenFiles::before_fork();
  gossip::transport::Chore::before_fork();
}

void Forking::after_in_parent() NOT_CHECKED {
  gossip::transport::Chore::after_fork(false);
  gossip::transport::OpenFiles::after_fork(false);
  Flights::after_fork();
  mutex.unlock();
}

void Forking::after_in_child() NOT_CHECKED {
  gossip::transport::Chore::after_fork(true);
  gossip::transport::OpenFiles::after_fork(true);
  crdt::Arena::after_fork_in_child();
  crdt::ThreadNumber::after_fork_in_child();
  Flights::after_fork();
  while (first != nullptr) {
    Heirloom* const one = std::exchange(first, first->next_);
    one->next_ = std::exchange(inherited, one);
    one->disown_(one->what_);
  }
  mutex.unlock();
}

}  // namespace geolru
