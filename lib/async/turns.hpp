// lib/async/turns.hpp – a semaphore for polled operations (see wakeup.hpp), first come, first served. Thread-safe.
#pragma once

#include <algorithm>
#include <cstddef>
#include <list>

#include "crdt/base/mutex.hpp"
#include "lib/async/wakeup.hpp"

namespace geolru {

class Turns {
 public:
  explicit Turns(std::size_t units) : units_{units}, free_{units} {}

  /// A request for some units, which it holds from the grant until its destruction. A request for more units
  /// than there are takes all of them.
  class Turn {
   public:
    Turn(Turns& turns, std::size_t units, Waker& waker)
        : turns_{turns}, units_{std::min(units, turns.units_)}, waker_{waker} {
      const crdt::Lock lock{turns_.mutex_};
      is_granted_ = turns_.queue_.empty() && units_ <= turns_.free_;
      if (is_granted_) {
        turns_.free_ -= units_;
      } else {
        place_ = turns_.queue_.insert(turns_.queue_.end(), this);
      }
    }
    ~Turn() {
      const crdt::Lock lock{turns_.mutex_};
      if (is_granted_) {
        turns_.free_ += units_;
      } else {
        turns_.queue_.erase(place_);
      }
      while (!turns_.queue_.empty() && turns_.queue_.front()->units_ <= turns_.free_) {
        Turn& next = *turns_.queue_.front();
        turns_.queue_.pop_front();
        turns_.free_ -= next.units_;
        next.is_granted_ = true;
        next.waker_.wake();
      }
    }
    Turn(Turn&&) = delete;

    [[nodiscard]] bool is_granted() const {
      const crdt::Lock lock{turns_.mutex_};
      return is_granted_;
    }

   private:
    Turns& turns_;
    const std::size_t units_;
    Waker& waker_;
    bool is_granted_ = false;  // Guarded by `turns_.mutex_`.
    std::list<Turn*>::iterator place_;
  };

 private:
  const std::size_t units_;
  crdt::Mutex mutex_;
  std::size_t free_ GUARDED_BY(mutex_);
  std::list<Turn*> queue_ GUARDED_BY(mutex_);
};

}  // namespace geolru
