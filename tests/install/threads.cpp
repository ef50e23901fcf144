// Shares a cache between threads, for a build with ThreadSanitizer. With an argument, its loader has a data race.
#include <atomic>
#include <optional>
#include <string>
#include <string_view>
#include <thread>

#include <geolru/cache.hpp>

int unguarded_loads = 0;

int main(int argc, char**) {
  geolru::Cache cache{{.capacity_bytes = 200 << 10}};
  std::atomic<int> loaders{0}, turn{0};
  const auto load = [&](std::string_view) -> std::optional<std::string> {
    // The loaders must overlap, or the cache's locks would order them. Relaxed operations order nothing.
    // The loaders write in turn, because the sanitizer can miss two accesses at the very same time.
    const int own_turn = loaders.fetch_add(1, std::memory_order_relaxed);
    while (turn.load(std::memory_order_relaxed) < own_turn) std::this_thread::yield();
    if (argc > 1) ++unguarded_loads;
    turn.fetch_add(1, std::memory_order_relaxed);
    while (turn.load(std::memory_order_relaxed) < 2) std::this_thread::yield();
    return std::string(500, 'l');
  };
  const auto work = [&](const std::string& own_key) {
    cache.get_or_load(own_key, load);
    for (int i = 0; i < 2'000; ++i) {
      if (const auto value = cache.get(std::to_string(i % 50)))
        cache.set(own_key, std::string{value->view()});
      cache.set(std::to_string(i % 50), std::string(1'000, 'v'));
    }
  };
  const std::jthread first{work, "first"};
  const std::jthread second{work, "second"};
}
