// tests/bench/kept_main.cpp – measures the set of a new page among many small sessions, with and without
// `kept_keys`. Samples for an eviction must find the few pages among the sessions.
#include <algorithm>
#include <cstdio>
#include <ctime>
#include <string>
#include <vector>

#include <geolru/cache.hpp>

namespace {

constexpr std::size_t capacity = std::size_t{512} << 20, sessions = 750'000;
constexpr int rounds = 9;

class Shop {
 public:
  Shop(std::size_t page_bytes, bool keeps_sessions)
      : cache_{{.capacity_bytes = capacity,
                .listen = "127.0.0.1:0",
                .kept_keys =
                    keeps_sessions ? std::vector<std::string>{"session:"} : std::vector<std::string>{}}},
        page_(page_bytes, 'p') {
    const std::string session(220, 's');
    for (std::size_t i = 0; i < sessions; ++i) cache_.set("session:" + std::to_string(i), session);
    for (int i = 0; i < 8; ++i) set_pages();
  }

  /// Writes a quarter of the capacity, and returns the CPU time of one set in nanoseconds.
  double set_pages() {
    const std::size_t count = capacity / 4 / page_.size();
    const std::clock_t began = std::clock();
    for (std::size_t i = 0; i < count; ++i) cache_.set("page:" + std::to_string(pages_++), page_);
    return 1e9 * static_cast<double>(std::clock() - began) / CLOCKS_PER_SEC / static_cast<double>(count);
  }

 private:
  geolru::Cache cache_;
  const std::string page_;
  std::size_t pages_ = 0;
};

}  // namespace

int main() {
  for (const std::size_t page_bytes : {1'000U, 4'000U, 50'000U, 500'000U}) {
    Shop plain{page_bytes, false}, kept{page_bytes, true};
    std::vector<double> ratios;
    double without = 0;
    for (int i = 0; i < rounds; ++i) {
      without = plain.set_pages();
      ratios.push_back(kept.set_pages() / without);
    }
    std::ranges::sort(ratios);
    std::printf("a page of %zu bytes: %.0f ns without the list, and %.2f times that with it\n", page_bytes,
                without, ratios[rounds / 2]);
  }
}
