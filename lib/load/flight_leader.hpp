// lib/load/flight_leader.hpp – records which loaders each thread runs, so that no call waits for a flight that cannot
// end meanwhile. Thread-safe. The records cover the whole process, since a loader may use other caches.
//
// A loader may yield its fiber. The records of a thread therefore end in any order, and even on another thread. A
// record *encloses* a call if it lies on that call's stack. Otherwise its fiber is *suspended*.
#pragma once

#include <cstdint>
#include <thread>
#include <utility>

#include "lib/load/flights.hpp"

namespace geolru {

/// Records, for its lifetime, the flights whose loader the creating function calls.
class FlightLeader {
 public:
  FlightLeader();
  ~FlightLeader();
  FlightLeader(FlightLeader&&) = delete;

  /// The flight must outlive this object. Only the creating function calls it, before the loader.
  void add(Flight& flight) { flight.next_led_ = std::exchange(first_, &flight); }

  /// Returns whether the loader of `flight` encloses the caller.
  [[nodiscard]] static bool includes(const Flight& flight);
  /// The same, but looks no further out than a FlightLeader without flights. That marks a callback, which is no
  /// part of the loader that happens to run it by fulfilling a promise.
  [[nodiscard]] static bool is_loader_of(const Flight& flight);
  /// Returns whether a loader is suspended in another fiber, which cannot go on while the calling thread blocks.
  [[nodiscard]] static bool is_any_suspended();

  /// The forking thread calls these around a fork.
  static void before_fork();
  static void after_fork(bool is_child);

 private:
  friend class FlightWait;

  [[nodiscard]] bool leads(const Flight& flight) const;
  [[nodiscard]] bool encloses_caller() const;
  void unlink();
  template <typename Predicate>
  static bool any_of_this_thread(Predicate predicate);

  const std::thread::id thread_ = std::this_thread::get_id();
  const std::uintptr_t frame_;  // The stack pointer of the creating function.
  Flight* first_ = nullptr;
  // The links of a list that several threads share, newest first. Guarded by that list's mutex.
  FlightLeader *next_ = nullptr, **place_ = nullptr;
};

/// Records, for its lifetime, that the flights which the calling thread leads wait for another flight.
class FlightWait {
 public:
  /// Throws std::logic_error if the wait would never end, because the leader of `flight` waits for the
  /// calling thread, directly or through other flights.
  explicit FlightWait(const Flight& flight);
  ~FlightWait();
  FlightWait(FlightWait&&) = delete;

 private:
  static void note_awaited(const Flight* flight);

  // A thread that leads no flight cannot be part of a cycle, and records nothing.
  const bool is_recorded_;
};

/// Throws the std::logic_error of a loader that waits for itself.
[[noreturn]] void refuse_own_key();

}  // namespace geolru
