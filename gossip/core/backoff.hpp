// gossip/core/backoff.hpp – exponential back-off, shared by every retry in the engine. A value type.
#pragma once

#include <algorithm>

#include "gossip/core/random.hpp"
#include "gossip/wire/message.hpp"

namespace geolru::gossip {

struct Backoff {
  Ms first, most;

  /// Returns the pause after `failures` earlier failures: `first`, doubled per failure, and at most `most`.
  [[nodiscard]] constexpr Ms after(unsigned failures) const {
    constexpr unsigned doublings_max = 20;  // Keeps the shift defined; every pause is capped by then.
    return std::min(first * (1 << std::min(failures, doublings_max)), most);
  }
  /// Returns a random pause between 50 % and 100 % of after(failures), so that nodes do not retry in step.
  [[nodiscard]] Ms jittered(unsigned failures, Random& random) const {
    const Ms half = after(failures) / 2;
    return half + Ms{static_cast<Ms::rep>(random.below(static_cast<std::uint64_t>(half.count()) + 1))};
  }
};

}  // namespace geolru::gossip
