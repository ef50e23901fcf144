// Cache::watch: which events a listener gets, in which order, and what a slow or unusual listener costs.
#include <sys/wait.h>
#include <unistd.h>

#include <atomic>
#include <future>
#include <map>
#include <mutex>

#include <geolru/testing.hpp>

#include "tests/lib/async_support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace {

using Lines = std::vector<std::string>;

/// Records each event as a line, such as "set a=1" or "erased ? remote".
class Listener {
 public:
  explicit Listener(Cache& cache, Watch watch = {})
      : subscription_{cache.watch(std::move(watch), [this](const Event& event) { note(event); })} {}

  /// Waits for `count` lines, and takes all that have come.
  Lines take(std::size_t count) {
    eventually([&] {
      const std::lock_guard lock{mutex_};
      return lines_.size() >= count;
    });
    const std::lock_guard lock{mutex_};
    return std::exchange(lines_, {});
  }

 private:
  void note(const Event& event) {
    constexpr std::array names{"set ", "erased ", "expired ", "evicted ", "cleared ", "overrun "};
    std::string line = names.at(static_cast<std::size_t>(event.kind)) + (event.has_key ? event.key : "?");
    if (event.value) line += "=" + std::string{event.value->view().substr(0, 8)};
    const std::lock_guard lock{mutex_};
    lines_.push_back(event.local ? line : line + " remote");
  }

  std::mutex mutex_;
  Lines lines_;
  Subscription subscription_;
};

struct Pair {
  Cache writer{{.region = "eu", .listen = "127.0.0.1:0"}};
  Cache reader{{.region = "us", .seeds = {writer.members().at(0).address}}};

  void deliver(WriteToken token) { REQUIRE(reader.wait_applied(token, 20s)); }
};

TEST_CASE("watch: a local cache reports sets, loads, erases and clears in order", "[watch]") {
  Cache cache;
  Listener listener{cache};
  cache.set("a", "1");
  cache.set("", "empty");
  cache.get_or_load("b", [](std::string_view) { return "2"; });
  cache.erase("a");
  cache.erase("never set");
  cache.clear();
  cache.set("c", "3");
  CHECK(listener.take(7) ==
        Lines{"set a=1", "set =empty", "set b=2", "erased a", "erased never set", "cleared ?", "set c=3"});
}

TEST_CASE("watch: expiry and eviction are reported, and cleared entries only once", "[watch]") {
  const auto clock = std::make_shared<ManualClock>();
  Cache cache{{.capacity_entries = 2, .clock = clock}};
  cache.set("cleared", "0");
  cache.clear();
  cache.set("short", "1", {.ttl = 1s});
  Listener listener{cache};
  clock->advance(1s);
  CHECK(listener.take(1) == Lines{"expired short"});
  for (const char* key : {"a", "b", "c"}) cache.set(key, "v");
  CHECK(listener.take(4) == Lines{"set a=v", "set b=v", "set c=v", "evicted a"});
}

TEST_CASE("watch: a prefix selects keys, and a clear concerns every watch", "[watch]") {
  Cache cache;
  Listener users{cache, {.prefix = "user:"}};
  Listener all{cache};
  cache.set("team:1", "x");
  cache.set("user:1", "y");
  cache.clear();
  CHECK(users.take(2) == Lines{"set user:1=y", "cleared ?"});
  CHECK(all.take(3).size() == 3);
}

TEST_CASE("watch: a tag erase reports each entry that it removes", "[watch]") {
  Cache cache;
  cache.set("tagged", "1", {.tags = {"t"}});
  cache.set("other", "2", {.tags = {"u"}});
  Listener listener{cache};
  cache.erase_tag("t");
  CHECK(listener.take(1) == Lines{"erased tagged remote"});
  cache.set("last", "3");
  CHECK(listener.take(1) == Lines{"set last=3"});
}

TEST_CASE("watch: a remembered empty result is no entry", "[watch]") {
  Cache cache{{.empty_ttl = 1min}};
  Listener listener{cache};
  cache.get_or_load("absent", [](std::string_view) { return std::optional<std::string>{}; });
  cache.set("last", "1");
  CHECK(listener.take(1) == Lines{"set last=1"});
}

TEST_CASE_METHOD(Pair, "watch: a remote erase has its key if this node held the key", "[watch]") {
  Listener listener{reader};
  Listener prefixed{reader, {.prefix = "held"}};
  std::atomic<std::uint64_t> keyless{0};
  const Subscription hashes = reader.watch({}, [&](const Event& event) {
    if (!event.has_key && event.kind == Event::Kind::erased) keyless = event.key_hash;
  });
  deliver(writer.set("held", "1"));
  deliver(writer.erase("held"));
  deliver(writer.erase("unknown"));
  deliver(writer.clear());
  CHECK(listener.take(4) ==
        Lines{"set held=1 remote", "erased held remote", "erased ? remote", "cleared ? remote"});
  CHECK(prefixed.take(3) == Lines{"set held=1 remote", "erased held remote", "cleared ? remote"});
  CHECK(eventually([&] { return keyless == reader.hash("unknown"); }));
}

TEST_CASE_METHOD(Pair, "watch: a large remote value is reported when it is announced and when it is here",
                 "[watch]") {
  deliver(writer.set("large", "small"));
  Listener listener{reader};
  writer.set("large", std::string(300'000, 'x'));
  CHECK(listener.take(2) == Lines{"set large remote", "set large=xxxxxxxx remote"});
}

TEST_CASE("watch: a write that a node executes for another node is not local", "[watch]") {
  const bool follows = GENERATE(true, false);
  Cache member{{.listen = "127.0.0.1:0", .fetch_timeout = 30s, .serve_followers = true}};
  Cache other{{.listen = follows ? "" : "127.0.0.1:0",
               .seeds = {member.members().at(0).address},
               .fetch_timeout = 30s,
               .follow = follows}};
  REQUIRE(other.wait_ready(60s));
  Listener listener{member};
  for (int i = 0; i < 30; ++i) {
    const std::string key = std::to_string(i);
    REQUIRE(other.increment(key, 1));
    CHECK(listener.take(1) == Lines{"set " + key + "=1 remote"});
  }
  other.set("k", "v");
  CHECK(listener.take(1) == Lines{"set k=v remote"});
  other.clear();
  CHECK(listener.take(1) == Lines{"cleared ? remote"});
  member.set("k", "w");
  CHECK(listener.take(1) == Lines{"set k=w"});
}

TEST_CASE("watch: with concurrent writers, the events of a key end in its final value", "[watch]") {
  Cache cache;
  std::map<std::string, std::string> mirror;
  std::atomic<bool> has_ended{false};
  Subscription subscription = cache.watch({}, [&](const Event& event) {
    mirror[event.key] = event.value ? event.value->view() : "none";
    if (event.key == "end") has_ended = true;
  });
  {
    std::vector<std::jthread> writers;
    for (int writer = 0; writer < 4; ++writer) {
      writers.emplace_back([&cache, writer] {
        for (int i = 0; i < 2'000; ++i) {
          const std::string key = std::to_string(i / 10);
          static_cast<void>(i % 7 == writer ? cache.erase(key) : cache.set(key, std::to_string(writer)));
        }
      });
    }
  }
  cache.set("end", "1");
  REQUIRE(eventually([&] { return has_ended.load(); }));
  subscription.reset();
  REQUIRE(mirror.size() == 201);
  for (const auto& [key, value] : mirror)
    CHECK((value == "none" ? !cache.get(key) : holds(cache, key, value)));
}

TEST_CASE("watch: a stuck listener gets an overrun, and delays no writer or other listener", "[watch]") {
  const auto [count, bytes] = GENERATE(table<int, std::size_t>({{70'000, 1}, {40, 1 << 20}}));
  Cache cache;
  std::promise<void> release;
  std::atomic<int> sets{0};
  std::atomic<int> overruns{0};
  const Subscription stuck =
      cache.watch({}, [&, released = release.get_future().share()](const Event& event) {
        released.wait();
        ++(event.kind == Event::Kind::overrun ? overruns : sets);
      });
  Listener other{cache, {.prefix = "other"}};
  const std::string value(bytes, 'v');
  for (int i = 0; i < count; ++i) cache.set("key", value);
  cache.set("other", "1");
  CHECK(other.take(1) == Lines{"set other=1"});
  release.set_value();
  REQUIRE(eventually([&] { return overruns == 1; }));
  const int before = sets;
  CHECK(before < count);
  cache.set("again", "1");
  CHECK(eventually([&] { return sets == before + 1; }));
}

TEST_CASE("watch: a callback sees its change, and may throw, write, and end its own watch", "[watch]") {
  Cache cache;
  Listener listener{cache, {.prefix = "out"}};
  Subscription own;
  own = cache.watch({.prefix = "in"}, [&](const Event& event) {
    if (event.key == "in1") throw std::runtime_error{"ignored"};
    own.reset();
    cache.set("out", cache.get(event.key).value().view());
  });
  for (const char* key : {"in1", "in2", "in3"}) cache.set(key, key);
  CHECK(listener.take(1) == Lines{"set out=in2"});
  cache.set("out", "end");
  CHECK(listener.take(1) == Lines{"set out=end"});
}

TEST_CASE("watch: ending it waits for the callback, and it may outlive its cache", "[watch]") {
  const bool cache_goes_first = GENERATE(false, true);
  auto cache = std::make_unique<Cache>();
  std::atomic<int> phase{0};
  Subscription subscription = cache->watch({}, [&phase, &watched = *cache](const Event&) {
    phase = 1;
    std::this_thread::sleep_for(50ms);
    phase = watched.contains("key") ? 2 : -1;
  });
  cache->set("key", "v");
  REQUIRE(eventually([&] { return phase != 0; }));
  cache_goes_first ? cache.reset() : subscription.reset();
  CHECK(phase == 2);
}

TEST_CASE("watch: the destructor ends an asynchronous load that a callback waits for", "[watch]") {
  Promises promises;
  std::optional<Cache> cache{std::in_place};
  cache->get_or_load_async("slow", promises.loader(), {});
  std::string outcome = "timed out";
  const Subscription subscription = cache->watch({}, [&outcome, &watched = *cache](const Event&) {
    try {
      watched.get_or_load("slow", no_row, {.wait_at_most = 20s});
    } catch (const std::runtime_error& error) {
      outcome = error.what();
    }
  });
  cache->set("key", "v");
  REQUIRE(eventually([&] { return cache->stats().loads_shared == 1; }));
  cache.reset();
  CHECK_THAT(outcome, Catch::Matchers::ContainsSubstring("destroyed"));
}

TEST_CASE("watch: an empty callback is refused", "[watch]") {
  Cache cache;
  CHECK_THROWS_AS(cache.watch({}, nullptr), std::invalid_argument);
}

TEST_CASE("watch: a forked child can destroy its parent's subscription", "[watch][slow]") {
  Cache cache;
  Subscription subscription = cache.watch({}, [](const Event&) {});
  const pid_t child = ::fork();
  if (child == 0) {
    ::alarm(20);
    subscription.reset();
    ::_exit(0);
  }
  int status = -1;
  REQUIRE(::waitpid(child, &status, 0) == child);
  CHECK(status == 0);
}

}  // namespace
}  // namespace geolru::test
