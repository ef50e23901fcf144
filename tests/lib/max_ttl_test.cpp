// TTLs that meet max_ttl or other_max_ttl.
#include <geolru/testing.hpp>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace {

TEST_CASE("max_ttl: each TTL that is cut counts, and the first is logged with the remedy", "[lib]") {
  std::vector<std::string> lines;
  Options options{.max_ttl = 1h};
  options.log = [&](LogLevel level, std::string_view line) {
    if (level == LogLevel::warning) lines.emplace_back(line);
  };
  Cache cache{options};
  cache.set("k", "v");
  cache.set("k", "v", {.ttl = 1h});
  CHECK(cache.stats().ttls_cut == 0);
  cache.set("k", "v", {.ttl = 2h});
  cache.set("k", "v", {.ttl = std::chrono::milliseconds::max(), .stale_if_error = 1s});
  cache.touch("k", 2h);
  cache.expire("k", 2h);
  cache.add("added", "v", {.set = {.ttl = 2h}});
  cache.get_or_load("loaded", [] { return "v"; }, {.ttl = 2h});
  CHECK(cache.stats().ttls_cut == 6);
  cache.close();
  REQUIRE(lines.size() == 1);
  CHECK_THAT(lines[0], Catch::Matchers::ContainsSubstring("other_max_ttl"));
}

TEST_CASE("max_ttl: callers get no more than max_ttl, and never exactly other_max_ttl", "[lib]") {
  const auto ttl_of = [](Options options, const SetOptions& set) {
    options.clock = std::make_shared<ManualClock>();
    Cache cache{options};
    cache.set("k", "v", set);
    return cache.ttl("k");
  };
  CHECK(ttl_of({.max_ttl = 1h, .other_max_ttl = 2h}, {.ttl = 90min}) == 1h);
  CHECK(ttl_of({.max_ttl = 2h, .other_max_ttl = 1h}, {.ttl = 1h}) == 1h - 1ms);
  CHECK(ttl_of({.ttl = 1h, .max_ttl = 2h, .other_max_ttl = 1h}, {}) == 1h - 1ms);
  CHECK(ttl_of({.max_ttl = 2h, .other_max_ttl = 1h}, {.ttl = 59min, .stale_if_error = 1min}) == 59min - 1ms);
  CHECK(ttl_of({.max_ttl = 1h}, {.ttl = 2h, .stays_limited = true}) == 1h - 1ms);
  CHECK_THROWS_WITH(Cache{{.other_max_ttl = -1s}}, Catch::Matchers::ContainsSubstring("other_max_ttl"));
}

}  // namespace
}  // namespace geolru::test
