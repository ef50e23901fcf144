// demo/sim/world/events.hpp – virtual time: what is due when, in the order of (time, sequence), so that a run is
// the same every time. Serialised by its owner.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <utility>

namespace geolru::sim {

/// Virtual time since the world began.
using Us = std::chrono::microseconds;
using namespace std::chrono_literals;

class EventQueue {
 public:
  using Action = std::function<void()>;

  [[nodiscard]] Us now() const { return now_; }

  /// Runs `action` at that time, or now if it is past, after all that was due then before.
  void at(Us when, Action action) { due_.emplace(std::max(when, now_), std::move(action)); }
  void after(Us delay, Action action) { at(now_ + delay, std::move(action)); }

  /// Runs all that is due up to and including `until`, and leaves the time there.
  void run_until(Us until) {
    while (!due_.empty() && due_.begin()->first <= until) {
      const auto event = due_.extract(due_.begin());
      now_ = event.key();
      event.mapped()();
    }
    now_ = std::max(now_, until);
  }

 private:
  std::multimap<Us, Action> due_;  // Actions of the same time stay in the order of their insertion.
  Us now_{0};
};

/// Schedules actions that can be cancelled together.
class Timers {
 public:
  explicit Timers(EventQueue& events) : events_{events} {}

  void after(Us delay, EventQueue::Action action) {
    events_.after(delay, [this, round = round_, then = std::move(action)] {
      if (round == round_) then();
    });
  }
  /// Runs `action` again and again. `pause` is called for the delay before each run.
  void repeat(const std::function<Us()>& pause, const EventQueue::Action& action) {
    after(pause(), [this, pause, action] {
      action();
      repeat(pause, action);
    });
  }
  void cancel() { ++round_; }

 private:
  EventQueue& events_;
  std::uint64_t round_ = 0;
};

}  // namespace geolru::sim
