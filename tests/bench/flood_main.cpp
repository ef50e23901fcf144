// tests/bench/flood_main.cpp – measures what a flood of new keys costs a member, in its first seconds and later.
// With any argument, the members have a list of keys, so that acknowledgements always count late.
// It uses only the interface of version 0.6, so that it can be linked with a release for a comparison.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <ctime>
#include <string>
#include <thread>

#include <geolru/cache.hpp>

int main(int argc, char**) {
  using namespace std::chrono_literals;
  constexpr int keys_per_step = 250, steps_per_period = 1'000;
  geolru::Options options{.capacity_bytes = 8 << 20, .listen = "127.0.0.1:0"};
  if (argc > 1) options.session_keys = {"session:"};
  geolru::Cache writer{options};
  options.seeds = {writer.members().front().address};
  const geolru::Cache neighbour{options};

  const std::string value(100, 'v');
  auto due = std::chrono::steady_clock::now();
  for (int period = 1, key = 0; period <= 4; ++period) {
    const std::clock_t began = std::clock();
    std::size_t entries = 0, reserve = 0;
    bool was_low = false;
    for (int step = 0; step < steps_per_period; ++step) {
      for (int i = 0; i < keys_per_step; ++i) writer.set(std::to_string(key++), value);
      const geolru::Stats stats = writer.stats();
      entries += stats.entries;
      reserve = std::max(reserve, stats.reserve_bytes);
      was_low =
          was_low || std::ranges::count(writer.health().problems, "reserve_low", &geolru::Problem::code) != 0;
      std::this_thread::sleep_until(due += 10ms);
    }
    const double cpu_ns = 1e9 * static_cast<double>(std::clock() - began) / CLOCKS_PER_SEC;
    std::printf("until %d s: %.0f ns of CPU for a key, %zu entries, at most %zu KiB of the reserve%s\n",
                10 * period, cpu_ns / (keys_per_step * steps_per_period), entries / steps_per_period,
                reserve >> 10, was_low ? ", reserve_low" : "");
  }
}
