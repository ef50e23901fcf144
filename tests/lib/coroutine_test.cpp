// The awaitables of <geolru/coroutine.hpp>.
#include <geolru/coroutine.hpp>

#include <array>
#include <future>
#include <thread>

#include "tests/lib/async_support.hpp"

namespace geolru::test {
namespace {

/// A coroutine that starts at once, and gives its result to a future.
struct Eager {
  struct promise_type {
    Eager get_return_object() { return {result.get_future()}; }
    std::suspend_never initial_suspend() noexcept { return {}; }
    std::suspend_never final_suspend() noexcept { return {}; }
    void return_value(std::string text) { result.set_value(std::move(text)); }
    void unhandled_exception() { result.set_exception(std::current_exception()); }
    std::promise<std::string> result;
  };
  [[nodiscard]] bool has_ended() const { return result.wait_for(0s) == std::future_status::ready; }
  std::future<std::string> result;
};

/// Stands for a database client: the awaiting coroutine is suspended until the test resumes it.
struct Query {
  [[nodiscard]] bool await_ready() const { return false; }
  void await_suspend(std::coroutine_handle<> coroutine) const { *waiting = coroutine; }
  [[nodiscard]] Loaded await_resume() const {
    if (key == "bad") throw std::runtime_error{"down"};
    return {"row of " + std::string{key}, {.ttl = 5s}};
  }
  std::string_view key;
  std::coroutine_handle<>* waiting;
};

Eager await_load(Awaitable<std::optional<Value>> load) {
  const std::optional<Value> value = co_await load;
  co_return shown(value);
}

Eager await_hits(Cache& cache, int count) {
  int hits = 0;
  for (int i = 0; i < count; ++i) {
    const std::optional<Value> value = co_await co_fetch(cache, "k");
    hits += value ? 1 : 0;
  }
  const std::array<std::string_view, 2> keys{"absent", "k"};
  const std::vector<std::optional<Value>> values = co_await co_fetch_many(cache, keys);
  co_return std::to_string(hits) + ' ' + shown(values.at(0)) + ' ' + shown(values.at(1));
}

TEST_CASE("coroutine: hits do not suspend, so a long loop of them does not grow the stack", "[lib]") {
  Cache cache;
  cache.set("k", "v");
  Eager hits = await_hits(cache, 50'000);
  REQUIRE(hits.has_ended());
  CHECK(hits.result.get() == "50000 nothing v");
}

TEST_CASE("coroutine: a miss suspends until the promise is fulfilled, on any thread", "[lib]") {
  Promises promises;
  Cache cache;
  Eager leader = await_load(co_get_or_load(cache, "k", promises.loader()));
  Eager follower = await_load(co_get_or_load(cache, "k", promises.loader()));
  CHECK_FALSE(leader.has_ended());
  const std::jthread database{[&] { promises.next().set_value("v"); }};
  CHECK(leader.result.get() == "v");
  CHECK(follower.result.get() == "v");
}

TEST_CASE("coroutine: a loader may return an awaitable, whose exception is thrown by co_await", "[lib]") {
  Cache cache;
  std::coroutine_handle<> waiting;
  const auto query = [&](std::string_view key) { return Query{key, &waiting}; };
  Eager good = await_load(co_get_or_load(cache, "k", query));
  waiting.resume();
  CHECK(good.result.get() == "row of k");
  CHECK(cache.ttl("k") <= 5s);

  Eager bad = await_load(co_get_or_load(cache, "bad", query));
  waiting.resume();
  CHECK_THROWS_WITH(bad.result.get(), "down");
  CHECK_THROWS_AS(await_load(co_get_or_load(cache, std::string(40'000, 'k'), query)).result.get(),
                  std::length_error);
}

}  // namespace
}  // namespace geolru::test
