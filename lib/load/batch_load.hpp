// lib/load/batch_load.hpp – one call's load of many keys, as a polled operation (see wakeup.hpp). Used by one
// thread at a time.
//
// The call fetches its misses together, and loads the rest without leases. It first leads the flights that it
// begins, and only then shares those of other callers. So two calls that want each other's keys never wait
// for each other.
#pragma once

#include "lib/load/fetch_operation.hpp"
#include "lib/load/key_load.hpp"

namespace geolru {

/// Maximum number of keys in one call of a loader.
inline constexpr std::size_t loads_at_once = 1'024;
static_assert(loads_at_once <= crdt::limits::loads_per_shard_max, "the results of all can be stored");

/// A hit whose value the call is to refresh or verify.
struct DueHit {
  Miss miss;  ///< Has the held value, which the result of the refresh replaces.
  Refreshes::Attempt attempt;
};

/// What a call has found in memory. `misses` and `due` point into `values`, whose elements a move keeps in place.
struct BatchStart {
  std::vector<std::optional<Value>> values;
  std::vector<Miss> misses;
  std::vector<DueHit> due;
};

class BatchLoad {
 public:
  /// `options` and the places of the results must outlive this object.
  BatchLoad(Core& core, std::vector<Miss> misses, std::vector<DueHit> due, const SetOptions& options,
            Waker& waker);

  /// Finishes when the call has its results, or must run the loader for led(). Throws a flight's error.
  [[nodiscard]] Poll advance(Flights::Sharing sharing);
  [[nodiscard]] std::span<KeyLoad* const> led() const { return led_; }
  /// While advance() waits for another call's flight, returns the load that shares it.
  [[nodiscard]] KeyLoad* sharer() const {
    return led_.empty() && shared_ < joined_ ? loads_[shared_].get() : nullptr;
  }
  /// Returns true if a key has no result, because `wait_at_most` has passed.
  [[nodiscard]] bool has_timed_out() const { return has_timed_out_; }
  /// Returns the keys for the loader.
  [[nodiscard]] std::vector<std::string_view> begin_loader();
  void store(std::vector<std::pair<std::string, Loaded>>&& loaded);
  /// Called after any exception. Returns false if each key of led() has a held value to return instead.
  [[nodiscard]] bool fail(const std::exception_ptr& error);

 private:
  void begin_loads();
  void join_group(Flights::Sharing sharing);

  Core& core_;
  const SetOptions& options_;
  Waker& waker_;
  std::vector<Miss> misses_;
  std::vector<crdt::BlockRef> found_;  // The entry that was fetched for each miss.
  std::vector<DueHit> due_;
  std::optional<FetchOperation> fetching_;
  bool has_timed_out_ = false;
  std::vector<std::unique_ptr<KeyLoad>>
      loads_;  // The loads of this round. The next has those without a result.
  std::vector<KeyLoad*> led_;
  // How many of `loads_` have joined and shared their flights, and how many of `led_` may load.
  std::size_t joined_ = 0, shared_ = 0, permitted_ = 0;
  bool has_led_all_ = false;
};

}  // namespace geolru
