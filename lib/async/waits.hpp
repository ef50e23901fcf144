// lib/async/waits.hpp – lets calls wait until the loop thread answers a request. Thread-safe.
#pragma once

#include <map>
#include <optional>
#include <utility>

#include "crdt/base/mutex.hpp"
#include "lib/async/wakeup.hpp"

namespace geolru {

template <typename Key, typename Answer>
class Waits {
 public:
  /// One call's wait. Construct it before sending the request, so that the answer cannot be missed.
  class Wait {
   public:
    Wait(Waits& waits, Key key, Waker& waker) : waits_{waits}, waker_{waker} {
      const crdt::Lock lock{waits_.mutex_};
      place_ = waits_.all_.emplace(key, this);
    }
    ~Wait() {
      const crdt::Lock lock{waits_.mutex_};
      waits_.all_.erase(place_);
    }
    Wait(Wait&&) = delete;

    /// Returns true until the answer has come or end_all() was called.
    [[nodiscard]] bool is_pending() const {
      const crdt::Lock lock{waits_.mutex_};
      return !answer_ && !waits_.over_;
    }
    /// Returns the latest answer that has come since the last call.
    [[nodiscard]] std::optional<Answer> take_answer() {
      const crdt::Lock lock{waits_.mutex_};
      return std::exchange(answer_, std::nullopt);
    }

   private:
    friend class Waits;
    Waits& waits_;
    Waker& waker_;
    std::optional<Answer> answer_;  // Guarded by `waits_.mutex_`.
    typename std::multimap<Key, Wait*>::iterator place_;
  };

  /// Answers every call that waits for `key`. Unless it `wakes` them, something else must do so.
  void answer(Key key, const Answer& answer, bool wakes = true) {
    const crdt::Lock lock{mutex_};
    for (auto [each, end] = all_.equal_range(key); each != end; ++each) {
      Wait& wait = *each->second;
      wait.answer_ = answer;
      if (wakes) wait.waker_.wake();
    }
  }
  /// Ends all present and future waits without an answer.
  void end_all() {
    const crdt::Lock lock{mutex_};
    over_ = true;
    for (const auto& [key, wait] : all_) wait->waker_.wake();
  }

 private:
  crdt::Mutex mutex_;
  std::multimap<Key, Wait*> all_ GUARDED_BY(mutex_);
  bool over_ GUARDED_BY(mutex_) = false;
};

}  // namespace geolru
