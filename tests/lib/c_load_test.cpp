// tests/lib/c_load_test.cpp – the loaders of <geolru.h>, blocking and asynchronous.
#include <pthread.h>

#include <array>
#include <atomic>
#include <thread>

#include "tests/lib/c_support.hpp"
#include "tests/lib/support.hpp"

using namespace geolru;
using namespace geolru::test;

namespace {

/// Behaves as the key says.
geolru_status obey(void* cache, const char* data, size_t size, geolru_result* result) {
  const std::string_view key{data, size};
  geolru_value* value = nullptr;
  if (key == "absent") return GEOLRU_MISS;
  if (key == "fail") return geolru_fail("the source is down");
  if (key == "code") return -1;
  if (key == "forget") return GEOLRU_OK;
  if (key == "throw") throw 42;
  if (key == "exit") pthread_exit(nullptr);
  if (key == "cycle")
    return geolru_get_or_load(static_cast<geolru_cache*>(cache), data, size, obey, cache, nullptr, &value);
  if (key == "brief") return geolru_result_set(result, "1", 1, c::entry_options("ttl", "5s").get());
  return geolru_result_set(result, data, size, nullptr);
}

/// Records the callbacks of one asynchronous call.
struct Call {
  geolru_async_load callbacks() {
    return {[](void* self, const char*, size_t, geolru_promise* given) {
              static_cast<Call*>(self)->promise = given;
            },
            done, [](void* self) { ++static_cast<Call*>(self)->releases; }, this};
  }

  static void done(void* context, geolru_status status, const geolru_value* value) {
    Call& self = *static_cast<Call*>(context);
    self.outcome = status > GEOLRU_MISS ? geolru_error_message() : c::text_of(value);
    self.status = status;
  }

  bool ends_with(geolru_status expected, const char* text) {
    return eventually([&] { return status >= 0; }) && status == expected &&
           outcome.find(text) != std::string::npos;
  }

  std::atomic<geolru_promise*> promise = nullptr;
  std::string outcome;
  std::atomic<geolru_status> status = -1;
  std::atomic<int> releases = 0;
};

}  // namespace

TEST_CASE("C: a wait that times out has a status of its own", "[lib]") {
  const c::Timed timed{c::options()};
  geolru_cache* const cache = timed.cache.get();
  const auto hasty = c::entry_options("wait_at_most", "0s");
  Call leader, sharer;
  REQUIRE(geolru_get_or_load_async(cache, "k", 1, leader.callbacks(), nullptr) == GEOLRU_OK);
  geolru_value* value = nullptr;
  CHECK(c::failed(geolru_get_or_load(cache, "k", 1, obey, cache, hasty.get(), &value),
                  GEOLRU_ERROR_LOAD_TIMEOUT, "wait_at_most"));
  REQUIRE(geolru_get_or_load_async(cache, "k", 1, sharer.callbacks(), hasty.get()) == GEOLRU_OK);
  CHECK(sharer.ends_with(GEOLRU_ERROR_LOAD_TIMEOUT, "wait_at_most"));
  REQUIRE(eventually([&] { return leader.promise != nullptr; }));
  geolru_promise_miss(leader.promise);
  CHECK(eventually([&] { return leader.releases == 1 && sharer.releases == 1; }));
}

TEST_CASE("C: a loader's value is stored, and its failure reaches the caller", "[lib]") {
  const c::Timed timed;
  const auto hour = c::entry_options("ttl", "1h");
  geolru_value* value = nullptr;
  const auto load = [&](std::string_view key) {
    return geolru_get_or_load(timed.cache.get(), key.data(), key.size(), obey, timed.cache.get(), hour.get(),
                              &value);
  };
  REQUIRE(load("key") == GEOLRU_OK);
  CHECK(c::take(value) == "key");
  CHECK(c::ttl(timed.cache, "key") == 3'600'000);
  REQUIRE(load("brief") == GEOLRU_OK);
  CHECK(c::take(value) == "1");
  CHECK(c::ttl(timed.cache, "brief") == 5'000);

  CHECK(load("absent") == GEOLRU_MISS);
  CHECK(value == nullptr);
  CHECK(c::failed(load("fail"), GEOLRU_ERROR_CALLBACK, "the source is down"));
  CHECK(c::failed(load("code"), GEOLRU_ERROR_CALLBACK, "the status -1"));
  CHECK(c::failed(load("forget"), GEOLRU_ERROR_CALLBACK, "without calling geolru_result_set"));
  CHECK(c::failed(load("cycle"), GEOLRU_ERROR_CALLBACK, "loader"));
  CHECK(c::failed(load("throw"), GEOLRU_ERROR_OTHER, "unknown type"));
}

TEST_CASE("C: a loader may end its thread", "[lib]") {
  const auto cache = c::open();
  const auto run = [](void* in) -> void* {
    geolru_value* value = nullptr;
    geolru_get_or_load(static_cast<geolru_cache*>(in), "exit", 4, obey, nullptr, nullptr, &value);
    return in;
  };
  pthread_t thread{};
  void* returned = nullptr;
  REQUIRE(pthread_create(&thread, nullptr, run, cache.get()) == 0);
  REQUIRE(pthread_join(thread, &returned) == 0);
  CHECK(returned == nullptr);
}

TEST_CASE("C: the cache's own loader answers a get", "[lib]") {
  const auto options = c::options();
  REQUIRE(geolru_options_set_loader(options.get(), obey, nullptr) == GEOLRU_OK);
  const auto cache = c::open(options);
  CHECK(c::get(cache, "key") == "key");
  CHECK(c::get(cache, "absent") == "(miss)");

  const std::array<geolru_bytes, 2> keys{{{"key", 3}, {"fail", 4}}};
  std::array<geolru_value*, 2> values{};
  CHECK(
      c::failed(geolru_get_many(cache.get(), keys.data(), 2, values.data()), GEOLRU_ERROR_CALLBACK, "down"));
  CHECK(values[0] == nullptr);
}

TEST_CASE("C: one loader call gets all misses", "[lib]") {
  const auto cache = c::open();
  REQUIRE(geolru_set(cache.get(), "held", 4, "1", 1, 0, nullptr) == GEOLRU_OK);
  const geolru_many_loader query = [](void* asked, const geolru_bytes* keys, size_t count,
                                      geolru_result* const* results) -> geolru_status {
    *static_cast<size_t*>(asked) = count;
    for (size_t i = 0; i < count; ++i) obey(nullptr, keys[i].data, keys[i].size, results[i]);
    return GEOLRU_OK;
  };
  const std::array<geolru_bytes, 3> keys{{{"absent", 6}, {"held", 4}, {"new", 3}}};
  std::array<geolru_value*, 3> values{};
  size_t asked = 0;
  REQUIRE(geolru_get_or_load_many(cache.get(), keys.data(), 3, query, &asked, nullptr, values.data()) ==
          GEOLRU_OK);
  CHECK(asked == 2);
  CHECK(c::take(values[0]) + c::take(values[1]) + c::take(values[2]) == "(miss)1new");
}

TEST_CASE("C: asynchronous callers share a load, whichever way its promise ends", "[lib]") {
  Call first, second;
  const auto cache = c::open();
  REQUIRE(geolru_get_or_load_async(cache.get(), "k", 1, first.callbacks(), nullptr) == GEOLRU_OK);
  REQUIRE(geolru_get_or_load_async(cache.get(), "k", 1, second.callbacks(), nullptr) == GEOLRU_OK);
  REQUIRE(first.promise != nullptr);
  CHECK(first.releases == 0);

  const auto both_end_with = [&](geolru_status status, const char* text) {
    return first.ends_with(status, text) && second.ends_with(status, text);
  };
  SECTION("a value") {
    std::thread{[&] { geolru_promise_set(first.promise, "v", 1, nullptr); }}.join();
    CHECK(both_end_with(GEOLRU_OK, "v"));
    CHECK(c::get(cache, "k") == "v");
  }
  SECTION("no value") {
    CHECK(geolru_promise_miss(first.promise) == GEOLRU_OK);
    CHECK(both_end_with(GEOLRU_MISS, "(miss)"));
  }
  SECTION("an error") {
    CHECK(geolru_promise_fail(first.promise, "down") == GEOLRU_OK);
    CHECK(both_end_with(GEOLRU_ERROR_CALLBACK, "down"));
  }
  SECTION("a bad argument") {
    CHECK(geolru_promise_set(first.promise, nullptr, 1, nullptr) == GEOLRU_ERROR_ARGUMENT);
    CHECK(both_end_with(GEOLRU_ERROR_ARGUMENT, "`value`"));
  }
  CHECK(second.promise == nullptr);
  CHECK(eventually([&] { return first.releases == 1 && second.releases == 1; }));
}

TEST_CASE("C: an asynchronous call that is refused only releases its context", "[lib]") {
  Call call;
  CHECK(geolru_get_or_load_async(nullptr, "k", 1, call.callbacks(), nullptr) == GEOLRU_ERROR_ARGUMENT);
  CHECK(call.releases == 1);
  CHECK(call.status == -1);
}

TEST_CASE("C: closing ends a load under way, and its promise can still be fulfilled", "[lib]") {
  Call call;
  auto cache = c::open();
  REQUIRE(geolru_get_or_load_async(cache.get(), "k", 1, call.callbacks(), nullptr) == GEOLRU_OK);
  cache.reset();
  CHECK(call.ends_with(GEOLRU_ERROR_OTHER, "destroyed"));
  CHECK(geolru_promise_set(call.promise, "v", 1, nullptr) == GEOLRU_OK);
  CHECK(call.releases == 1);
}

TEST_CASE("C: asynchronous fetches report hits and misses", "[lib]") {
  const auto cache = c::open();
  REQUIRE(geolru_set(cache.get(), "k", 1, "v", 1, 0, nullptr) == GEOLRU_OK);
  Call hit, miss;
  REQUIRE(geolru_fetch_async(cache.get(), "k", 1, Call::done, &hit) == GEOLRU_OK);
  CHECK(hit.outcome == "v");
  REQUIRE(geolru_fetch_async(cache.get(), "x", 1, Call::done, &miss) == GEOLRU_OK);
  CHECK(miss.ends_with(GEOLRU_MISS, "(miss)"));

  const std::array<geolru_bytes, 2> keys{{{"x", 1}, {"k", 1}}};
  std::string all;
  const geolru_many_done join = [](void* out, const geolru_value* const* values, size_t count) {
    for (size_t i = 0; i < count; ++i) *static_cast<std::string*>(out) += c::text_of(values[i]);
  };
  REQUIRE(geolru_fetch_many_async(cache.get(), keys.data(), 2, join, &all) == GEOLRU_OK);
  CHECK(all == "(miss)v");
}

TEST_CASE("C: a checked fetch reports a value, an absent key and a missing member", "[lib][net]") {
  const auto local = c::open();
  geolru_value* value = nullptr;
  REQUIRE(geolru_set(local.get(), "k", 1, "v", 1, 0, nullptr) == GEOLRU_OK);
  CHECK(geolru_fetch_checked(local.get(), "k", 1, 10, {}, &value) == GEOLRU_OK);
  CHECK(c::take(value) == "v");
  CHECK(geolru_fetch_checked(local.get(), "x", 1, 10, {}, &value) == GEOLRU_MISS);
  const Cache refusing{{.listen = "127.0.0.1:0"}};
  Call call;
  const auto follower =
      c::open(c::options({{"follow", "true"}, {"seeds", refusing.members().front().address.c_str()}}));
  CHECK(c::failed(geolru_fetch_checked(follower.get(), "k", 1, 10, {}, &value), GEOLRU_ERROR_UNREACHABLE,
                  "may exist"));
  CHECK(value == nullptr);
  REQUIRE(geolru_fetch_checked_async(follower.get(), "k", 1, 10, {}, Call::done, &call) == GEOLRU_OK);
  CHECK(call.ends_with(GEOLRU_ERROR_UNREACHABLE, "may exist"));
}

TEST_CASE("C: options of a load keep an expired value for errors, and remember an absent one", "[lib]") {
  const c::Timed timed;
  const auto options = c::entry_options("ttl", "1s");
  REQUIRE(geolru_entry_options_set(options.get(), "stale_if_error", "1m") == GEOLRU_OK);
  REQUIRE(geolru_entry_options_set_ms(options.get(), "empty_ttl", 5'000) == GEOLRU_OK);
  const auto load = [&](std::string_view key, const char* behaviour) {
    const geolru_loader behave = [](void* how, const char*, size_t, geolru_result* result) {
      const std::string& text = *static_cast<std::string*>(how);
      return obey(nullptr, text.data(), text.size(), result);
    };
    std::string how = behaviour;
    geolru_value* value = nullptr;
    const geolru_status status =
        geolru_get_or_load(timed.cache.get(), key.data(), key.size(), behave, &how, options.get(), &value);
    return status > GEOLRU_MISS ? "(error)" : c::take(value);
  };
  CHECK(load("a", "old") == "old");
  CHECK(load("b", "absent") == "(miss)");
  timed.advance(2'000);
  CHECK(load("a", "fail") == "old");
  CHECK(load("b", "new") == "(miss)");
  timed.advance(60'000);
  CHECK(load("a", "fail") == "(error)");
  CHECK(load("b", "new") == "new");
}

TEST_CASE("C: a refresh starts after the held value is served, and the context lives until then", "[lib]") {
  Call call;
  const c::Timed timed;
  const auto options = c::entry_options("refresh_after", "1s");
  REQUIRE(geolru_set_with(timed.cache.get(), "k", 1, "old", 3, options.get(), nullptr) == GEOLRU_OK);
  timed.advance(2'000);
  REQUIRE(geolru_get_or_load_async(timed.cache.get(), "k", 1, call.callbacks(), options.get()) == GEOLRU_OK);
  CHECK(call.ends_with(GEOLRU_OK, "old"));
  REQUIRE(eventually([&] { return call.promise != nullptr; }));
  CHECK(call.releases == 0);
  CHECK(geolru_promise_set(call.promise, "new", 3, nullptr) == GEOLRU_OK);
  CHECK(eventually([&] { return call.releases == 1 && c::get(timed.cache, "k") == "new"; }));
}
