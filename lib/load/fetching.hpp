// lib/load/fetching.hpp – one call's wait for the values that other nodes hold. A polled operation (see
// wakeup.hpp), used by one thread at a time.
#pragma once

#include <cstddef>
#include <list>
#include <span>
#include <vector>

#include "lib/load/loader.hpp"

namespace geolru {

static_assert(static_cast<int>(Reach::automatic) == static_cast<int>(gossip::Reach::automatic) &&
              static_cast<int>(Reach::region) == static_cast<int>(gossip::Reach::region) &&
              static_cast<int>(Reach::everywhere) == static_cast<int>(gossip::Reach::everywhere));
[[nodiscard]] inline gossip::Reach to_engine(Reach reach) { return static_cast<gossip::Reach>(reach); }

class Fetching {
 public:
  /// What the call does with the keys that no node gives it.
  enum class Then : std::uint8_t { returns, loads };

  /// Sends the first requests. The fetch ends after `fetch_timeout`, or at `deadline` if that is earlier.
  Fetching(Loader& loader, std::span<const Miss> misses, Then then, Waker& waker,
           gossip::SteadyMs deadline = no_deadline);

  /// Fills in the values that have come.
  [[nodiscard]] Poll poll();

 private:
  using FetchWaits = Waits<gossip::FetchId, crdt::Outgoing>;

  struct Request {
    Request(const Miss& wanted, FetchWaits& waits, gossip::FetchId id, Waker& waker)
        : miss{wanted}, wait{waits, id, waker} {}
    Miss miss;
    FetchWaits::Wait wait;
  };

  void begin_round(std::span<const Miss> misses);
  [[nodiscard]] gossip::FetchRequest request_for(const Miss& miss) const;
  void take_result(Request& request);

  Loader& loader_;
  const Then then_;
  const Stopwatch began_;
  Waker& waker_;
  const gossip::SteadyMs deadline_;

  // The current round.
  std::list<Request> requests_;
  std::vector<Miss> not_asked_;  // The loop's queue had no room for these.
};

}  // namespace geolru
