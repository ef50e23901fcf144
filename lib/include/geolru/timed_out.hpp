// geolru/timed_out.hpp – the exception of a load that has stopped waiting for another caller's loader.
#pragma once

#include <stdexcept>

#include <geolru/export.hpp>

namespace geolru {

/// `SetOptions::wait_at_most` has passed, and there is no stale value to stand in. The key may well have a value.
class GEOLRU_API TimedOut : public std::runtime_error {
 public:
  TimedOut() : runtime_error{"geolru: another caller's load took longer than wait_at_most"} {}
};

}  // namespace geolru
