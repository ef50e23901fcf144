// Cache::scan: it finds what `get` would serve, also while the tables change under it.
#include <map>
#include <set>

#include <geolru/testing.hpp>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace {

std::multiset<std::string> keys_of(Cache& cache, std::size_t count, std::string_view prefix = {}) {
  std::multiset<std::string> keys;
  for (Cursor cursor; !cursor.done();) {
    const std::vector<Found> batch = cache.scan(cursor, count, prefix);
    REQUIRE(batch.size() <= count);
    for (const Found& each : batch) keys.insert(each.key);
  }
  return keys;
}

TEST_CASE("scan: it finds each key once, with any count and any number of shards", "[scan]") {
  const std::size_t capacity = GENERATE(1 << 20, 64 << 20);
  const std::size_t count = GENERATE(1, 7, 500, ~std::size_t{0});
  Cache cache{{.capacity_bytes = capacity}};
  CHECK(keys_of(cache, count).empty());
  std::multiset<std::string> written{""};
  for (int i = 0; i < 600; ++i) written.insert("key" + std::to_string(i));
  for (const std::string& key : written) cache.set(key, "v");
  CHECK(keys_of(cache, count) == written);
  CHECK(keys_of(cache, count, "key59").size() == 11);
}

TEST_CASE("scan: it gives the remaining TTL and the size, and only what get serves", "[scan]") {
  const auto clock = std::make_shared<ManualClock>();
  Cache cache{{.clock = clock}};
  cache.set("cleared", "v");
  cache.clear();
  cache.set("served", "12345", {.ttl = 10s, .stale_if_error = 1min});
  cache.set("expired", "v", {.ttl = 1s});
  cache.set("stale", "v", {.ttl = 1s, .stale_if_error = 1min});
  cache.set("erased", "v");
  cache.erase("erased");
  cache.set("tagged", "v", {.tags = {"t"}});
  cache.erase_tag("t");
  cache.get_or_load("absent", [](std::string_view) { return std::optional<std::string>{}; },
                    {.empty_ttl = 1h});
  clock->advance(3s);
  REQUIRE(keys_of(cache, 10) == std::multiset<std::string>{"served"});
  std::vector<Found> found;
  for (Cursor cursor; found.empty();) found = cache.scan(cursor, 10);
  CHECK(found[0].ttl == 7s);
  CHECK(found[0].size == 5);
}

TEST_CASE("scan: it finds every key that stays while others come and go", "[scan]") {
  Cache cache{{.capacity_bytes = 4 << 20}};
  for (int i = 0; i < 1'000; ++i) cache.set("stays" + std::to_string(i), "v");
  std::set<std::string> found;
  int step = 0;
  // Each call resumes from the position alone, as a client of a server does.
  for (std::uint64_t position = 0; step == 0 || position != 0; ++step) {
    Cursor cursor{position};
    for (const Found& each : cache.scan(cursor, 20, "stays")) found.insert(each.key);
    position = cursor.position();
    REQUIRE(position < std::uint64_t{1} << 53);
    for (int i = 0; i < 400; ++i) {
      const std::string key = std::to_string(step % 20) + "." + std::to_string(i);
      static_cast<void>(step % 40 < 20 ? cache.set(key, "v") : cache.erase(key));
    }
  }
  CHECK(step >= 50);
  CHECK(found.size() == 1'000);
}

TEST_CASE("scan: a call ends early if few keys match, and bad arguments do no harm", "[scan]") {
  Cache cache;
  for (int i = 0; i < 10'000; ++i) cache.set(std::to_string(i), "v");
  Cursor cursor;
  CHECK(cache.scan(cursor, 10, "no such prefix").empty());
  CHECK_FALSE(cursor.done());
  CHECK_THROWS_AS(cache.scan(cursor, 0), std::invalid_argument);
  Cursor invented{~std::uint64_t{0}};
  CHECK(cache.scan(invented, 10).empty());
  CHECK(invented.done());
  CHECK(cache.scan(invented, 10).empty());
}

}  // namespace
}  // namespace geolru::test
