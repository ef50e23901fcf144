// The calls that do not block: fetch_async, fetch_many_async and get_or_load_async.
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <filesystem>
#include <future>
#include <latch>
#include <thread>

#include "tests/lib/async_support.hpp"

namespace geolru::test {
namespace {

using Texts = std::vector<std::string>;

std::ptrdiff_t threads_of_process() {
  return std::distance(std::filesystem::directory_iterator{"/proc/self/task"}, {});
}

bool mentions(const std::string& text, std::string_view word) { return text.find(word) != std::string::npos; }

TEST_CASE("async: a local cache answers hits, misses and unshared loads without a thread", "[lib]") {
  Results results;
  Promises promises;
  Cache cache;
  cache.set("held", "v");
  const auto threads = threads_of_process();
  cache.fetch_async("held", results.callback());
  cache.fetch_async("absent", results.callback());
  cache.get_or_load_async("held", promises.loader(), results.callback());
  CHECK(results.now() == Texts{"v", "nothing", "v"});
  CHECK(promises.open() == 0);

  cache.get_or_load_async("k", promises.loader(), results.callback(), {.ttl = 10s});
  CHECK(results.now().size() == 3);
  promises.next().set_value("loaded");
  CHECK(results.now().back() == "loaded");
  CHECK(cache.ttl("k") <= 10s);
  CHECK(holds(cache, "k", "loaded"));

  cache.get_or_load_async(
      "empty", [](std::string_view, LoadPromise promise) { promise.set_value(std::nullopt); },
      results.callback());
  CHECK(results.now().back() == "nothing");
  CHECK(threads_of_process() <= threads);
}

TEST_CASE("async: blocking and asynchronous callers share one load, whoever leads it", "[lib]") {
  Results results;
  Promises promises;
  Cache cache;
  SECTION("an asynchronous leader") {
    cache.get_or_load_async("k", promises.loader(), results.callback());
    cache.get_or_load_async("k", promises.loader(), results.callback());
    auto blocking = std::async(std::launch::async, [&] { return cache.get_or_load("k", returning("own")); });
    CHECK(eventually([&] { return cache.stats().loads_shared == 2; }));
    promises.next().set_value("v");
    CHECK(shown(blocking.get()) == "v");
  }
  SECTION("a blocking leader") {
    cache.get_or_load("k", [&](std::string_view) {
      std::thread{[&] {
        cache.get_or_load_async("k", promises.loader(), results.callback());
        cache.get_or_load_async("k", promises.loader(), results.callback());
      }}.join();
      return "v";
    });
  }
  CHECK(results.await(2) == Texts{"v", "v"});
  CHECK(cache.stats().loads == 1);
}

TEST_CASE("async: each way in which a loader fails reaches all callers, and the next call loads again",
          "[lib]") {
  Results results;
  Promises promises;
  Cache cache;
  cache.get_or_load_async("k", promises.loader(), results.callback());
  cache.get_or_load_async("k", promises.loader(), results.callback());
  std::string expected;
  SECTION("an exception") {
    promises.next().set_exception(std::make_exception_ptr(std::runtime_error{"down"}));
    expected = "error: down";
  }
  SECTION("a dropped promise") {
    promises.next();
    expected = "dropped its LoadPromise";
  }
  SECTION("a promise that is assigned over") {
    LoadPromise promise = promises.next();
    promise = {};
    CHECK(results.now().size() >= 1);
    expected = "dropped its LoadPromise";
  }
  SECTION("a value that is too long") {
    promises.next().set_value(std::string((8 << 20) + 1, 'x'));
    expected = "a value has at most";
  }
  const Texts got = results.await(2);
  REQUIRE(got.size() == 2);
  CHECK(mentions(got[0], expected));
  CHECK(got[0] == got[1]);
  CHECK(cache.stats().loads_failed == 1);
  CHECK(shown(cache.get_or_load("k", returning("v"))) == "v");
}

TEST_CASE("async: a loader's exception counts unless it has fulfilled its promise", "[lib]") {
  Results results;
  Cache cache;
  LoadPromise kept;
  const auto load = [&](auto before_throwing) {
    const auto loader = [=](std::string_view, LoadPromise promise) {
      before_throwing(promise);
      throw std::runtime_error{"thrown"};
    };
    cache.get_or_load_async("k", loader, results.callback());
  };
  load([](LoadPromise&) {});
  load([&](LoadPromise& promise) { kept = std::move(promise); });
  kept.set_value("late");
  CHECK_FALSE(cache.contains("k"));
  load([](LoadPromise& promise) { promise.set_value("v"); });
  CHECK(results.now() == Texts{"error: thrown", "error: thrown", "v"});
}

TEST_CASE("async: bad arguments throw, and call nothing", "[lib]") {
  Results results;
  Promises promises;
  Cache cache;
  CHECK_THROWS_AS(cache.get_or_load_async(std::string(40'000, 'k'), promises.loader(), results.callback()),
                  std::length_error);
  CHECK_THROWS_AS(cache.get_or_load_async("k", promises.loader(), results.callback(), {.ttl = 0s}),
                  std::invalid_argument);
  CHECK_THROWS_AS(cache.get_or_load_async("k", {}, results.callback()), std::invalid_argument);
  CHECK(promises.open() == 0);

  cache.get_or_load_async("k", promises.loader(), results.callback());
  LoadPromise promise = promises.next();
  CHECK_THROWS_AS(promise.set_exception(nullptr), std::invalid_argument);
  promise.set_value("v");
  CHECK_THROWS_AS(promise.set_value("again"), std::logic_error);
  CHECK(results.now() == Texts{"v"});
}

TEST_CASE("async: a write wins over a running load, and later calls do not share that load", "[lib]") {
  Results early, late;
  Promises promises;
  Cache cache;
  cache.get_or_load_async("k", promises.loader(), early.callback());
  cache.erase("k");
  cache.get_or_load_async("k", promises.loader(), late.callback());
  REQUIRE(promises.open() == 2);
  promises.next().set_value("old");
  CHECK_FALSE(cache.contains("k"));
  promises.next().set_value("new");
  CHECK(early.now() == Texts{"old"});
  CHECK(late.now() == Texts{"new"});
  CHECK(holds(cache, "k", "new"));
}

TEST_CASE("async: wait_at_most limits the wait for another caller's loader, and not for the own", "[lib]") {
  Results leader, follower;
  Promises promises;
  Cache cache;
  cache.get_or_load_async("k", promises.loader(), leader.callback(), {.wait_at_most = 0ms});
  cache.get_or_load_async("k", promises.loader(), follower.callback(), {.wait_at_most = 0ms});
  const std::string timed_out = std::string{"error: "} + TimedOut{}.what();
  CHECK(follower.now() == Texts{timed_out});
  cache.get_or_load_async("k", promises.loader(), follower.callback(), {.wait_at_most = 20ms});
  CHECK(follower.await(2) == Texts{timed_out, timed_out});
  promises.next().set_value("v");
  CHECK(leader.now() == Texts{"v"});
}

TEST_CASE("async: callbacks may be move-only, throw, and make any call", "[lib]") {
  Results results;
  Promises promises, others;
  Cache cache;
  const auto throwing = [](const auto&...) { throw std::runtime_error{"from done"}; };
  cache.fetch_async("k", throwing);
  cache.get_or_load_async("k", promises.loader(), throwing);
  cache.get_or_load_async("k", promises.loader(), throwing);
  cache.get_or_load_async("open", others.loader(), results.callback());

  std::promise<std::string> nested;
  std::future<std::string> nested_result = nested.get_future();
  cache.get_or_load_async("k", promises.loader(), [&, own = std::move(nested)](const auto&...) mutable {
    cache.get_or_load_async("k", promises.loader(), results.callback());
    cache.close();
    // The open load could need this thread, so the call must not wait for it.
    own.set_value(shown(cache.get_or_load("open", returning("own"))));
  });
  promises.next().set_value("v");
  REQUIRE(nested_result.wait_for(20s) == std::future_status::ready);
  CHECK(nested_result.get() == "own");
  others.next().set_value("late");
  CHECK(results.await(2) == Texts{"v", "late"});
}

TEST_CASE("async: a loader that loads its own key gets an error, but a callback that it runs may", "[lib]") {
  Results inner, outer;
  Promises promises;
  Cache cache;
  cache.get_or_load_async("other", promises.loader(), [&](const auto&...) {
    cache.get_or_load_async("k", promises.loader(), outer.callback());
  });
  const auto loader = [&](std::string_view key, LoadPromise promise) {
    cache.get_or_load_async(key, promises.loader(), inner.callback());
    CHECK_THROWS_AS(cache.get_or_load(key, no_row), std::logic_error);
    promises.next().set_value("other");
    promise.set_value("v");
  };
  cache.get_or_load_async("k", loader, outer.callback());
  CHECK(mentions(inner.now().at(0), "loads its own key"));
  CHECK(outer.await(2) == Texts{"v", "v"});
}

TEST_CASE("async: the destructor ends every call, and a promise may outlive the cache", "[lib]") {
  Results results;
  Promises promises;
  bool is_retry_refused = false;
  {
    Cache cache;
    cache.get_or_load_async("k", promises.loader(), results.callback());
    cache.get_or_load_async("k", promises.loader(), results.callback());
    cache.get_or_load_async("j", promises.loader(), [&](const auto&...) {
      try {
        cache.get_or_load_async("j", promises.loader(), results.callback());
      } catch (const std::logic_error&) {
        is_retry_refused = true;
      }
    });
  }
  const std::string error = "error: geolru: the cache was destroyed before the load ended";
  CHECK(results.now() == Texts{error, error});
  CHECK(is_retry_refused);
  promises.next().set_value("late");
  promises.next();
  CHECK(results.now().size() == 2);
}

TEST_CASE("async: a callback may own the last reference to its cache", "[lib]") {
  const bool is_on_callback_thread = GENERATE(false, true);
  Results results;
  Promises promises;
  std::atomic<bool> is_destroyed{false};
  std::shared_ptr<Cache> cache{new Cache, [&](Cache* last) {
                                 delete last;
                                 is_destroyed = true;
                               }};
  cache->get_or_load_async("open", promises.loader(), results.callback());
  const LoadPromise open = promises.next();
  if (is_on_callback_thread) cache->get_or_load_async("k", promises.loader(), {});
  cache->get_or_load_async("k", promises.loader(), [cache](const auto&...) {});
  cache.reset();
  promises.next().set_value("v");
  CHECK(eventually([&] { return is_destroyed.load(); }));
  CHECK(results.now().size() == 1);
}

TEST_CASE("async: promises that are fulfilled while the cache is destroyed end each call once", "[lib]") {
  for (int round = 0; round < 100; ++round) {
    Promises promises;
    std::atomic<int> ended{0};
    std::optional<Cache> cache{std::in_place};
    for (int i = 0; i < 20; ++i) {
      cache->get_or_load_async(
          std::to_string(i / 2), promises.loader(),
          [&ended, alive = &*cache](const auto&...) { ended += alive->contains("x") ? 0 : 1; });
    }
    std::latch start{2};
    const std::jthread fulfiller{[&] {
      start.arrive_and_wait();
      while (promises.open() > 0) promises.next().set_value("v");
    }};
    start.arrive_and_wait();
    cache.reset();
    REQUIRE(ended == 20);
  }
}

TEST_CASE("async: a forked child may use the parent's promises, and none of its calls ends there",
          "[lib][fork]") {
  Results results;
  Promises promises;
  Cache cache;
  for (const char* key : {"k", "k", "j"}) cache.get_or_load_async(key, promises.loader(), results.callback());
  const pid_t parent = getpid();
  pid_t child = -1;
  const auto forking = [&](std::string_view, LoadPromise promise) {
    child = fork();
    promise.set_value("v");
  };
  cache.get_or_load_async("forks", forking, results.callback());
  if (getpid() != parent) {
    promises.next().set_value("child");
    promises.next();
    _exit(results.now().empty() ? 0 : 1);
  }
  int status = -1;
  REQUIRE(waitpid(child, &status, 0) == child);
  CHECK(status == 0);
  promises.next().set_value("v");
  promises.next().set_value("v");
  CHECK(results.await(4) == Texts(4, "v"));
}

TEST_CASE("async: ten thousand loads under way take one thread together, and all are stored", "[lib]") {
  constexpr std::size_t keys = 10'000;
  Results results;
  Promises promises;
  Cache cache{{.capacity_bytes = 2 << 20}};
  const auto threads = threads_of_process();
  for (std::size_t i = 0; i < 2 * keys; ++i)
    cache.get_or_load_async(std::to_string(i % keys), promises.loader(), results.callback());
  CHECK(threads_of_process() <= threads + 2);  // ThreadSanitizer may start one of its own.
  REQUIRE(promises.open() == keys);
  for (std::size_t i = 0; i < keys; ++i) promises.next().set_value("v");
  CHECK(results.await(2 * keys) == Texts(2 * keys, "v"));
  CHECK(cache.stats().loads_not_stored == 0);
}

TEST_CASE("async: one node of a region loads for the asynchronous callers of all", "[lib][net]") {
  Results results;
  Promises promises;
  Neighbours nodes{3};
  for (std::size_t i = 0; i < 6; ++i)
    nodes[i % 3].get_or_load_async("k", promises.loader(), results.callback());
  LoadPromise promise = promises.next();
  CHECK(eventually([&] { return nodes.total(&Counters::rights_waited) == 2; }));
  promise.set_value("v");
  CHECK(results.await(6) == Texts(6, "v"));
  CHECK(nodes.total(&Counters::loads) == 1);
}

TEST_CASE("async: close ends the wait for another node, and so does the destructor", "[lib][net]") {
  Results results;
  Promises first, second;
  Neighbours nodes{2};
  nodes[0].get_or_load_async("k", first.loader(), {});
  const LoadPromise holds_lease = first.next();
  nodes[1].get_or_load_async("k", second.loader(), results.callback());
  REQUIRE(eventually([&] { return nodes[1].stats().rights_waited == 1; }));
  SECTION("close") {
    nodes[1].close();
    second.next().set_value("own");
    CHECK(results.await(1) == Texts{"own"});
  }
  SECTION("the destructor") {
    nodes.destroy(1);
    CHECK(mentions(results.now().at(0), "destroyed"));
    CHECK(second.open() == 0);
  }
}

TEST_CASE("async: with a host, no way to end a promise runs the callback", "[lib]") {
  const auto end = GENERATE(
      as<void (*)(LoadPromise&)>{}, [](LoadPromise& promise) { promise.set_value("v"); },
      [](LoadPromise& promise) {
        promise.set_exception(std::make_exception_ptr(std::runtime_error{"down"}));
      },
      [](LoadPromise& promise) { promise.abandon(); }, [](LoadPromise& promise) { promise = {}; });
  std::atomic<bool> has_rung{false};
  Results results;
  Promises promises;
  std::optional<Cache> cache{std::in_place};
  cache->host_callbacks([&] { has_rung = true; });
  cache->get_or_load_async("k", promises.loader(), results.callback());
  LoadPromise promise = promises.next();
  std::thread{end, std::ref(promise)}.join();
  CHECK(has_rung);
  CHECK(results.now().empty());
  SECTION("the host runs it") { cache->run_callbacks(); }
  SECTION("the destructor runs it") { cache.reset(); }
  CHECK(results.now().size() == 1);
}

TEST_CASE("async: a blocking load on the host's thread does not wait for a later turn", "[lib]") {
  Promises promises;
  std::string found;
  Cache cache;
  cache.host_callbacks([] {});
  const auto load_row = [&](auto&&...) { found = shown(cache.get_or_load("row", returning("own"))); };
  cache.get_or_load_async("row", promises.loader(), LoadCallback{});
  const LoadPromise unfulfilled = promises.next();
  SECTION("in a later callback") {
    cache.get_or_load_async("page", promises.loader(), LoadCallback{load_row});
    promises.next().set_value("v");
    cache.run_callbacks();
  }
  SECTION("in a callback that runs at once") { cache.fetch_async("page", load_row); }
  CHECK(found == "own");
}

}  // namespace
}  // namespace geolru::test
