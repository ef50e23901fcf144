// lib/waits.hpp – lets callers block until the loop thread answers a request. Thread-safe.
#pragma once

#include <condition_variable>
#include <map>
#include <optional>

#include "crdt/mutex.hpp"
#include "crdt/stamp.hpp"

namespace geolru {

template <typename Key, typename Answer>
class Waits {
 public:
  /// One caller's wait. Construct it before sending the request, so that the answer cannot be missed.
  class Wait {
   public:
    Wait(Waits& waits, Key key) : waits_{waits} {
      const crdt::Lock lock{waits_.mutex_};
      is_over_ = waits_.over_;
      place_ = waits_.all_.emplace(key, this);
    }
    ~Wait() {
      const crdt::Lock lock{waits_.mutex_};
      waits_.all_.erase(place_);
    }
    Wait(const Wait&) = delete;
    Wait& operator=(const Wait&) = delete;

    /// Returns the answer, or nullopt after `timeout` or end_all().
    [[nodiscard]] std::optional<Answer> until_answered(crdt::Ms timeout) {
      crdt::WaitableLock lock{waits_.mutex_};
      lock.wait_for(answered_, timeout, [this] { return answer_ || is_over_; });
      return answer_;
    }

   private:
    friend class Waits;
    Waits& waits_;
    std::condition_variable answered_;
    std::optional<Answer> answer_;  // Guarded by `waits_.mutex_`.
    bool is_over_ = false;          // Guarded by `waits_.mutex_`.
    typename std::multimap<Key, Wait*>::iterator place_;
  };

  /// Wakes every caller that waits for `key`.
  void answer(Key key, const Answer& answer) {
    const crdt::Lock lock{mutex_};
    for (auto [each, end] = all_.equal_range(key); each != end; ++each) {
      Wait& wait = *each->second;
      if (wait.answer_) continue;
      wait.answer_ = answer;
      wait.answered_.notify_one();
    }
  }
  /// Ends all present and future waits without an answer.
  void end_all() {
    const crdt::Lock lock{mutex_};
    over_ = true;
    for (const auto& [key, wait] : all_) {
      wait->is_over_ = true;
      wait->answered_.notify_one();
    }
  }

 private:
  crdt::Mutex mutex_;
  std::multimap<Key, Wait*> all_ GUARDED_BY(mutex_);
  bool over_ GUARDED_BY(mutex_) = false;
};

}  // namespace geolru
