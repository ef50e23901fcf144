// TTLs with and without max_ttl.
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
  CHECK_THAT(lines[0], Catch::Matchers::ContainsSubstring("raise or remove max_ttl"));
}

std::optional<std::chrono::milliseconds> ttl_of_set(Options options, const SetOptions& set) {
  options.clock = std::make_shared<ManualClock>();
  Cache cache{options};
  cache.set("k", "v", set);
  return cache.ttl("k");
}

TEST_CASE("max_ttl: callers get no more than max_ttl", "[lib]") {
  CHECK(ttl_of_set({.max_ttl = 24h}, {.ttl = 25h}) == 24h);
  CHECK(ttl_of_set({.max_ttl = 2h}, {}) == 2h);
  CHECK(ttl_of_set({.max_ttl = 1h}, {.ttl = 2h, .stays_limited = true}) == 1h - 1ms);
}

TEST_CASE("max_ttl: without it, a TTL is true, and a write without one lasts 24 hours", "[lib]") {
  using Days = std::chrono::days;
  CHECK(ttl_of_set({}, {}) == 24h);
  CHECK(ttl_of_set({}, {.ttl = 24h}) == 24h - 1ms);
  CHECK(ttl_of_set({.ttl = Days{14}}, {}) == Days{14});
  CHECK(ttl_of_set({}, {.ttl = Days{30}, .stale_if_error = Days{30}}) == Days{30});
  CHECK(ttl_of_set({}, {.ttl = Days{400}}) > Days{400} - 10s);
  CHECK(ttl_of_set({.ttl_jitter = 1}, {.ttl = std::chrono::milliseconds::max()}) == no_expiry);
  CHECK(ttl_of_set({}, {.ttl = no_expiry, .stays_limited = true}) < Days{20 * 365});
}

TEST_CASE("max_ttl: without it, a load lasts as long as it asks, up to 49 days", "[lib]") {
  using Days = std::chrono::days;
  Cache cache{{.clock = std::make_shared<ManualClock>()}};
  const auto ttl_of_load = [&](const SetOptions& options) {
    cache.erase("k");
    cache.get_or_load("k", [] { return "v"; }, options);
    return cache.ttl("k");
  };
  CHECK(ttl_of_load({}) == 24h);
  CHECK(ttl_of_load({.ttl = Days{14}}) == Days{14});
  CHECK(ttl_of_load({.ttl = no_expiry}) == Days{49});
}

TEST_CASE("max_ttl: other_max_ttl is accepted, and the log says that it can go", "[lib]") {
  std::string log;
  Cache{{.log = [&](LogLevel, std::string_view line) { log += line; }, .other_max_ttl = 1h}}.close();
  CHECK_THAT(log, Catch::Matchers::ContainsSubstring("other_max_ttl has no effect"));
}

}  // namespace
}  // namespace geolru::test
