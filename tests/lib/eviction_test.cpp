#include <geolru/cache.hpp>
#include <geolru/config.hpp>

#include <algorithm>
#include <chrono>
#include <string>

#include "tests/support/catch.hpp"

using namespace geolru;

TEST_CASE("eviction: s3fifo is chosen by its name, and keeps what was read through a scan", "[lib]") {
  const std::string name = GENERATE("s3fifo", "S3-FIFO", "lru");
  Options options{.capacity_entries = 100};
  set_option(options, "eviction", name);
  Cache cache{options};
  cache.set("read", "v");
  REQUIRE(cache.get("read"));
  for (int i = 0; i < 500; ++i) cache.set(std::to_string(i), "v");
  CHECK(cache.contains("read") == (name != "lru"));
}

TEST_CASE("eviction: a full local cache holds 99 % of its entries at all times", "[lib]") {
  const std::size_t capacity = GENERATE(99U, 200U, 1'000U, 3'000U);
  Cache cache{{.capacity_entries = capacity}};
  std::size_t fewest = capacity, most = 0;
  for (std::size_t i = 0; i < capacity + 500; ++i) {
    cache.set(std::to_string(i), "v");
    const std::size_t entries = cache.stats().entries;
    most = std::max(most, entries);
    if (i >= capacity) fewest = std::min(fewest, entries);
  }
  CHECK(most == capacity);
  CHECK(fewest * 100 >= capacity * 99);
}

TEST_CASE("eviction: the first evictions of a local cache leave it within its capacity", "[lib]") {
  const std::size_t capacity = GENERATE(1U << 20, 4U << 20);
  Cache cache{{.capacity_bytes = capacity}};
  std::size_t most = 0;
  for (std::size_t i = 0; i < capacity / 1'500; ++i) {
    cache.set(std::to_string(i), std::string(2'000, 'v'));
    most = std::max<std::size_t>(most, cache.stats().bytes);
  }
  CHECK(most <= capacity);
}

TEST_CASE("eviction: the bytes stay within the capacity while the sweep evicts for a large value", "[lib]") {
  using Clock = std::chrono::steady_clock;
  Cache cache{{.capacity_bytes = 8 << 20, .listen = "127.0.0.1:0"}};
  const std::string value(250, 'v');
  for (int i = 0; i < 30'000; ++i) cache.set(std::to_string(i), value);
  std::size_t most = 0;
  for (const char* key : {"first", "second", "third"}) {
    cache.set(key, std::string(700'000, 'v'));
    for (const auto until = Clock::now() + std::chrono::milliseconds{300}; Clock::now() < until;)
      most = std::max<std::size_t>(most, cache.stats().bytes);
  }
  CHECK(most <= cache.stats().capacity_bytes);
}
