// gossip/follow/follower/hedge_budget.hpp – limits the probes and hedges of a follower that have gained nothing. A
// token bucket, and a value.
//
// If all members are overloaded, each of them seems late, and asking a second one only adds to the load. A request
// that has paid off is free, so the pause of one member is covered however many calls it meets.
#pragma once

#include <algorithm>
#include <cstdint>

namespace geolru::gossip {

class HedgeBudget {
 public:
  [[nodiscard]] bool is_left() const { return calls_ > 0; }
  void on_call() { add(1); }
  /// The budget may go into debt, since a request is known to be wasted only when it has ended.
  void spend(std::int64_t requests) { add(-requests * calls_per_request); }
  void refund() { add(calls_per_request); }

 private:
  static constexpr std::int64_t calls_per_request = 25, calls_max = 32 * calls_per_request;

  void add(std::int64_t calls) { calls_ = std::min(calls_ + calls, calls_max); }

  std::int64_t calls_ = calls_max;
};

}  // namespace geolru::gossip
