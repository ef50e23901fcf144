// lib/waiting.cpp – the calls of a Cache that wait for replication; see geolru/cache.hpp.
#include <algorithm>

#include <geolru/cache.hpp>

#include "lib/atomic/running.hpp"
#include "lib/cache_impl.hpp"

namespace geolru {
namespace {

gossip::Wait wait_for(const crdt::Stamp& write, WaitFor wanted, crdt::Ms timeout) {
  return {write,
          gossip::Wait::Goal::acknowledged,
          {wanted.regions, wanted.neighbours},
          std::clamp(timeout, crdt::Ms::zero(), wait_max)};
}

}  // namespace

void Cache::Impl::note_progress() {
  {
    const crdt::Lock lock{progress_mutex};
    ++progress;
  }
  progressed.notify_all();
}

bool Cache::Impl::wait_for_engine(const std::function<bool()>& holds, crdt::Ms timeout) {
  using Steady = std::chrono::steady_clock;
  constexpr std::chrono::milliseconds check_interval{100};
  const Steady::time_point deadline = Steady::now() + std::clamp(timeout, crdt::Ms::zero(), wait_max);
  while (!is_closed()) {
    std::uint64_t seen = 0;
    {
      const crdt::Lock lock{progress_mutex};
      seen = progress;
    }
    const Steady::time_point now = Steady::now();
    if (holds()) return true;
    if (now >= deadline) return false;
    crdt::WaitableLock lock{progress_mutex};
    lock.wait_until(progressed, std::min(deadline, now + check_interval),
                    [&]() REQUIRES(progress_mutex) { return progress != seen; });
  }
  return false;
}

bool Cache::wait(WriteToken token, WaitFor wanted, std::chrono::milliseconds timeout) {
  Impl& cache = impl();
  if ((wanted.regions == 0 && wanted.neighbours == 0) || token == WriteToken{}) return true;
  return cache.replicated && run_blocking<Awaiting>(cache, wait_for(Impl::stamp_of(token), wanted, timeout));
}

void Cache::wait_async(WriteToken token, WaitFor wanted, std::chrono::milliseconds timeout,
                       ConfirmCallback done) {
  Impl& cache = impl();
  if (wanted.regions == 0 && wanted.neighbours == 0) return deliver(done, true);
  auto finish = [then = std::move(done)](bool has_arrived) { deliver(then, has_arrived); };
  run_async<Awaiting>(cache.async.callbacks(), cache, std::move(finish),
                      wait_for(Impl::stamp_of(token), wanted, timeout));
}

bool Cache::wait(WriteToken token, std::size_t regions, std::chrono::milliseconds timeout) {
  return wait(token, WaitFor{.regions = regions}, timeout);
}

bool Cache::wait_applied(WriteToken token, std::chrono::milliseconds timeout) {
  Impl& cache = impl();
  const crdt::Stamp write = Impl::stamp_of(token);
  if (token == WriteToken{} || write.origin == cache.store.self())
    return token == WriteToken{} || !cache.role().has_member();
  if (!cache.replicated) return false;
  gossip::Wait wait = wait_for(write, {}, timeout);
  wait.goal = gossip::Wait::Goal::applied;
  if (run_blocking<Awaiting>(cache, wait)) return true;
  // A closed cache waits for nothing, but still knows what it has applied.
  return cache.ask_engine(&gossip::Engine::has_applied, write);
}

bool Cache::drain(std::chrono::milliseconds timeout) {
  Impl& cache = impl();
  if (!cache.replicated || cache.is_closed()) return true;
  cache.role().drain();
  const auto is_drained = [](const gossip::Engine& engine, gossip::Now) { return engine.is_drained(); };
  return cache.wait_for_engine([&] { return cache.ask_engine(is_drained); }, timeout);
}

bool Cache::wait_ready(std::chrono::milliseconds timeout) {
  Impl& cache = impl();
  const auto is_ready = [&] { return cache.ask_engine(&gossip::Engine::is_ready); };
  return !cache.replicated || cache.wait_for_engine(is_ready, timeout) || cache.is_closed();
}

}  // namespace geolru
