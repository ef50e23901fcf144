// Options::refresh_after: ageing values are loaded again while they are served.
#include <array>
#include <atomic>
#include <future>
#include <map>
#include <mutex>
#include <thread>

#include <geolru/testing.hpp>

#include "tests/lib/async_support.hpp"

namespace geolru::test {
namespace {

/// A cache in which "k" was loaded as "old", and is due for a refresh.
struct DueKey {
  explicit DueKey(Options options = {}, const SetOptions& first_load = {})
      : cache{[&] {
          options.ttl = 1h;
          options.refresh_after = 1min;
          options.clock = clock;
          return options;
        }()} {
    cache.get_or_load("k", returning("old"), first_load);
    clock->advance(1min);
  }
  std::shared_ptr<ManualClock> clock = std::make_shared<ManualClock>();
  Cache cache;
};

TEST_CASE("refresh: the first caller runs a borrowed loader, and the others are served meanwhile", "[lib]") {
  DueKey due;
  CHECK(holds(due.cache, "k", "old"));
  const auto refreshed = due.cache.get_or_load("k", [&](std::string_view) {
    auto other =
        std::async(std::launch::async, [&] { return due.cache.get_or_load("k", returning("other")); });
    CHECK(shown(other.get()) == "old");
    return "new";
  });
  CHECK(shown(refreshed) == "new");
  CHECK(due.cache.ttl("k") == 1h);
  due.clock->advance(1min - 1ms);
  CHECK(shown(due.cache.get_or_load("k", returning("too early"))) == "new");
  CHECK(due.cache.stats().loads_refreshing == 1);
}

TEST_CASE("refresh: nobody waits for an asynchronous loader", "[lib]") {
  Results results;
  Promises promises;
  DueKey due;
  for (int i = 0; i < 3; ++i) due.cache.get_or_load_async("k", promises.loader(), results.callback());
  CHECK(results.now() == std::vector<std::string>(3, "old"));
  promises.next().set_value("new");
  CHECK(eventually([&] { return holds(due.cache, "k", "new"); }));
  CHECK(due.cache.stats().loads == 2);
  CHECK(results.now().size() == 3);
}

TEST_CASE("refresh: none begins after close, since its write would delete the snapshot", "[lib]") {
  DueKey due;
  due.cache.close();
  CHECK(shown(due.cache.get_or_load("k", returning("new"))) == "old");
  CHECK(due.cache.stats().loads_refreshing == 0);
}

TEST_CASE("refresh: nobody waits for the loader of the options, and the entry keeps its tags", "[lib]") {
  std::promise<void> release;
  const auto loader = [released = release.get_future().share()](std::string_view) {
    released.wait_for(20s);
    return std::optional<std::string>{"new"};
  };
  DueKey due{{.loader = loader}, {.tags = {"group"}}};
  std::string first;
  SECTION("get") { first = shown(due.cache.get("k")); }
  SECTION("get_many") { first = shown(due.cache.get_many(std::array<std::string_view, 1>{"k"}).at(0)); }
  SECTION("read") {
    due.cache.read("k", [&](std::string_view value) { first = value; });
  }
  CHECK(first == "old");
  CHECK(eventually([&] { return due.cache.stats().loads_refreshing == 1; }));
  CHECK(holds(due.cache, "k", "old"));
  release.set_value();
  CHECK(eventually([&] { return holds(due.cache, "k", "new"); }));
  CHECK(due.cache.stats().loads == 2);
  due.cache.erase_tag("group");
  CHECK_FALSE(due.cache.contains("k"));
}

TEST_CASE("refresh: the record of a missing row keeps the entry's tags", "[lib]") {
  DueKey due{{.empty_ttl = 1h}, {.tags = {"group"}}};
  CHECK(shown(due.cache.get_or_load("k", no_row)) == "nothing");
  CHECK(shown(due.cache.get_or_load("k", returning("too early"))) == "nothing");
  due.cache.erase_tag("group");
  CHECK(shown(due.cache.get_or_load("k", returning("inserted"))) == "inserted");
}

TEST_CASE("refresh: an exception that no caller receives is logged, once a minute", "[lib]") {
  std::mutex mutex;
  std::vector<std::string> causes;
  const auto log = [&](LogLevel level, std::string_view line) {
    const std::lock_guard lock{mutex};
    if (level == LogLevel::warning) causes.emplace_back(line.substr(line.find('"')));
  };
  const auto throwing = [](const char* what) {
    return [=]() -> std::string { throw std::runtime_error{what}; };
  };
  Promises promises;
  {
    DueKey due{{.log = log, .stale_if_error = 1h}};
    CHECK_THROWS(due.cache.get_or_load("missed", throwing("received")));
    for (const char* what : {"", "first\n", "too soon"}) {
      CHECK(shown(due.cache.get_or_load("k", throwing(what))) == "old");
      due.clock->advance(10s);
    }
    due.clock->advance(1h);
    CHECK(shown(due.cache.get_or_load("k", throwing("stale"))) == "old");
    CHECK(eventually([&] {
      const std::lock_guard lock{mutex};
      return causes.size() >= 2;
    }));
    due.clock->advance(1min);
    due.cache.get_or_load_async("k", promises.loader(), {});  // The destructor ends this load.
  }
  CHECK(causes == std::vector<std::string>{R"("first\n")", R"("stale")"});
}

TEST_CASE("refresh: one that fails keeps the value, and the pause doubles up to ten seconds", "[lib]") {
  DueKey due;
  std::vector<std::int64_t> pauses;
  for (std::int64_t since = 0; pauses.size() < 10; since += 100) {
    const std::uint64_t failed = due.cache.stats().loads_failed;
    REQUIRE(shown(due.cache.get_or_load("k", database_down)) == "old");
    if (due.cache.stats().loads_failed != failed) pauses.push_back(std::exchange(since, 0));
    due.clock->advance(100ms);
  }
  CHECK(pauses == std::vector<std::int64_t>{0, 100, 200, 400, 800, 1'600, 3'200, 6'400, 10'000, 10'000});
  due.clock->advance(10s);
  CHECK(shown(due.cache.get_or_load("k", returning("new"))) == "new");
}

TEST_CASE("refresh: one that finds no row ends the value, and both outcomes lose to a write", "[lib]") {
  DueKey due;
  SECTION("no row") {
    CHECK(shown(due.cache.get_or_load("k", no_row)) == "nothing");
    CHECK_FALSE(due.cache.contains("k"));
  }
  SECTION("a write") {
    const std::optional<std::string> row = GENERATE(std::optional<std::string>{}, "loaded");
    due.cache.get_or_load("k", [&](std::string_view) {
      due.cache.set("k", "written");
      return row;
    });
    CHECK(holds(due.cache, "k", "written"));
  }
}

TEST_CASE("refresh: a caller that misses after the TTL shares the refresh that still runs", "[lib]") {
  Results results;
  Promises promises;
  DueKey due;
  due.cache.get_or_load_async("k", promises.loader(), {});
  LoadPromise promise = promises.next();
  due.clock->advance(1h);
  due.cache.get_or_load_async("k", promises.loader(), results.callback());
  promise.set_value("new");
  CHECK(results.await(1) == std::vector<std::string>{"new"});
}

TEST_CASE("refresh: a batch refreshes its due keys in the call that loads its misses", "[lib]") {
  using Keys = std::span<const std::string_view>;
  using Rows = std::map<std::string, std::string>;
  DueKey due;
  const std::array<std::string_view, 2> keys{"k", "missed"};
  const auto failing = [](Keys) -> Rows { throw std::runtime_error{"down"}; };
  CHECK(shown(due.cache.get_or_load_many(Keys{keys}.first(1), failing).at(0)) == "old");
  due.clock->advance(1s);
  CHECK_THROWS_WITH(due.cache.get_or_load_many(keys, failing), "down");
  due.clock->advance(1s);
  const auto values = due.cache.get_or_load_many(keys, [](Keys wanted) {
    CHECK(wanted.size() == 2);
    return Rows{{"k", "new"}, {"missed", "v"}};
  });
  CHECK(shown(values.at(0)) + shown(values.at(1)) == "newv");
}

TEST_CASE("refresh: a value that was set is refreshed only if the write asks for it", "[lib]") {
  DueKey due;
  due.cache.set("plain", "set");
  due.cache.set("asked", "set", {.refresh_after = 1s});
  due.clock->advance(2min);
  CHECK(shown(due.cache.get_or_load("plain", returning("loaded"))) == "set");
  CHECK(shown(due.cache.get_or_load("asked", returning("loaded"))) == "loaded");
}

TEST_CASE("refresh: one node of the region refreshes, and no caller on another waits for it", "[lib][net]") {
  Promises promises;
  Neighbours nodes{3, {.max_drift = 50ms}};
  const std::string key = GENERATE("a", "b", "c");
  nodes[0].get_or_load(key, returning("old"), {.refresh_after = 1ms});
  REQUIRE(eventually([&] {
    nodes[0].get_or_load_async(key, promises.loader(), {});
    return promises.open() == 1 && nodes[1].contains(key) && nodes[2].contains(key);
  }));
  for (const std::size_t node : {1U, 2U}) {
    CHECK(eventually([&] {
      return shown(nodes[node].get_or_load(key, returning("own"))) != "old" ||
             nodes[node].stats().rights_waited > 0;
    }));
  }
  CHECK(nodes.total(&Counters::loads_refreshing) == 1);
  CHECK(nodes.total(&Counters::rights_timed_out) == 0);
  SECTION("a new value") {
    promises.next().set_value("new");
    CHECK(eventually([&] { return holds(nodes[1], key, "new") && holds(nodes[2], key, "new"); }));
  }
  SECTION("no row") {
    promises.next().set_value(std::nullopt);
    CHECK(eventually([&] { return !nodes[1].contains(key) && !nodes[2].contains(key); }));
  }
}

}  // namespace
}  // namespace geolru::test
