#include <geolru/async_forms.hpp>
#include <geolru/cache.hpp>
#include <geolru/typed.hpp>

#include <algorithm>
#include <array>
#include <atomic>
#include <future>
#include <latch>
#include <map>
#include <random>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "crdt/limits.hpp"
#include "gossip/member_engine.hpp"
#include "lib/cache_impl.hpp"
#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

using namespace geolru;
using namespace geolru::test;

namespace {

using Keys = std::vector<std::string_view>;
using Rows = std::map<std::string, std::string>;

/// Each key as its own value.
Rows echo(std::span<const std::string_view> keys) {
  Rows loaded;
  for (const std::string_view key : keys) loaded.emplace(key, key);
  return loaded;
}

std::vector<std::string> numbers(std::size_t count) {
  std::vector<std::string> all;
  for (std::size_t i = 0; i < count; ++i) all.push_back(std::to_string(i));
  return all;
}

}  // namespace

TEST_CASE("load many: one loader call for what is missed, and the values in the order of the keys", "[lib]") {
  Cache cache;
  cache.set("held", "set");
  std::vector<std::string> asked;
  const auto loader = [&](std::span<const std::string_view> keys) {
    asked.assign(keys.begin(), keys.end());
    Rows loaded = echo(keys);
    loaded.erase("none");
    return loaded;
  };
  const Keys keys{"b", "held", "none", "b", "c"};
  const auto values = cache.get_or_load_many(keys, loader, {.ttl = 30s});
  CHECK(asked == std::vector<std::string>{"b", "none", "c"});
  REQUIRE(values.size() == 5);
  CHECK(values[0]->view() == "b");
  CHECK(values[1]->view() == "set");
  CHECK_FALSE(values[2]);
  CHECK(values[3]->view() == "b");
  CHECK(values[4]->view() == "c");
  CHECK(*cache.ttl("b") <= 30s);
  CHECK_FALSE(cache.contains("none"));
  CHECK(cache.stats().loads == 3);
  CHECK(cache.stats().loads_empty == 1);

  asked.clear();
  const Keys held{"b", "c", "held"};
  CHECK(cache.get_or_load_many(held, loader)[1]->view() == "c");
  CHECK(cache.get_or_load_many({}, loader).empty());
  CHECK(asked.empty());
}

TEST_CASE("load many: what belongs to the loader stays as it is", "[lib]") {
  Cache cache;
  std::vector<std::pair<std::string, std::string>> table{{"a", std::string(100, 'a')}};
  const Keys keys{"a"};
  for (int i = 0; i < 2; ++i) {
    CHECK(cache.get_or_load_many(keys, [&](auto) -> auto& { return table; })[0]->size() == 100);
    cache.erase("a");
  }
}

TEST_CASE("load many: a key that stands there often is found each time, whatever is written meanwhile",
          "[lib]") {
  Cache cache;
  const Keys keys(1'000, "k");
  std::atomic<bool> is_over{false};
  std::thread erases{[&] {
    while (!is_over) cache.erase("k");
  }};
  for (int i = 0; i < 200; ++i) {
    const auto values = cache.get_or_load_many(keys, echo);
    REQUIRE(std::ranges::all_of(values, [](const auto& value) { return value && value->view() == "k"; }));
  }
  is_over = true;
  erases.join();
}

TEST_CASE("load many: a loader is given so many keys at a time", "[lib]") {
  Cache cache;
  const std::vector<std::string> names = numbers(loads_at_once * 2 + 1);
  const Keys keys{names.begin(), names.end()};
  std::vector<std::size_t> calls;
  const auto values = cache.get_or_load_many(keys, [&](std::span<const std::string_view> missed) {
    calls.push_back(missed.size());
    return echo(missed);
  });
  CHECK(calls == std::vector<std::size_t>{loads_at_once, loads_at_once, 1});
  for (std::size_t i = 0; i < keys.size(); ++i) REQUIRE(holds(cache, keys[i], values[i]->view()));
}

TEST_CASE("load many: calls that want each other's keys load each once, and none waits for ever", "[lib]") {
  constexpr std::size_t threads = 8;
  const std::vector<std::string> names = numbers(64);
  for (unsigned seed = 1; seed <= 50; ++seed) {
    CAPTURE(seed);
    Cache cache;
    std::atomic<std::size_t> loads{0}, right{0};
    std::latch start{threads};
    std::vector<std::thread> all;
    for (std::size_t i = 0; i < threads; ++i) {
      all.emplace_back([&, i] {
        Keys keys{names.begin(), names.end()};
        std::ranges::shuffle(keys, std::mt19937{seed * 100 + static_cast<unsigned>(i)});
        start.arrive_and_wait();
        const auto values = cache.get_or_load_many(keys, [&](std::span<const std::string_view> missed) {
          loads += missed.size();
          return echo(missed);
        });
        for (std::size_t k = 0; k < keys.size(); ++k) right += values[k] && values[k]->view() == keys[k];
      });
    }
    for (std::thread& thread : all) thread.join();
    REQUIRE(loads == names.size());
    REQUIRE(right == threads * names.size());
  }
}

TEST_CASE("load many: an exception reaches all that wait, and the next call loads again", "[lib]") {
  Cache cache;
  std::latch begun{1};
  const Keys keys{"a", "b"};
  std::atomic<bool> has_thrown{false};
  std::thread leader{[&] {
    try {
      static_cast<void>(cache.get_or_load_many(keys, [&](auto) -> Rows {
        begun.count_down();
        eventually([&] { return cache.stats().loads_shared == 1; });
        throw std::runtime_error{"the source is down"};
      }));
    } catch (const std::runtime_error&) {
      has_thrown = true;
    }
  }};
  begun.wait();
  CHECK_THROWS_AS(cache.get_or_load("b", [](auto) { return "own"; }), std::runtime_error);
  leader.join();
  CHECK(has_thrown);
  CHECK(cache.stats().loads_failed == 2);
  CHECK(cache.get_or_load_many(keys, echo)[1]->view() == "b");
}

TEST_CASE("load many: nothing of a loader call is stored that returns too much", "[lib]") {
  Cache cache;
  const Keys keys{"a", "b"};
  const std::string too_long(crdt::limits::value_bytes_max + 1, 'v');
  CHECK_THROWS_AS(cache.get_or_load_many(keys, [&](auto) { return Rows{{"a", "a"}, {"b", too_long}}; }),
                  std::length_error);
  CHECK_THROWS_AS(cache.get_or_load_many(keys, [](auto) { return Rows{{"a", "a"}, {"c", "c"}}; }),
                  std::logic_error);
  CHECK_FALSE(cache.contains("a"));
  CHECK(cache.stats().loads_failed == 4);
  const std::string long_key(crdt::limits::key_bytes_max + 1, 'k');
  const Keys bad{"c", long_key};
  CHECK_THROWS_AS(cache.get_or_load_many(bad, echo), std::length_error);
  CHECK_FALSE(cache.contains("c"));
}

TEST_CASE("load many: a write that races it wins in the cache", "[lib]") {
  Cache cache;
  const Keys keys{"a", "b", "c"};
  const auto values = cache.get_or_load_many(keys, [&](std::span<const std::string_view> missed) {
    cache.set("a", "new");
    cache.erase("b");
    return echo(missed);
  });
  CHECK(values[0]->view() == "a");
  CHECK(values[1]->view() == "b");
  CHECK(holds(cache, "a", "new"));
  CHECK_FALSE(cache.contains("b"));
  CHECK(holds(cache, "c", "c"));
}

TEST_CASE("load many: a loader may load other keys, but none of its own", "[lib]") {
  Cache cache;
  const Keys keys{"a", "b"}, others{"c", "d"}, one_of_ours{"e", "b"};
  const auto with = [&](const Keys& inner) {
    return cache.get_or_load_many(keys, [&](std::span<const std::string_view> missed) {
      static_cast<void>(cache.get_or_load_many(inner, echo));
      return echo(missed);
    });
  };
  CHECK_THROWS_AS(with(one_of_ours), std::logic_error);
  CHECK_THROWS_AS(
      cache.get_or_load_many(keys,
                             [&](std::span<const std::string_view> missed) {
                               static_cast<void>(cache.get_or_load("a", [](auto) { return "v"; }));
                               return echo(missed);
                             }),
      std::logic_error);
  CHECK(with(others)[0]->view() == "a");
  CHECK(cache.contains("d"));
}

TEST_CASE("load many: the limit holds for all loaders of others together", "[lib]") {
  Cache cache;
  std::latch begun{1}, resume{1};
  const std::vector<std::string> names = numbers(100);
  const Keys keys{names.begin(), names.end()};
  std::thread slow{[&] {
    static_cast<void>(cache.get_or_load_many(keys, [&](std::span<const std::string_view> missed) {
      begun.count_down();
      resume.wait();
      return echo(missed);
    }));
  }};
  begun.wait();
  const auto began = std::chrono::steady_clock::now();
  CHECK_THROWS_AS(cache.get_or_load_many(keys, echo, {.wait_at_most = std::chrono::milliseconds::min()}),
                  TimedOut);
  CHECK_THROWS_AS(cache.get_or_load_many(keys, echo, {.wait_at_most = 50ms}), TimedOut);
  CHECK(std::chrono::steady_clock::now() - began < 4s);  // 5 s if each waited for so long
  const std::array<std::string_view, 2> mixed{keys[0], "own"};
  CHECK_THROWS_AS(cache.get_or_load_many(mixed, echo, {.wait_at_most = 0ms}), TimedOut);
  CHECK(cache.contains("own"));
  std::promise<void> ended;
  AsyncForms::load_many(
      cache, mixed, [](AsyncForms::Keys, LoadPromise) {},
      [&](const AsyncForms::Values&, const std::exception_ptr& error) {
        error ? ended.set_exception(error) : ended.set_value();
      },
      {.wait_at_most = 0ms}, {}, nullptr);
  CHECK_THROWS_AS(ended.get_future().get(), TimedOut);
  resume.count_down();
  slow.join();
}

TEST_CASE("load many: what other nodes hold is fetched, and only the rest loaded", "[lib][net]") {
  Cache east{{.region = "east", .listen = "127.0.0.1:0"}};
  Cache west{{.capacity_entries = 40,
              .region = "west",
              .listen = "127.0.0.1:0",
              .seeds = {"127.0.0.1:" + std::to_string(Inspector::loop(east).port())},
              .fetch_timeout = 20s}};
  REQUIRE(eventually([&] { return west.members().size() == 2 && east.members().size() == 2; }));
  const std::vector<std::string> names = numbers(60);
  for (const std::string& name : names) east.set(name, "from east");
  REQUIRE(eventually([&] { return west.stats().stubs == 20; }));
  Keys keys{names.begin(), names.end()};
  std::erase_if(keys, [&](std::string_view key) { return west.contains(key); });
  keys.emplace_back("new");
  std::vector<std::string> asked;
  const auto values = west.get_or_load_many(keys, [&](std::span<const std::string_view> missed) {
    asked.assign(missed.begin(), missed.end());
    return echo(missed);
  });
  REQUIRE(values.size() == 21);
  CHECK(asked == std::vector<std::string>{"new"});
  CHECK(values.front()->view() == "from east");
  CHECK(values.back()->view() == "new");
  CHECK(west.stats().fetches_found == 20);
}

TEST_CASE("load many: more than a peer gives at a time is fetched in rounds", "[lib][net]") {
  Cache east{{.region = "east", .listen = "127.0.0.1:0", .fetch_timeout = 20s}};
  Cache west{{.capacity_bytes = 8 << 20,
              .region = "west",
              .listen = "127.0.0.1:0",
              .seeds = {"127.0.0.1:" + std::to_string(Inspector::loop(east).port())},
              .fetch_timeout = 20s}};
  REQUIRE(eventually([&] { return west.members().size() == 2 && east.members().size() == 2; }));
  const std::vector<std::string> names = numbers(500);
  const std::string value(30'000, 'v');
  REQUIRE(east.wait(east.set("first", value), 1, 20s));
  WriteToken last;
  for (const std::string& name : names) last = east.set(name, value);
  REQUIRE(east.wait(last, 1, 20s));
  // A peer whose link is full answers no fetch.
  REQUIRE(eventually([&] {
    bool is_idle = false;
    Inspector::loop(east).with_engine([&](gossip::Engine& engine, gossip::Now) {
      is_idle = std::ranges::all_of(as_member(engine).links(),
                                    [](const auto& link) { return link.live_out && link.unsent == 0; });
    });
    return is_idle;
  }));
  Keys keys;
  for (const std::string_view name : names) {
    if (!west.contains(name) && keys.size() < 100) keys.push_back(name);
  }
  REQUIRE(keys.size() == 100);
  std::size_t loads = 0;
  const auto values = west.get_or_load_many(keys, [&](std::span<const std::string_view> missed) {
    loads = missed.size();
    return echo(missed);
  });
  CHECK(loads == 0);
  CHECK(std::ranges::all_of(values, [&](const auto& each) { return each->view() == value; }));
}

TEST_CASE("load many: typed, by keys without their prefix, and anew where bytes do not decode", "[lib]") {
  Cache cache;
  TypedCache<int> ages{cache, "age:"};
  ages.set("ada", 36);
  cache.set("age:bob", "no number");
  std::vector<std::string> asked;
  const auto loader = [&](std::span<const std::string_view> keys) {
    asked.insert(asked.end(), keys.begin(), keys.end());
    std::vector<std::pair<std::string_view, int>> loaded;
    for (const std::string_view key : keys) {
      if (key != "none") loaded.emplace_back(key, static_cast<int>(key.size()));
    }
    return loaded;
  };
  const Keys keys{"ada", "bob", "none", "eve"};
  CHECK(ages.get_or_load_many(keys, loader) == std::vector<std::optional<int>>{36, 3, std::nullopt, 3});
  CHECK(asked == std::vector<std::string>{"none", "eve", "bob"});
  CHECK(ages.get("bob") == 3);
  CHECK(ages.get("eve") == 3);
  CHECK(cache.stats().decode_misses == 1);
}
