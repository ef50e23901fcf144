// lib/fetching.hpp – one call's wait for the values that other nodes hold. A polled operation (see
// wakeup.hpp), used by one thread at a time.
#pragma once

#include <cstddef>
#include <list>
#include <span>
#include <vector>

#include "lib/loader.hpp"

namespace geolru {

class Fetching {
 public:
  /// Sends the first requests. The fetch ends after `fetch_timeout`, or at `deadline` if that is earlier.
  Fetching(Loader& loader, std::span<const Miss> misses, Waker& waker,
           gossip::SteadyMs deadline = no_deadline);

  /// Fills in the values that have come.
  [[nodiscard]] Poll poll();

 private:
  using FetchWaits = Waits<crdt::KeyHash, crdt::Outgoing>;

  struct Request {
    Request(const Miss& wanted, FetchWaits& waits, crdt::KeyHash hash, Waker& waker)
        : miss{wanted}, wait{waits, hash, waker} {}
    Miss miss;
    FetchWaits::Wait wait;
  };

  void begin_round(std::span<const Miss> misses);

  Loader& loader_;
  Waker& waker_;
  const gossip::SteadyMs deadline_;

  // The current round.
  std::list<Request> requests_;
  std::vector<Miss> not_asked_;  // The loop's queue had no room for these.
};

}  // namespace geolru
