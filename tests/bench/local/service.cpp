// Calls as a service makes them: writes at a steady rate, and a large value now and then. Uses only calls that
// version 0.1 has, so that it can be linked with that version for comparison.
#include <geolru/cache.hpp>

#include <cstdio>
#include <stdexcept>
#include <thread>

#include "tests/bench/local/stopwatch.hpp"
#include "tests/bench/local/tasks.hpp"
#include "tests/bench/local/workload.hpp"

namespace geolru::bench {

void measure_paced(std::size_t per_second) {
  const Strings keys = make_keys(1'000, 1);
  const Values values{100};
  Cache peer{{.listen = "127.0.0.1:0"}};
  const std::string address = peer.members().front().address;
  Cache cache{{.listen = "127.0.0.1:0", .seeds = {"127.0.0.1" + address.substr(address.rfind(':'))}}};
  cache.set("greeting", "");
  const std::int64_t give_up = steady_ns() + 30'000'000'000;
  while (!peer.contains("greeting")) {
    if (steady_ns() > give_up) throw std::runtime_error{"the nodes did not link"};
    std::this_thread::sleep_for(std::chrono::milliseconds{10});
  }

  // The clock of a thread's CPU time is a system call, so the wall clock times each call. The slowest hundredth is
  // left out, because the thread was preempted there.
  std::vector<std::int64_t> took(std::max<std::size_t>(per_second, 100));
  const auto others_ns = [] { return ns_of(CLOCK_PROCESS_CPUTIME_ID) - ns_of(CLOCK_THREAD_CPUTIME_ID); };
  const std::int64_t others_before = others_ns();
  std::int64_t due = steady_ns();
  for (std::size_t i = 0; i < took.size(); ++i) {
    while (steady_ns() < due) {
    }
    const std::int64_t before = steady_ns();
    cache.set(keys[i % keys.size()], values[i]);
    took[i] = steady_ns() - before;
    due = before + 1'000'000'000 / static_cast<std::int64_t>(took.size());
  }
  const auto loops = static_cast<double>(others_ns() - others_before) / static_cast<double>(took.size());
  std::ranges::sort(took);
  took.resize(took.size() / 100 * 99);
  const double mean = std::accumulate(took.begin(), took.end(), 0.0) / static_cast<double>(took.size());
  std::printf("{\"set_ns\": %.0f, \"loops_ns\": %.0f}\n", mean, loops);
}

void measure_large(std::size_t entries) {
  constexpr std::size_t large_count = 20;
  constexpr std::size_t small_between = 1'000;
  const Strings keys = make_keys(entries * 5 / 4 + large_count * small_between, 1);
  const Values values{100};
  const std::string value(std::size_t{1} << 20, 'x');
  Cache cache{{.capacity_bytes = entries * 180, .listen = "127.0.0.1:0"}};
  std::size_t next = 0;
  for (; next < entries * 5 / 4; ++next) cache.set(keys[next], values[next]);
  Stopwatch large;
  for (std::size_t i = 0; i < large_count; ++i) {
    const std::string key = "large-" + std::to_string(i);
    large.time([&] { cache.set(key, value); });
    for (const std::size_t end = next + small_between; next < end; ++next)
      cache.set(keys[next], values[next]);
  }
  std::printf("{\"worst_us\": %.1f}\n", large.worst_us());
}

}  // namespace geolru::bench
