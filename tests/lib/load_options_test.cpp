// What a load stores beside its value: stale_if_error, empty_ttl, ttl_jitter, tags, and the options of Loaded.
#include <array>
#include <cmath>
#include <future>
#include <map>
#include <set>

#include <geolru/testing.hpp>

#include "tests/lib/async_support.hpp"

namespace geolru::test {
namespace {

using Lines = std::vector<std::string>;
using KeySpan = std::span<const std::string_view>;
using Table = std::map<std::string, std::string>;

/// A cache in which "k" was loaded as "old", and has just expired.
struct StaleKey {
  StaleKey() {
    cache.get_or_load("k", returning("old"), {.tags = {"group"}});
    clock->advance(1min);
  }
  std::shared_ptr<ManualClock> clock = std::make_shared<ManualClock>();
  Cache cache{{.ttl = 1min, .stale_if_error = 1h, .clock = clock}};
};

TEST_CASE("stale: only a load that fails returns the expired value, and only within the period", "[lib]") {
  StaleKey stale;
  CHECK_FALSE(stale.cache.get("k"));
  CHECK_FALSE(stale.cache.contains("k"));
  CHECK_THROWS_WITH(stale.cache.get_or_load("k", database_down, {.stale_if_error = 0s}), "down");
  stale.clock->advance(1h - 1ms);
  CHECK(shown(stale.cache.get_or_load("k", database_down)) == "old");
  CHECK(stale.cache.stats().stale_served == 1);
  SECTION("the period ends") {
    stale.clock->advance(1ms);
    CHECK_THROWS_WITH(stale.cache.get_or_load("k", database_down), "down");
  }
  SECTION("the database is back") { CHECK(shown(stale.cache.get_or_load("k", returning("new"))) == "new"); }
}

TEST_CASE("stale: a value that was invalidated is never returned, also if that happens during the load",
          "[lib]") {
  const auto invalidate = GENERATE(
      as<void (*)(Cache&)>{}, [](Cache& cache) { cache.erase("k"); }, [](Cache& cache) { cache.clear(); },
      [](Cache& cache) { cache.erase_tag("group"); },
      [](Cache& cache) { cache.set("k", "other", {.stale_if_error = 0s}); });
  StaleKey stale;
  const auto loader = [&](std::string_view key) {
    invalidate(stale.cache);
    return database_down(key);
  };
  CHECK_THROWS_WITH(stale.cache.get_or_load("k", loader), "down");
  stale.clock->advance(1min);
  CHECK_THROWS_WITH(stale.cache.get_or_load("k", database_down), "down");
}

TEST_CASE("stale: a load that finds no row ends the expired value", "[lib]") {
  StaleKey stale;
  CHECK_FALSE(stale.cache.get_or_load("k", no_row));
  CHECK_THROWS_WITH(stale.cache.get_or_load("k", database_down), "down");
}

TEST_CASE("stale: all callers of a failed load get the expired value", "[lib]") {
  Results results;
  Promises promises;
  StaleKey stale;
  for (int i = 0; i < 2; ++i) stale.cache.get_or_load_async("k", promises.loader(), results.callback());
  auto blocking =
      std::async(std::launch::async, [&] { return stale.cache.get_or_load("k", returning("own")); });
  CHECK(eventually([&] { return stale.cache.stats().loads_shared == 2; }));
  promises.next();
  CHECK(shown(blocking.get()) == "old");
  CHECK(results.await(2) == Lines{"old", "old"});
}

TEST_CASE("stale: a slow load that the caller does not run itself goes on after wait_at_most", "[lib]") {
  Results results;
  Promises promises;
  StaleKey stale;
  stale.cache.get_or_load_async("k", promises.loader(), results.callback(), {.wait_at_most = 10ms});
  CHECK(results.await(1) == Lines{"old"});
  CHECK(shown(stale.cache.get_or_load("k", returning("own"), {.wait_at_most = 1ms})) == "old");
  promises.next().set_value("new");
  CHECK(eventually([&] { return holds(stale.cache, "k", "new"); }));
  CHECK(results.now().size() == 1);
}

TEST_CASE("stale: a value that was served early counts once, although the load then fails", "[lib]") {
  Results results;
  Promises promises;
  StaleKey stale;
  stale.cache.get_or_load_async("k", promises.loader(), results.callback(), {.wait_at_most = 0ms});
  CHECK(results.await(1) == Lines{"old"});
  promises.next();
  CHECK(stale.cache.stats().loads_failed == 1);
  CHECK(stale.cache.stats().stale_served == 1);
}

TEST_CASE("stale: a batch that fails returns if each of its keys has an expired value", "[lib]") {
  StaleKey stale;
  const auto failing = [](KeySpan) -> Table { throw std::runtime_error{"down"}; };
  const std::array<std::string_view, 2> keys{"k", "never loaded"};
  CHECK(shown(stale.cache.get_or_load_many(KeySpan{keys}.first(1), failing).at(0)) == "old");
  CHECK_THROWS_WITH(stale.cache.get_or_load_many(keys, failing), "down");
}

TEST_CASE("stale: the TTL is shortened so that both fit max_ttl", "[lib]") {
  const auto clock = std::make_shared<ManualClock>();
  Cache cache{{.max_ttl = 1h, .stale_if_error = 20min, .clock = clock}};
  cache.set("k", "set");
  CHECK(cache.ttl("k") == 40min);
  clock->advance(1h - 1ms);
  CHECK(shown(cache.get_or_load("k", database_down)) == "set");
}

TEST_CASE("stale: wait_at_most also limits the wait for another node's loader", "[lib][net]") {
  Results patient;
  Promises promises;
  Neighbours nodes{2, {.max_drift = 10ms, .stale_if_error = 1h}};
  REQUIRE(nodes[1].wait_applied(nodes[0].set("k", "old", {.ttl = 50ms}), 20s));
  REQUIRE(eventually([&] { return !nodes[0].contains("k") && !nodes[1].contains("k"); }));
  nodes[0].get_or_load_async("k", promises.loader(), {});
  LoadPromise promise = promises.next();

  Results hasty;
  nodes[1].get_or_load_async("k", promises.loader(), hasty.callback(), {.wait_at_most = 50ms});
  nodes[1].get_or_load_async("k", promises.loader(), patient.callback());
  CHECK(hasty.await(1) == Lines{"old"});
  CHECK(shown(nodes[1].get_or_load("k", returning("own"), {.wait_at_most = 0ms})) == "old");
  promise.set_value("new");
  CHECK(patient.await(1) == Lines{"new"});
  CHECK(nodes.total(&Counters::loads) == 1);
}

TEST_CASE("empty: a loader's nullopt is remembered until empty_ttl is over, or a write ends it", "[lib]") {
  Results results;
  Promises promises;
  const auto clock = std::make_shared<ManualClock>();
  Cache cache{{.loader = returning("found"), .empty_ttl = 10s, .clock = clock}};
  CHECK_FALSE(cache.get_or_load("k", no_row, {.tags = {"group"}}));
  clock->advance(10s - 1ms);
  CHECK_FALSE(cache.get("k"));
  CHECK_FALSE(cache.contains("k"));
  CHECK_FALSE(cache.get_or_load("k", returning("found")));
  CHECK_FALSE(cache
                  .get_or_load_many(std::array<std::string_view, 1>{"k"},
                                    [](KeySpan) { return Table{{"k", "found"}}; })
                  .at(0));
  cache.get_or_load_async("k", promises.loader(), results.callback());
  CHECK(results.now() == Lines{"nothing"});
  CHECK(cache.stats().loads == 1);

  SECTION("time") { clock->advance(1ms); }
  SECTION("set") { cache.set("k", "found"); }
  SECTION("erase") { cache.erase("k"); }
  SECTION("erase_tag") { cache.erase_tag("group"); }
  CHECK(holds(cache, "k", "found"));
}

TEST_CASE("empty: a call chooses its own empty_ttl, and a batch remembers the keys that it lacks", "[lib]") {
  Cache cache;
  cache.get_or_load_many(std::array<std::string_view, 1>{"k"}, [](KeySpan) { return Table{}; },
                         {.empty_ttl = 1h});
  cache.get_or_load("j", no_row);
  CHECK_FALSE(cache.get_or_load("k", returning("v")));
  CHECK(cache.get_or_load("j", returning("v")));
}

TEST_CASE("empty: the cluster remembers what one node found", "[lib][net]") {
  Neighbours nodes{3, {.empty_ttl = 1h}};
  for (const char* key : {"a", "b", "c", "d"}) {
    for (std::size_t i = 0; i < 3; ++i) CHECK_FALSE(nodes[i].get_or_load(key, no_row));
  }
  CHECK(nodes.total(&Counters::loads) == 4);
  REQUIRE(nodes[2].wait_applied(nodes[1].set("a", "v"), 20s));
  CHECK(shown(nodes[2].get_or_load("a", no_row)) == "v");
}

TEST_CASE("jitter: each entry of a batch gets its own TTL, spread over the share", "[lib]") {
  Cache cache{{.ttl = 1000s, .ttl_jitter = 0.2, .clock = std::make_shared<ManualClock>()}};
  Lines keys;
  for (int i = 0; i < 1'000; ++i) keys.push_back(std::to_string(i));
  SECTION("set_many") {
    std::vector<std::pair<std::string_view, std::string_view>> entries;
    for (const std::string& key : keys) entries.emplace_back(key, "v");
    cache.set_many(entries);
  }
  SECTION("loads") {
    for (const std::string& key : keys) cache.get_or_load(key, returning("v"));
  }
  // A tenth of the range stays empty with a probability of 0.9 to the 1,000th.
  std::set<std::int64_t> tenths;
  for (const std::string& key : keys) tenths.insert((1000s - cache.ttl(key).value()) / 20s);
  CHECK(tenths == std::set<std::int64_t>{0, 1, 2, 3, 4, 5, 6, 7, 8, 9});
}

TEST_CASE("loaded: a loader's options replace those of the call, and its tags are added", "[lib]") {
  Cache cache{{.clock = std::make_shared<ManualClock>()}};
  const std::string tag = GENERATE("of the row", "of the call");
  const Loaded row{"v", {.ttl = 5s, .tags = {"of the row"}}};
  const SetOptions call{.ttl = 1h, .tags = {"of the call"}};
  SECTION("get_or_load") {
    cache.get_or_load("k", [&](std::string_view) { return std::optional{row}; }, call);
  }
  SECTION("get_or_load_many") {
    const auto loader = [&](KeySpan) { return std::map<std::string, Loaded>{{"k", row}}; };
    cache.get_or_load_many(std::array<std::string_view, 1>{"k"}, loader, call);
  }
  SECTION("get_or_load_async") {
    cache.get_or_load_async(
        "k", [&](std::string_view, LoadPromise promise) { promise.set_value(row); }, {}, call);
  }
  CHECK(cache.ttl("k") == 5s);
  cache.erase_tag("another");
  CHECK(holds(cache, "k", "v"));
  cache.erase_tag(tag);
  CHECK_FALSE(cache.contains("k"));
}

TEST_CASE("tags: an erase voids only the loads with that tag, and a later call does not take their result",
          "[lib]") {
  const bool is_added_by_loader = GENERATE(false, true);
  const SetOptions tagged{.tags = {"group"}};
  const SetOptions call = is_added_by_loader ? SetOptions{} : tagged;
  Results early, late, other;
  Promises promises, others;
  Cache cache;
  cache.get_or_load_async("k", promises.loader(), early.callback(), call);
  cache.get_or_load_async("k", promises.loader(), early.callback(), call);
  cache.get_or_load_async("j", others.loader(), other.callback(), {.tags = {"another"}});
  cache.erase_tag("group");
  cache.get_or_load_async("k", promises.loader(), late.callback());
  cache.get_or_load_async("j", others.loader(), other.callback());
  CHECK(promises.open() == (is_added_by_loader ? 1 : 2));

  promises.next().set_value(Loaded{"old", tagged});
  CHECK(early.await(2) == Lines{"old", "old"});
  CHECK_FALSE(cache.contains("k"));
  promises.next().set_value(Loaded{"new", tagged});
  CHECK(late.await(1) == Lines{"new"});
  CHECK(holds(cache, "k", "new"));

  others.next().set_value("v");
  CHECK(other.await(2) == Lines{"v", "v"});
  CHECK(holds(cache, "j", "v"));
}

TEST_CASE("tags: blocking calls load again when a loader adds a tag that was erased before they began",
          "[lib]") {
  Promises promises;
  Cache cache;
  cache.get_or_load_async("k", promises.loader(), {});
  cache.erase_tag("group");
  const bool is_batch = GENERATE(false, true);
  auto late = std::async(std::launch::async, [&] {
    if (!is_batch) return cache.get_or_load("k", returning("new"));
    const auto loader = [](KeySpan) { return Table{{"k", "new"}}; };
    return cache.get_or_load_many(std::array<std::string_view, 1>{"k"}, loader).at(0);
  });
  CHECK(eventually([&] { return cache.stats().loads_shared == 1; }));
  promises.next().set_value(Loaded{"old", {.tags = {"group"}}});
  CHECK(shown(late.get()) == "new");
}

TEST_CASE("entry options: a bad one is refused by name", "[lib]") {
  const auto refusal = [](auto call) {
    try {
      call();
    } catch (const std::invalid_argument& error) {
      return std::string{error.what()};
    }
    return std::string{};
  };
  const std::multimap<std::string, Options> of_cache{{"refresh_after", {.refresh_after = 0s}},
                                                     {"stale_if_error", {.stale_if_error = -1s}},
                                                     {"stale_if_error", {.stale_if_error = 49 * 24h}},
                                                     {"empty_ttl", {.empty_ttl = -1s}},
                                                     {"ttl_jitter", {.ttl_jitter = 10}},
                                                     {"ttl_jitter", {.ttl_jitter = std::nan("")}}};
  for (const auto& bad : of_cache)
    CHECK(refusal([&] { const Cache cache{bad.second}; }).find(bad.first) != std::string::npos);

  Cache cache;
  const std::multimap<std::string, SetOptions> of_call{
      {"refresh_after", {.refresh_after = 0s}},
      {"stale_if_error", {.stale_if_error = 49 * 24h}},
      {"empty_ttl", {.empty_ttl = -1s}},
      {"tags", {.tags = {"1", "2", "3", "4", "5", "6", "7", "8", "9"}}}};
  for (const auto& bad : of_call) {
    CHECK(refusal([&] { cache.set("k", "v", bad.second); }).find(bad.first) != std::string::npos);
    CHECK(refusal([&] { cache.get_or_load("k", no_row, bad.second); }).find(bad.first) != std::string::npos);
  }
  CHECK_FALSE(cache.contains("k"));
}

TEST_CASE("entry options: a loaded value with a bad one is returned, not stored, and logged once", "[lib]") {
  const std::multimap<std::string, SetOptions> by_logged_name{
      {"", {.ttl = 0s}},
      {"", {.ttl = -1s}},
      {"refresh_after", {.refresh_after = 0s}},
      {"stale_if_error", {.stale_if_error = 49 * 24h}},
      {"source_lag", {.source_lag = -1s}},
      {"tags", {.tags = {"1", "2", "3", "4", "5", "6", "7", "8"}}}};
  for (const auto& bad : by_logged_name) {
    Lines lines;
    Results results;
    Promises promises;
    std::optional<Cache> cache{Options{.log = [&](LogLevel level, std::string_view text) {
      if (level == LogLevel::warning) lines.emplace_back(text);
    }}};
    const Loaded loaded{"v", bad.second};
    const SetOptions of_call{.tags = {"of the call"}};
    const auto load_one = [&](std::string_view) { return Loaded{loaded}; };
    const auto load_two = [&](KeySpan) {
      return std::map<std::string, Loaded>{{"k", loaded}, {"good", {"v"}}};
    };
    CHECK(shown(cache->get_or_load("k", load_one, of_call)) == "v");
    CHECK(shown(cache->get_or_load_many({"k", "good"}, load_two, of_call)[0]) == "v");
    for (int i = 0; i < 2; ++i) cache->get_or_load_async("k", promises.loader(), results.callback(), of_call);
    promises.next().set_value(loaded);
    CHECK(results.await(2) == Lines{"v", "v"});
    CHECK_FALSE(cache->contains("k"));
    CHECK(cache->contains("good"));
    CHECK(cache->stats().loads_not_stored == 3);
    cache.reset();
    CHECK(lines.size() == (bad.first.empty() ? 0U : 1U));
    for (const std::string& line : lines) CHECK(line.find(bad.first) != std::string::npos);
  }
}

}  // namespace
}  // namespace geolru::test
