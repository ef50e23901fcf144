// demo/sim/events.hpp – virtual time: what is due when, in the order of (time, sequence), so that a run is
// the same every time. Serialised by its owner.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <functional>
#include <queue>
#include <utility>
#include <vector>

namespace geolru::sim {

/// Virtual time since the world began.
using Us = std::chrono::microseconds;
using namespace std::chrono_literals;

class EventQueue {
 public:
  using Action = std::function<void()>;

  [[nodiscard]] Us now() const { return now_; }
  [[nodiscard]] bool empty() const { return heap_.empty(); }
  [[nodiscard]] std::uint64_t events_run() const { return events_run_; }

  /// Runs `action` at that time, or now if it is past, after all that was due then before.
  void at(Us when, Action action) {
    if (free_slots_.empty()) {
      free_slots_.push_back(actions_.size());
      actions_.emplace_back();
    }
    const std::size_t slot = free_slots_.back();
    free_slots_.pop_back();
    actions_[slot] = std::move(action);
    heap_.push({std::max(when, now_), next_sequence_++, slot});
  }
  void after(Us delay, Action action) { at(now_ + delay, std::move(action)); }

  void run_next() {
    const Event event = heap_.top();
    heap_.pop();
    const Action action = std::exchange(actions_[event.slot], nullptr);
    free_slots_.push_back(event.slot);
    now_ = event.at;
    ++events_run_;
    action();
  }
  /// Runs all that is due up to and including `until`, and leaves the time there.
  void run_until(Us until) {
    while (!heap_.empty() && heap_.top().at <= until) run_next();
    now_ = std::max(now_, until);
  }

 private:
  struct Event {
    Us at;
    std::uint64_t sequence;
    std::size_t slot;  // of its action, which so stays in place while the heap moves its events

    bool operator>(const Event& other) const {
      return at != other.at ? at > other.at : sequence > other.sequence;
    }
  };

  std::priority_queue<Event, std::vector<Event>, std::greater<>> heap_;
  std::vector<Action> actions_;
  std::vector<std::size_t> free_slots_;
  Us now_{0};
  std::uint64_t next_sequence_ = 0;
  std::uint64_t events_run_ = 0;
};

}  // namespace geolru::sim
