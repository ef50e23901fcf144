// lib/key_load.hpp – one call's way from the miss of a key to its result. Used by one thread at a time. No
// method blocks (see wakeup.hpp), so blocking and asynchronous calls take the same steps:
//
//   1. `join` the key's flight.
//   2. While the call `leads`: `ask_other_nodes`, then `begin_loader`, run the loader, `accept` its result and
//      `store` it. After an exception in any of these, `fail`.
//   3. While the call `follows`: `follow`.
#pragma once

#include <exception>
#include <optional>

#include "lib/fetching.hpp"
#include "lib/loader.hpp"

namespace geolru {

class KeyLoad {
 public:
  /// All arguments but `miss` itself must outlive this object.
  KeyLoad(Loader& loader, const Miss& miss, const SetOptions& options, Waker& waker)
      : loader_{loader}, miss_{miss}, options_{options}, waker_{waker} {}
  /// If the loader forked and this is the child, abandons the parent's load without touching the store.
  ~KeyLoad();
  KeyLoad(const KeyLoad&) = delete;
  KeyLoad& operator=(const KeyLoad&) = delete;

  /// Follows the key's flight, or begins one. Does neither if the store has the result by now.
  void join(Flights::Sharing sharing);
  [[nodiscard]] bool leads() const { return seat_.leads; }
  [[nodiscard]] bool follows() const { return follower_.has_value(); }
  /// The flight that the call leads or follows.
  [[nodiscard]] Flight& flight() const { return *seat_.flight; }
  [[nodiscard]] std::string_view key() const { return miss_.key; }

  /// Claims the key's lease if the region shares its keys, and fetches the key. If that gives the result, the
  /// flight ends.
  [[nodiscard]] Poll ask_other_nodes();
  void begin_loader();
  /// Takes the loader's result. Throws std::length_error or std::invalid_argument if it cannot be stored.
  void accept(std::optional<Loaded> loaded);
  /// Tries to store the accepted result, and ends the flight with it whether or not it was stored.
  void store();
  /// Makes `error` the result of the call, and of the flight if the call leads it.
  void fail(const std::exception_ptr& error);

  /// Takes the outcome of the flight that another call leads. At `deadline`, takes the stored value instead.
  [[nodiscard]] Poll follow(gossip::SteadyMs deadline);

  /// The exception that the call ends with, or null.
  [[nodiscard]] const std::exception_ptr& error() const { return error_; }

 private:
  enum class Phase : std::uint8_t { joined, asking, loading };

  void claim_lease();
  void on_claimed(const gossip::Claimed& claimed);
  void fetch(gossip::SteadyMs deadline);
  void restart();
  void end_lease(const gossip::LoadResult& result) noexcept;
  void complete(const gossip::LoadResult& result = {});

  Loader& loader_;
  const Miss miss_;
  const SetOptions& options_;
  Waker& waker_;

  Flights::Seat seat_;
  std::optional<Flight::Follower> follower_;
  Phase phase_ = Phase::joined;
  std::optional<gossip::ClaimId> claim_;  // Set while the call holds or awaits the lease.
  gossip::SteadyMs claimed_at_{};
  std::optional<Waits<gossip::ClaimId, gossip::Claimed>::Wait> claim_wait_;
  std::optional<Fetching> fetching_;
  std::optional<Loaded> loaded_;
  std::exception_ptr error_;
};

/// Returns the exception that is being handled. A thread that exits or is cancelled unwinds without a C++
/// exception, so it gets one that says so.
[[nodiscard]] std::exception_ptr current_error() noexcept;

/// Returns true, within a handler, if the calling thread exits or is cancelled. The handler must then rethrow.
[[nodiscard]] inline bool is_thread_ending() { return !std::current_exception(); }

}  // namespace geolru
