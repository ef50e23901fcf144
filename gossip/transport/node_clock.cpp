#include "gossip/transport/node_clock.hpp"

#include <utility>

namespace geolru::gossip {
namespace {

std::chrono::nanoseconds read_exactly(clockid_t clock) {
  timespec time{};
  clock_gettime(clock, &time);
  return std::chrono::seconds{time.tv_sec} + std::chrono::nanoseconds{time.tv_nsec};
}

Ms lead_over(clockid_t other, clockid_t steady) {
  return measure_lead([=] { return read_exactly(other); }, [=] { return read_exactly(steady); });
}

/// Returns the system's wall time at a recent moment, however long the thread has been paused since.
WallMs system_time_at(SteadyMs moment) {
  return WallMs{moment.time_since_epoch() + lead_over(CLOCK_REALTIME, CLOCK_BOOTTIME)};
}

}  // namespace

std::chrono::nanoseconds thread_cpu_time() { return read_exactly(CLOCK_THREAD_CPUTIME_ID); }

/// Every write calls this. Unsigned arithmetic takes half the instructions of chrono's conversions.
SteadyMs steady_now() {
  timespec time;
  clock_gettime(CLOCK_BOOTTIME, &time);
  return SteadyMs{std::chrono::seconds{time.tv_sec} +
                  Ms{static_cast<std::uint32_t>(time.tv_nsec) / 1'000'000}};
}

std::chrono::microseconds steady_uptime() {
  return std::chrono::floor<std::chrono::microseconds>(read_exactly(CLOCK_BOOTTIME));
}

NodeClock::NodeClock(DisciplinedWallClock::Follows follows, Ms max_drift, std::function<Ms()> elapsed)
    : NodeClock{follows, max_drift, std::move(elapsed), steady_now()} {}

NodeClock::NodeClock(DisciplinedWallClock::Follows follows, Ms max_drift, std::function<Ms()> elapsed,
                     SteadyMs start)
    : elapsed_{std::move(elapsed)}, start_{system_time_at(start)}, wall_{follows, max_drift, start, start_} {}

std::optional<ClockStep> NodeClock::on_tick(SteadyMs now, const PeerMedian& peers) {
  next_review_ = now + DisciplinedWallClock::tick_interval;
  if (elapsed_) return std::nullopt;  // coarse_now() stays exact.
  const auto step = wall_.on_tick(now, system_time_at(now), peers);
  const Ms suspended = lead_over(CLOCK_BOOTTIME, CLOCK_MONOTONIC);
  set_coarse_offset((wall_.offset() + suspended).count());
  return step;
}

void NodeClock::set_coarse_offset(std::int64_t offset) {
  coarse_offset_.store(offset, std::memory_order_relaxed);
  if (!is_follower_) hit_offset_.store(offset, std::memory_order_relaxed);
}

/// A test's clock says nothing about stalls, so only the engine's own doubt counts there. An unchanged time is not
/// stored, because every reader shares its cache line.
void NodeClock::trust_until(SteadyMs time) {
  const WallMs until = time == SteadyMs{}                    ? WallMs::min()
                       : time == SteadyMs::max() || elapsed_ ? WallMs::max()
                                                             : wall_.at(time);
  if (until != trusted_until_.load(std::memory_order_relaxed))
    trusted_until_.store(until, std::memory_order_release);
}

}  // namespace geolru::gossip
