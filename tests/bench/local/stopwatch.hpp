// tests/bench/local/stopwatch.hpp – the slowest of many calls, in CPU time of their thread. One thread.
#pragma once

#include <time.h>

#include <algorithm>
#include <cstdint>

namespace geolru::bench {

[[nodiscard]] inline std::int64_t ns_of(clockid_t clock) {
  timespec time{};
  clock_gettime(clock, &time);
  return std::int64_t{time.tv_sec} * 1'000'000'000 + time.tv_nsec;
}
[[nodiscard]] inline std::int64_t steady_ns() { return ns_of(CLOCK_MONOTONIC); }

class Stopwatch {
 public:
  template <typename Call>
  void time(Call&& call) {
    const std::int64_t before = ns_of(CLOCK_THREAD_CPUTIME_ID);
    call();
    worst_ = std::max(worst_, ns_of(CLOCK_THREAD_CPUTIME_ID) - before);
    ++calls_;
  }

  [[nodiscard]] double worst_us() const { return static_cast<double>(worst_) / 1e3; }
  [[nodiscard]] std::uint64_t calls() const { return calls_; }

 private:
  std::int64_t worst_ = 0;
  std::uint64_t calls_ = 0;
};

}  // namespace geolru::bench
