// Two threads that read the same value.
#include <geolru/cache.hpp>

#include <array>
#include <cstdio>
#include <cstring>
#include <future>
#include <string>

#include <benchmark/benchmark.h>

#include "tests/bench/local/stopwatch.hpp"
#include "tests/bench/local/tasks.hpp"

namespace geolru::bench {
namespace {

constexpr std::size_t hot_value_bytes = 1'024;

/// Returns the CPU time of one `read(copy)`, while a second thread does the same.
template <typename Read>
double ns_on_two_threads(std::size_t calls, Read read) {
  const auto loop = [&] {
    std::array<char, hot_value_bytes> out;
    const std::int64_t before = ns_of(CLOCK_THREAD_CPUTIME_ID);
    for (std::size_t i = 0; i < calls; ++i) {
      read([&](std::string_view value) { std::memcpy(out.data(), value.data(), value.size()); });
      benchmark::DoNotOptimize(out.data());
      benchmark::ClobberMemory();
    }
    return ns_of(CLOCK_THREAD_CPUTIME_ID) - before;
  };
  auto other = std::async(std::launch::async, loop);
  const std::int64_t own = loop();
  return static_cast<double>(own + other.get()) / 2 / static_cast<double>(calls);
}

}  // namespace

void measure_hot_key(std::size_t calls) {
  Cache cache;
  cache.set("hot", std::string(hot_value_bytes, 'v'));
  const double get = ns_on_two_threads(calls, [&](auto copy) { copy(cache.get("hot").value().view()); });
  const double read = ns_on_two_threads(calls, [&](auto copy) { cache.read("hot", copy); });
  std::printf("{\"get_ns\": %.1f, \"read_ns\": %.1f}\n", get, read);
}

}  // namespace geolru::bench
