// lib/flights.hpp – lets the callers that miss the same key share one load, called a flight. The first caller
// leads the flight and the others follow it. Thread-safe; no lock is held while a loader runs.
//
// A caller joins a flight only while the store says that no write has overtaken it. So no caller gets a
// result that was loaded before a write which this node had applied when the call began, however that write
// arrived.
#pragma once

#include <array>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <exception>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include <geolru/value.hpp>

#include "crdt/mutex.hpp"
#include "crdt/store/store.hpp"

namespace geolru {

/// Longer timeouts are cut to this, so that no deadline overflows.
inline constexpr crdt::Ms wait_max = std::chrono::hours{24 * 365};

/// The load of one key, as its followers see it.
class Flight {
 public:
  /// Waits for the outcome, no longer than `at_most` if given. Returns false on a timeout. Throws
  /// std::logic_error if the wait would never end, because the leader waits for the calling thread, directly
  /// or through other flights.
  [[nodiscard]] bool wait(std::optional<crdt::Ms> at_most);
  /// Returns the result of a flight that has ended, or throws its exception.
  [[nodiscard]] std::optional<Value> outcome();

 private:
  friend class Flights;
  friend class Leading;
  friend class Waiting;

  crdt::Load::Begun load_;  // Guarded by the mutex of the flight's part of Flights.
  const Flight* waits_for_ =
      nullptr;  // The flight that the leader waits for. Guarded by the process's lock for waits.
  Flight* next_led_ = nullptr;  // The next flight of the same Leading. Only the leader uses it.

  crdt::Mutex mutex_;
  std::condition_variable ended_;
  bool has_ended_ GUARDED_BY(mutex_) = false;
  std::optional<Value> result_ GUARDED_BY(mutex_);
  std::exception_ptr error_ GUARDED_BY(mutex_);
};

/// Records, for its lifetime, the flights whose loader the calling thread runs. Flight::wait uses these
/// records to detect deadlocks. They cover the whole process, since a loader may use other caches.
class Leading {
 public:
  Leading();
  ~Leading();
  Leading(const Leading&) = delete;
  Leading& operator=(const Leading&) = delete;

  /// The flight must outlive this object.
  void add(Flight& flight) { flight.next_led_ = std::exchange(first_, &flight); }

 private:
  friend class Waiting;
  Flight* first_ = nullptr;
  const Leading* const outer_;  // The enclosing load of this thread, or null.
};

/// The flights of one cache.
class Flights {
 public:
  explicit Flights(crdt::Store& store) : store_{store} {}

  /// The forking thread calls these around a fork.
  static void before_fork();
  static void after_fork();

  /// One caller's part in a flight.
  struct Seat {
    std::shared_ptr<Flight> flight;  ///< Null if no load is needed.
    bool leads = false;              ///< The caller has yet to call `complete` or `fail`.
    std::optional<crdt::Load> load;  ///< The leader's load in the store.
  };

  /// Joins the flight of `key`, or begins one. If the store has a value other than `rejected` by now, no
  /// flight begins, and `held` is set instead.
  [[nodiscard]] Seat join(std::string_view key, const Value* rejected, crdt::WallMs now,
                          std::optional<Value>& held);
  /// Called by a leader that has waited for other nodes, just before its loader runs. Begins its load anew,
  /// so that writes during the wait do not void it. Returns the stored value instead, if there is one other
  /// than `rejected`.
  [[nodiscard]] std::optional<Value> restart(std::string_view key, const Value* rejected, crdt::WallMs now,
                                             Seat& seat);

  /// Ends a flight with a result. The leader stores the result first, so that later callers find it.
  void complete(std::string_view key, Seat& seat, const std::optional<Value>& result);
  /// Ends a flight with the exception that is being handled.
  void fail(std::string_view key, Seat& seat);

 private:
  struct KeyHasher {
    using is_transparent = void;
    std::size_t operator()(std::string_view key) const { return std::hash<std::string_view>{}(key); }
  };

  struct alignas(64) Part {
    crdt::Mutex mutex;  // Taken before the lock of a store's shard.
    /// The newest flight of each key.
    std::unordered_map<std::string, std::shared_ptr<Flight>, KeyHasher, std::equal_to<>> flights
        GUARDED_BY(mutex);
  };

  [[nodiscard]] Part& part_of(std::string_view key) {
    return in_flight_[KeyHasher{}(key) % in_flight_.size()];
  }
  [[nodiscard]] std::optional<Value> find_or_begin(std::string_view key, const Value* rejected,
                                                   crdt::WallMs now, Seat& seat);
  void end(std::string_view key, Seat& seat, const std::optional<Value>& result, std::exception_ptr error);

  crdt::Store& store_;
  std::array<Part, 16> in_flight_;
};

}  // namespace geolru
