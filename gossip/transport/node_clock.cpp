#include "gossip/transport/node_clock.hpp"

#include <utility>

namespace geolru::gossip {
namespace {

Ms read_clock(clockid_t clock) {
  timespec time{};
  clock_gettime(clock, &time);
  return Ms{std::int64_t{time.tv_sec} * 1'000 + time.tv_nsec / 1'000'000};
}

}  // namespace

SteadyMs steady_now() { return SteadyMs{read_clock(CLOCK_BOOTTIME)}; }

WallMs system_now() { return WallMs{read_clock(CLOCK_REALTIME)}; }

NodeClock::NodeClock(WallTime::Follows follows, Ms drift_max, std::function<Ms()> elapsed)
    : elapsed_{std::move(elapsed)},
      manual_start_{system_now()},
      wall_{follows, drift_max, steady_now(), system_now()} {}

std::optional<ClockStep> NodeClock::on_tick(SteadyMs now, const PeerMedian& peers) {
  next_review_ = now + WallTime::tick_interval;
  if (elapsed_) return std::nullopt;  // coarse_now() stays exact.
  const auto step = wall_.on_tick(now, system_now(), peers);
  const Ms suspended = read_clock(CLOCK_BOOTTIME) - read_clock(CLOCK_MONOTONIC);
  coarse_offset_.store((wall_.offset() + suspended).count(), std::memory_order_relaxed);
  return step;
}

}  // namespace geolru::gossip
