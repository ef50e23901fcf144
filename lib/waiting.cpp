// lib/waiting.cpp – the calls of a Cache that wait for replication; see geolru/cache.hpp.
#include <algorithm>
#include <chrono>

#include <geolru/cache.hpp>

#include "lib/cache_impl.hpp"

namespace geolru {

void Cache::Impl::note_progress() {
  {
    const crdt::Lock lock{progress_mutex};
    ++progress;
  }
  progressed.notify_all();
}

bool Cache::Impl::wait_for_engine(const std::function<bool(gossip::Engine&, gossip::Now)>& holds,
                                  const std::function<void()>& hurry, crdt::Ms timeout) {
  using Steady = std::chrono::steady_clock;
  constexpr std::chrono::milliseconds hurry_interval{100};
  const Steady::time_point deadline = Steady::now() + std::clamp(timeout, crdt::Ms::zero(), wait_max);
  Steady::time_point next_hurry = Steady::now();
  while (!closed.load(std::memory_order_acquire)) {
    std::uint64_t seen = 0;
    {
      const crdt::Lock lock{progress_mutex};
      seen = progress;
    }
    const Steady::time_point now = Steady::now();
    bool is_done = false;
    loop.with_engine([&](gossip::Engine& engine, gossip::Now at) { is_done = holds(engine, at); });
    if (is_done) return true;
    if (now >= deadline) return false;
    if (now >= next_hurry) {
      hurry();
      next_hurry = now + hurry_interval;
    }
    crdt::WaitableLock lock{progress_mutex};
    lock.wait_until(progressed, std::min(deadline, next_hurry),
                    [&]() REQUIRES(progress_mutex) { return progress != seen; });
  }
  return false;
}

bool Cache::wait(WriteToken token, WaitFor wanted, std::chrono::milliseconds timeout) {
  Impl& cache = impl();
  if ((wanted.regions == 0 && wanted.neighbours == 0) || token == WriteToken{}) return true;
  if (!cache.replicated) return false;
  const crdt::Stamp write{.hlc = {token.time_}, .origin = crdt::Origin{token.origin_}};
  const auto is_acknowledged = [&](gossip::Engine& engine, gossip::Now now) {
    const bool is_safe = wanted.neighbours == 0 || engine.secure(now, write);
    const auto [regions, neighbours] = engine.acknowledged(write);
    return is_safe && regions >= wanted.regions && neighbours >= wanted.neighbours;
  };
  const auto hurry = [&] {
    bool is_requested = false;
    if (write.origin != cache.store.self()) {
      cache.loop.with_engine([&](gossip::Engine& engine, gossip::Now) {
        is_requested = engine.request_acknowledgements(write);
      });
    }
    if (!is_requested) cache.loop.expedite();
  };
  return cache.wait_for_engine(is_acknowledged, hurry, timeout);
}

bool Cache::wait(WriteToken token, std::size_t regions, std::chrono::milliseconds timeout) {
  return wait(token, WaitFor{.regions = regions}, timeout);
}

bool Cache::wait_applied(WriteToken token, std::chrono::milliseconds timeout) {
  Impl& cache = impl();
  const crdt::Stamp write{.hlc = {token.time_}, .origin = crdt::Origin{token.origin_}};
  if (token == WriteToken{} || write.origin == cache.store.self()) return true;
  if (!cache.replicated) return false;
  const auto is_applied = [&](const gossip::Engine& engine, gossip::Now now) {
    return engine.has_applied(now, write);
  };
  const auto request = [&] {
    cache.loop.with_engine([&](gossip::Engine& engine, gossip::Now) { engine.request_watermark(write); });
  };
  if (cache.wait_for_engine(is_applied, request, timeout)) return true;
  // A closed cache waits for nothing, but still knows what it has applied.
  bool has_applied = false;
  cache.loop.with_engine(
      [&](gossip::Engine& engine, gossip::Now now) { has_applied = is_applied(engine, now); });
  return has_applied;
}

bool Cache::drain(std::chrono::milliseconds timeout) {
  Impl& cache = impl();
  if (!cache.replicated || cache.closed.load(std::memory_order_acquire)) return true;
  cache.loop.with_engine([](gossip::Engine& engine, gossip::Now now) { engine.drain(now); });
  const auto is_drained = [](const gossip::Engine& engine, gossip::Now) { return engine.is_drained(); };
  return cache.wait_for_engine(
      is_drained, [] {}, timeout);
}

bool Cache::wait_ready(std::chrono::milliseconds timeout) {
  Impl& cache = impl();
  const auto is_ready = [](const gossip::Engine& engine, gossip::Now now) { return engine.is_ready(now); };
  return !cache.replicated ||
         cache.wait_for_engine(
             is_ready, [] {}, timeout) ||
         cache.closed.load(std::memory_order_acquire);
}

}  // namespace geolru
