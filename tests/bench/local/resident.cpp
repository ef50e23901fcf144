// The memory that a node holds, as the system counts it.
#include <geolru/cache.hpp>

#include <atomic>
#include <cstdio>
#include <stdexcept>
#include <thread>

#include "tests/bench/local/memory.hpp"
#include "tests/bench/local/tasks.hpp"
#include "tests/bench/local/workload.hpp"

namespace geolru::bench {

void measure_stubs(std::size_t entries, std::size_t seconds) {
  const Strings keys = make_keys(2 * entries, 1);
  const Values values{100};
  const std::size_t before = resident_bytes();
  Cache cache{{.capacity_bytes = 2 * entries * 1024 + (std::size_t{64} << 20),
               .capacity_entries = 1,
               .listen = "127.0.0.1:0"}};
  for (std::size_t i = 0; i < entries; ++i) cache.set(keys[i], values[i]);
  const std::size_t young = resident_bytes();
  std::this_thread::sleep_for(std::chrono::seconds{seconds});
  for (std::size_t i = entries; i < 2 * entries; ++i) cache.set(keys[i], values[i]);
  const std::size_t both = resident_bytes();
  if (cache.stats().stubs < 2 * entries - 1) throw std::runtime_error{"stubs were dropped"};
  std::printf("{\"entries\": %zu, \"young\": %zu, \"old\": %zu}\n", entries, young - before, both - young);
}

void measure_resident(std::size_t capacity, std::size_t writers) {
  const Strings keys = make_keys(capacity / 40, 1);
  const std::string bytes(1'000'000, 'v');
  const std::size_t before = resident_bytes();
  Cache cache{{.capacity_bytes = capacity, .listen = "127.0.0.1:0"}};
  std::atomic<std::size_t> next{0};
  std::vector<std::size_t> peaks(writers);
  std::size_t idle = 0;
  const auto pour_share = [&](std::size_t writer, std::size_t least, std::size_t most) {
    Random random{3 + writer};
    for (std::size_t written = 0, look = 0; written < capacity / writers;) {
      const std::size_t size = least + random.below(most - least + 1);
      cache.set(keys[next++ % keys.size()], std::string_view{bytes}.substr(0, size));
      written += size + 60;
      if (written < look) continue;
      look = written + capacity / 256;
      peaks[writer] = std::max(peaks[writer], untrimmed_resident_bytes() - before);
    }
  };
  const auto pour = [&](std::size_t least, std::size_t most) {
    std::vector<std::jthread> others;
    for (std::size_t writer = 1; writer < writers; ++writer)
      others.emplace_back(pour_share, writer, least, most);
    pour_share(0, least, most);
  };
  pour(100, 100);
  pour(100, 100);
  const std::size_t entries = cache.stats().entries;
  // Each leaves the memory of the one before in pieces.
  constexpr std::pair<std::size_t, std::size_t> sizes[] = {{1, 40},        {60'000, 60'000},     {10, 2'000},
                                                           {4'000, 4'000}, {300'000, 1'000'000}, {100, 100}};
  for (const auto& [least, most] : sizes) {
    pour(least, most);
    std::this_thread::sleep_for(std::chrono::milliseconds{capacity >> 18});
    idle = std::max(idle, untrimmed_resident_bytes() - before);
  }
  std::printf("{\"entries\": %zu, \"peak\": %zu, \"idle\": %zu}\n", entries, std::ranges::max(peaks), idle);
}

}  // namespace geolru::bench
