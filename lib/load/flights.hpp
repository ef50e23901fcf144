// lib/load/flights.hpp – lets the callers that miss the same key share one load, called a flight. The first caller
// leads the flight and the others, its *sharers*, wait for it. Thread-safe; no lock is held while a loader
// runs.
//
// A caller joins a flight only while the store says that no write has overtaken it. So no caller gets a
// result that was loaded before a write which this node had applied when the call began, however that write
// arrived.
#pragma once

#include <algorithm>
#include <array>
#include <atomic>
#include <cstddef>
#include <exception>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include <geolru/value.hpp>

#include "crdt/base/mutex.hpp"
#include "crdt/store/caller_store.hpp"
#include "lib/async/wakeup.hpp"
#include "lib/load/kept_errors.hpp"
#include "lib/load/miss.hpp"

namespace geolru {

/// The load of one key, as its sharers see it.
class Flight {
 public:
  struct Outcome {
    std::optional<Value> value = std::nullopt;
    std::exception_ptr error = nullptr;
    std::optional<crdt::Tags> tags =
        std::nullopt;              ///< The result's tags. Unset if this node did not load it.
    bool is_abandoned = false;     ///< The leader left without a result.
    crdt::BlockRef fallback = {};  ///< See KeyLoad::fallback_.
    crdt::Load::Begun load = {};   ///< Set by `Flights::end`.
  };

  /// Has a waker woken when the flight ends. The flight must outlive this object.
  class Sharer {
   public:
    Sharer(Flight& flight, Waker& waker);
    ~Sharer();
    Sharer(Sharer&&) = delete;

    /// Called in a forked child, which must not take the flight's lock.
    void abandon() { flight_ = nullptr; }

   private:
    Flight* flight_;
    std::list<Waker*>::iterator place_;
  };

  /// Returns nullopt until the flight has ended.
  [[nodiscard]] std::optional<Outcome> outcome() {
    const crdt::Lock lock{mutex_};
    return outcome_;
  }
  /// Keeps callers from joining after `time`, unless an earlier time was set. Only the leader may call it.
  void close_at(gossip::SteadyMs time) { closes_at_ = std::min(closes_at_.load(), time); }
  /// Records that a loader for the key is running, on this node or another, and wakes the callers that wait
  /// for this flight. Only the leader calls it.
  void note_loader();
  [[nodiscard]] bool has_loader() const { return has_loader_; }
  [[nodiscard]] gossip::SteadyMs began_at() const { return began_at_; }

 private:
  friend class Flights;
  friend class FlightLeader;
  friend class FlightWait;

  // The leader's load, and the tags of its call. Guarded by the mutex of the flight's part of Flights.
  crdt::Load::Begun load_;
  crdt::Tags tags_;
  // The flight that the leader waits for. Guarded by the process's lock for waits.
  const Flight* waits_for_ = nullptr;
  std::atomic<gossip::SteadyMs> closes_at_{no_deadline};
  std::atomic<bool> has_loader_{false};
  gossip::SteadyMs began_at_{};
  Flight* next_led_ = nullptr;  // The next flight of the same FlightLeader. Only the leader uses it.

  crdt::Mutex mutex_;
  std::list<Waker*> sharers_ GUARDED_BY(mutex_);
  std::optional<Outcome> outcome_ GUARDED_BY(mutex_);
};

/// The flights of one cache.
class Flights {
 public:
  Flights(crdt::CallerStore& store, const gossip::CacheToEnginePort& port) : store_{store}, port_{port} {}

  /// One caller's part in a flight.
  struct Seat {
    std::shared_ptr<Flight> flight = nullptr;       ///< Null if no load is needed.
    bool leads = false;                             ///< The caller has yet to call `end`.
    std::optional<crdt::Load> load = std::nullopt;  ///< The leader's load in the store.
  };

  /// Which flights a caller shares.
  enum class Sharing : std::uint8_t {
    any,
    /// Only those whose loader encloses the call, where FlightWait then reports the cycle. For a blocking call on a
    /// thread that any other flight may need in order to end: the callback thread, or one with a suspended loader.
    own_only,
  };

  /// Joins the flight of the key, or begins one. If the store has a value that `miss` accepts by now, no
  /// flight begins, and the value is filled in instead.
  [[nodiscard]] Seat join(const Miss& miss, const crdt::Tags& tags, Sharing sharing);
  /// Begins a flight whatever the store holds, for a refresh. Returns an empty seat if the key has a flight.
  [[nodiscard]] Seat begin_unless_running(std::string_view key, const crdt::Tags& tags);
  /// Begins a flight whatever the store holds. The running loads of the key will not be stored.
  [[nodiscard]] Seat supersede(std::string_view key, const crdt::Tags& tags);
  /// Called by a leader that has waited for other nodes, just before its loader runs. Begins its load anew.
  /// Returns false, and fills in the value instead, if the store has one that `miss` accepts.
  [[nodiscard]] bool restart(const Miss& miss, Seat& seat);
  /// Ends a flight, and wakes its sharers. The leader stores the result first, so that later callers find it.
  void end(std::string_view key, Seat& seat, Flight::Outcome outcome);

 private:
  struct KeyHasher {
    using is_transparent = void;
    std::size_t operator()(std::string_view key) const { return crdt::hash_content(key); }
  };
  using Newest = std::unordered_map<std::string, std::shared_ptr<Flight>, KeyHasher, std::equal_to<>>;

  struct alignas(64) Part {
    crdt::AdaptiveMutex mutex;                  // Taken before the lock of a store's shard.
    Newest flights GUARDED_BY(mutex);           ///< The newest flight of each key.
    Newest::node_type spare GUARDED_BY(mutex);  ///< Saves the next flight two allocations.
  };

  [[nodiscard]] Part& part_of(std::string_view key) {
    return in_flight_[KeyHasher{}(key) % in_flight_.size()];
  }
  [[nodiscard]] std::shared_ptr<Flight> current(Part& part, std::string_view key, const crdt::Tags& tags)
      REQUIRES(part.mutex);
  void begin(Part& part, std::string_view key, const crdt::Tags& tags, Seat& seat) REQUIRES(part.mutex);
  [[nodiscard]] bool find_or_begin(const Miss& miss, Seat& seat);

  crdt::CallerStore& store_;
  const gossip::CacheToEnginePort& port_;
  KeptErrors kept_errors_;
  std::array<Part, 16> in_flight_;
};

}  // namespace geolru
