// tests/lib/typed_load_test.cpp – the loaders of a TypedCache that choose options or do not block.
#include <future>
#include <map>

#include <geolru/coroutine.hpp>
#include <geolru/testing.hpp>
#include <geolru/typed.hpp>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

using namespace geolru;
using namespace geolru::test;

namespace {

/// Starts an asynchronous load, and returns its result or exception as a future.
template <typename Loader>
std::future<std::optional<int>> start_load(TypedCache<int> numbers, std::string_view key, Loader loader) {
  std::promise<std::optional<int>> result;
  auto future = result.get_future();
  numbers.get_or_load_async(
      key, std::move(loader),
      [out = std::move(result)](std::optional<int> value, const std::exception_ptr& error) mutable {
        error ? out.set_exception(error) : out.set_value(value);
      });
  return future;
}

struct Ready {
  [[nodiscard]] bool await_ready() const { return true; }
  void await_suspend(std::coroutine_handle<>) const {}
  [[nodiscard]] int await_resume() const { return value; }
  int value;
};

detail::DetachedLoad await_both(TypedCache<int> numbers, std::vector<std::optional<int>>& seen) {
  seen.push_back(co_await co_fetch(numbers, "abc"));
  const auto length = [](std::string_view key) { return Ready{static_cast<int>(key.size())}; };
  seen.push_back(co_await co_get_or_load(numbers, "abc", length));
  seen.push_back(co_await co_fetch(numbers, "abc"));
}

}  // namespace

TEST_CASE("typed: a loader chooses the TTL and tags of its value", "[lib]") {
  Cache cache{{.clock = std::make_shared<ManualClock>()}};
  TypedCache<int> numbers{cache, "n:"};
  CHECK(numbers.get_or_load("a", [] { return TypedLoaded<int>{1, {.ttl = 5s, .tags = {"odd"}}}; }) == 1);
  CHECK(numbers.ttl("a") == 5s);
  const auto query = [](std::span<const std::string_view>) {
    return std::map<std::string, TypedLoaded<int>>{{"b", {2, {.ttl = 7s}}}, {"c", {3, {.tags = {"odd"}}}}};
  };
  CHECK(numbers.get_or_load_many({"b", "c"}, query)[1] == 3);
  CHECK(numbers.ttl("b") == 7s);
  numbers.erase_tag("odd");
  CHECK(numbers.get_many({"a", "b", "c"}) == TypedCache<int>::Values{std::nullopt, 2, std::nullopt});
}

TEST_CASE("typed: asynchronous loads share a promise, and outlive their TypedCache", "[lib]") {
  Cache cache;
  TypedPromise<int> pending;
  const auto keep = [&](std::string_view key, TypedPromise<int> promise) {
    CHECK(key == "a");
    CHECK_FALSE(pending);
    pending = std::move(promise);
  };
  auto first = start_load(TypedCache<int>{cache, "n:"}, "a", keep);
  auto second = start_load(TypedCache<int>{cache, "n:"}, "a", keep);
  SECTION("a value") {
    pending.set_value(TypedLoaded<int>{7, {.ttl = 1min}});
    CHECK(first.get() == 7);
    CHECK(second.get() == 7);
    CHECK(cache.ttl("n:a").value() <= 1min);
  }
  SECTION("no value") {
    pending.set_value(std::nullopt);
    CHECK_FALSE(second.get());
  }
  SECTION("an error") {
    pending.set_exception(std::make_exception_ptr(std::range_error{"down"}));
    CHECK_THROWS_AS(second.get(), std::range_error);
  }
}

TEST_CASE("typed: asynchronous calls treat a value that does not decode as a miss", "[lib]") {
  Cache cache;
  TypedCache<int> numbers{cache, "n:"};
  cache.set("n:bad", "x");
  numbers.set("good", 1);

  std::optional<int> fetched = 0;
  numbers.fetch_async("bad", [&](std::optional<int> value) { fetched = value; });
  CHECK_FALSE(fetched);
  TypedCache<int>::Values values;
  numbers.fetch_many_async({{"bad", "good"}}, [&](TypedCache<int>::Values all) { values = std::move(all); });
  CHECK(values == TypedCache<int>::Values{std::nullopt, 1});
  CHECK(start_load(numbers, "bad", [](std::string_view, TypedPromise<int> promise) {
          promise.set_value(2);
        }).get() == 2);

  const Stats stats = cache.stats();
  CHECK(stats.hits == 1);
  CHECK(stats.misses == 3);
  CHECK(stats.decode_misses == 3);
  CHECK(numbers.get("bad") == 2);
}

TEST_CASE("typed: coroutines await fetches and loads", "[lib]") {
  Cache cache;
  std::vector<std::optional<int>> seen;
  await_both(TypedCache<int>{cache, "n:"}, seen);
  CHECK(seen == TypedCache<int>::Values{std::nullopt, 3, 3});
}

TEST_CASE("typed: values are refreshed, served stale after an error, and remembered as absent", "[lib]") {
  const auto clock = std::make_shared<ManualClock>();
  Cache cache{{.ttl = 1min, .refresh_after = 10s, .stale_if_error = 1h, .empty_ttl = 5s, .clock = clock}};
  TypedCache<int> numbers{cache, "n:"};
  const auto fail = []() -> int { throw std::range_error{"down"}; };
  CHECK_FALSE(numbers.get_or_load("absent", [] { return std::nullopt; }));
  CHECK_FALSE(numbers.get_or_load("absent", fail));

  CHECK(numbers.get_or_load("a", [] { return 1; }) == 1);
  clock->advance(11s);
  CHECK(numbers.get_or_load("a", [] { return 2; }) == 2);
  clock->advance(11s);
  CHECK(start_load(numbers, "a", [](std::string_view, TypedPromise<int> promise) {
          promise.set_value(3);
        }).get() == 2);
  CHECK(eventually([&] { return numbers.get("a") == 3; }));

  clock->advance(2min);
  CHECK_FALSE(numbers.get("a"));
  CHECK(numbers.get_or_load("a", fail) == 3);
}
