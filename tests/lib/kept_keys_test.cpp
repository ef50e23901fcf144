// kept_keys, as a program sees it. The simulator floods clusters that have kept keys.
#include <algorithm>
#include <format>
#include <ranges>
#include <string>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace kept_keys_test {

constexpr std::size_t capacity = 4 << 20;

void write(Cache& cache, const std::string& prefix, int count, std::size_t bytes) {
  const std::string value(bytes, 'v');
  for (int i = 0; i < count; ++i) cache.set(prefix + std::to_string(i), value);
  CHECK(cache.stats().bytes <= cache.stats().capacity_bytes);
}

int held(Cache& cache, const std::string& prefix, int count) {
  int found = 0;
  for (int i = 0; i < count; ++i) found += cache.contains(prefix + std::to_string(i)) ? 1 : 0;
  return found;
}

bool is_full(Cache& cache) {
  return std::ranges::count(cache.health().problems, "kept_full", &Problem::code) != 0;
}

TEST_CASE("kept: no other value evicts a kept one", "[kept]") {
  Options options{.capacity_bytes = capacity, .kept_keys = {"session:"}};
  options.eviction = GENERATE(Eviction::lru, Eviction::sieve, Eviction::s3fifo);
  if (GENERATE(false, true)) options.listen = "127.0.0.1:0";
  CAPTURE(options.eviction, options.listen);
  Cache cache{options};
  write(cache, "session:", 6'000, 250);
  CHECK(cache.stats().kept_percent > 85);
  // Small values leave many young stubs, and each change of the size causes compaction.
  write(cache, "small:", 60'000, 8);
  write(cache, "page:", 2'000, 4'000);
  write(cache, "large:", 20, 700'000);
  write(cache, "session:large", 3, 1'500'000);
  write(cache, "huge:", 2, 3'000'000);
  // S3-FIFO may evict an unread page as soon as the next one comes, so each is looked up at once.
  for (int i = 0; i < 10; ++i) {
    const std::string prefix = "last:" + std::to_string(i);
    write(cache, prefix, 1, 4'000);
    CHECK(held(cache, prefix, 1) == 1);
  }
  for (int i = 0; i < 10 && options.eviction != Eviction::s3fifo; ++i)
    CHECK(held(cache, "last:" + std::to_string(i), 1) == 1);
  CHECK(held(cache, "session:", 6'000) == 6'000);
  CHECK_FALSE(is_full(cache));
}

TEST_CASE("kept: Django's sessions and session_keys need no list of kept keys", "[kept]") {
  const auto [start, end, is_kept] = GENERATE(
      table<std::string, std::string, bool>({{":1:django.contrib.sessions.cache", "", true},
                                             {"shop:22:django.contrib.sessions.cache", "@0123456789ab", true},
                                             {":1:django.contrib.sessions.cached_db", "", false},
                                             {":1:django.contrib.sessions.cache", ":lock", false},
                                             {"login:", "", true},
                                             {"login:row:", "", false}}));
  Options options{.capacity_bytes = capacity};
  if (start.starts_with("login:"))
    options = {.capacity_bytes = capacity, .database_keys = {"login:row:"}, .session_keys = {"login:"}};
  if (GENERATE(false, true)) options.listen = "127.0.0.1:0";
  CAPTURE(start, end, options.listen);
  Cache cache{options};
  const auto key = [&](int i) { return std::format("{}{:032}{}", start, i, end); };
  write(cache, "early:", 20'000, 8);
  for (const char* value : {"created", "saved"}) {
    for (int i = 0; i < 200; ++i) cache.set(key(i), value);
  }
  write(cache, "page:", 4'000, 4'000);
  const auto is_held = [&](int i) { return cache.contains(key(i)); };
  CHECK((std::ranges::count_if(std::views::iota(0, 200), is_held) == 200) == is_kept);
}

TEST_CASE("kept: beyond half of the entries, kept values take the room of older ones", "[kept]") {
  Cache cache{{.capacity_entries = 2'000, .kept_keys = {"session:"}}};
  write(cache, "page:", 2'000, 10);
  write(cache, "session:", 1'600, 10);
  CHECK(held(cache, "session:", 1'600) > 1'500);
  CHECK(is_full(cache));
  write(cache, "other:", 10'000, 10);
  CHECK(held(cache, "session:", 1'600) >= 990);
  CHECK(held(cache, "session:", 1'600) <= 1'000);
  CHECK(is_full(cache));
}

TEST_CASE("kept: a counter matches by its name, and being kept shadows no rule", "[kept]") {
  Cache cache{{.capacity_entries = 100, .session_keys = {"s:"}, .kept_keys = {"s:1", "limit:"}}};
  CHECK(cache.count("limit:ada", 5, 24h) == 5);
  write(cache, "s:", 3, 10);
  write(cache, "page:", 1'000, 10);
  CHECK(cache.count("limit:ada", 0, 24h) == 5);
  CHECK(held(cache, "s:", 3) == 3);
  cache.erase("s:1");
  cache.set("s:1", "late");
  CHECK_FALSE(cache.contains("s:1"));
  const std::vector<Usage::Prefix> items = cache.usage().prefixes;
  REQUIRE(items.size() == 3);
  CHECK((items[0].list == "session_keys" && items[0].prefix == "s:" && items[0].matches == 3));
  CHECK((items[1].list == "kept_keys" && items[1].matches == 1 && items[2].matches == 1));
}

}  // namespace kept_keys_test
}  // namespace geolru::test
