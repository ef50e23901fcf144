// lib/load/fetch_operation.hpp – one call's wait for the values that other nodes hold. A polled operation (see
// wakeup.hpp), used by one thread at a time.
#pragma once

#include <list>
#include <span>
#include <vector>

#include "lib/core.hpp"

namespace geolru {

class FetchOperation {
 public:
  /// What the call does with the keys that no node gives it. A checked fetch `insists`: it asks again for
  /// each key that is unreachable, and ends only at its deadline.
  enum class Then : std::uint8_t { returns, loads, insists };

  /// Sends the first requests. The fetch ends after `fetch_timeout`, or at `deadline` if that is earlier.
  /// Exception: if a large value is overwritten while it is being received, a read that neither loads nor
  /// rewrites the key waits for the transfer to end.
  FetchOperation(Core& core, std::span<const Miss> misses, Then then, Waker& waker,
                 gossip::SteadyMs deadline = no_deadline);

  /// Awaits the fetch `id` of a load, which the engine may begin when it gets the key's lease. It must not be
  /// polled before that, and ends at `deadline`.
  FetchOperation(Core& core, const Miss& miss, gossip::FetchId id, Waker& waker, gossip::SteadyMs deadline);

  /// Fills in the values that have come.
  [[nodiscard]] Poll poll();
  [[nodiscard]] gossip::SteadyMs deadline() const { return deadline_; }

 private:
  struct Request {
    Request(const Miss& wanted, decltype(Core::fetches)& waits, gossip::FetchId id, Waker& waker)
        : miss{wanted}, wait{waits, id, waker} {}
    Miss miss;
    decltype(Core::fetches)::Wait wait;
  };

  void begin_round(std::span<const Miss> misses);
  [[nodiscard]] bool take_result(Request& request);
  void ask_again(const Miss& miss);
  [[nodiscard]] crdt::Ms elapsed() const {
    return std::chrono::floor<crdt::Ms>(core_.port.uptime() - began_);
  }

  Core& core_;
  const Then then_;
  const std::chrono::microseconds began_ = core_.port.uptime();
  Waker& waker_;
  const gossip::SteadyMs deadline_;

  // The current round.
  std::list<Request> requests_;
  std::vector<Miss> next_round_;  // The loop's queue had no room for these, or they were unreachable.
  gossip::SteadyMs next_round_at_{};
  bool has_waited_ = false;
};

/// Waits for a fetch on the calling thread. `insists_for` is the timeout of a checked fetch.
void fetch_blocking(Core& core, std::span<const Miss> misses, std::optional<crdt::Ms> insists_for = {});

}  // namespace geolru
