// tests/crdt/race.hpp – two calls at the same moment, again and again.
#pragma once

#include <sched.h>

#include <atomic>
#include <chrono>
#include <thread>

namespace geolru::crdt {

/// Keeps this thread off a core, if it has another. On a busy machine two threads may else share one, and never meet.
inline void avoid_core(int core) {
  cpu_set_t cores;
  if (core < 0 || sched_getaffinity(0, sizeof cores, &cores) != 0) return;
  CPU_CLR(core, &cores);
  sched_setaffinity(0, sizeof cores, &cores);
}

/// Spins at first: a thread that yields on a busy machine is gone for milliseconds.
inline void await(const std::atomic<int>& count, int at_least) {
  for (int looks = 0; count.load(std::memory_order_acquire) < at_least; ++looks) {
    if (looks > 100'000) std::this_thread::yield();
  }
}

/// Calls `one` and `other` on two threads at once, then `after` when both have returned; so many times, or for a second.
template <typename One, typename Other, typename After>
void race(int rounds, One one, Other other, After after) {
  using Clock = std::chrono::steady_clock;
  const Clock::time_point end = Clock::now() + std::chrono::seconds{1};
  std::atomic<int> begun{0}, done{0};
  std::thread beside{[&, core = sched_getcpu()] {
    avoid_core(core);
    for (int round = 1; round <= rounds; ++round) {
      await(begun, round);
      if (begun.load(std::memory_order_relaxed) > rounds) return;
      other();
      done.store(round, std::memory_order_release);
    }
  }};
  for (int round = 1; round <= rounds && Clock::now() < end; ++round) {
    begun.store(round, std::memory_order_release);
    one();
    await(done, round);
    after();
  }
  begun.store(rounds + 1, std::memory_order_release);
  beside.join();
}

}  // namespace geolru::crdt
