// tests/compat/0.2/additions.cpp – uses the structs, enumerators and calls that version 0.2 added.
// The structs are initialised by position, so a new member compiles and passes only if it comes last.
#include <geolru/cache.hpp>
#include <geolru/config.hpp>
#include <geolru/coroutine.hpp>
#include <geolru/metrics.hpp>
#include <geolru/testing.hpp>
#include <geolru/typed.hpp>
#include <geolru/vector.hpp>

#include <algorithm>
#include <array>
#include <atomic>
#include <map>
#include <stdexcept>

#include "../expect.hpp"

using namespace geolru;
using namespace std::chrono_literals;

namespace {

using Strings = std::vector<std::string>;
using Values = std::vector<std::optional<Value>>;

static_assert(static_cast<int>(Eviction::s3fifo) == 2 && static_cast<int>(Why::Came::restored) == 7);
static_assert(static_cast<int>(Why::State::tag_erased) == 11 && static_cast<int>(Why::State::absent) == 12);
static_assert(static_cast<int>(Event::Kind::set) == 0 && static_cast<int>(Event::Kind::erased) == 1 &&
              static_cast<int>(Event::Kind::expired) == 2 && static_cast<int>(Event::Kind::evicted) == 3 &&
              static_cast<int>(Event::Kind::cleared) == 4 && static_cast<int>(Event::Kind::overrun) == 5);

bool is(const std::optional<Value>& value, std::string_view text) { return value && value->view() == text; }

void structs() {
  const auto clock = std::make_shared<ManualClock>();
  const Options o{1,      2,    3ms,  4ms,  nullptr, "",   "",    "",          "",   "",  {},
                  5ms,    6ms,  7ms,  {},   8ms,     {},   {},    {},          {},   9,   10ms,
                  "file", 11ms, 12ms, 13ms, 0.5,     true, clock, "snapshots", 14ms, true};
  EXPECT(o.load_wait == 10ms && o.secret_file == "file" && o.refresh_after == 11ms);
  EXPECT(o.stale_if_error == 12ms && o.empty_ttl == 13ms && o.ttl_jitter == 0.5 && o.share_port);
  EXPECT(o.clock == clock && o.snapshot_dir == "snapshots" && o.snapshot_max_age == 14ms);
  EXPECT(o.serve_unconfirmed_snapshot);

  const Loaded loaded{"value", {1ms, 2ms, 3ms, 4ms, 5ms, {"tag"}, true}};
  const SetOptions& s = loaded.options;
  EXPECT(loaded.value == "value" && s.ttl == 1ms && s.wait_at_most == 2ms && s.refresh_after == 3ms);
  EXPECT(s.stale_if_error == 4ms && s.empty_ttl == 5ms && s.tags == Strings{"tag"} && s.keep_ttl);

  const Health health{true, false, {{"code", "text"}}, true};
  EXPECT(health.ready && !health.caught_up && health.problems[0].text == "text" && health.warm);
  const Found found{"key", 1ms, 2};
  EXPECT(found.key == "key" && found.ttl == 1ms && found.size == 2);
  const Event event{Event::Kind::erased, "key", std::nullopt, true, false, 7};
  EXPECT(event.key == "key" && !event.value && event.local && !event.has_key && event.key_hash == 7);
  const TypedEvent<int> typed{Event::Kind::set, "key", 1, false, true, 7};
  EXPECT(typed.value == 1 && !typed.local && typed.has_key && typed.key_hash == 7);
  EXPECT(Staleness{"region", 1ms, 2ms}.age_of_all == 2ms && !Member{}.lag_known &&
         Stats{}.reserve_bytes == 0);
}

void configuration() {
  EXPECT(parse_size("2KiB") == 2048 && parse_duration("1m30s") == 90s);
  Options options = options_from_env({.ttl = 1s});
  set_option(options, "ttl_jitter", "0.25");
  check_options(options);
  EXPECT(options.ttl_jitter == 0.25 && std::ranges::count(option_names(), "snapshot_dir") == 1);
  EXPECT(throws<std::invalid_argument>([&] { set_option(options, "unknown", "1"); }));
}

void reads_and_writes() {
  Cache cache;
  const WriteToken token = cache.set("a", "1", 30s);
  cache.set_many({{"b", "2"}, {"c", "3"}}, {.tags = {"red"}});
  EXPECT(cache.wait_ready(1s) && cache.health().warm && cache.wait_applied(token, 0s) && cache.drain(1s));
  EXPECT(is(cache.fetch("a"), "1") && !cache.fetch("absent") && is(cache.fetch({"abc", 1}), "1"));
  EXPECT(is(cache.fetch_many({"a", "b"})[1], "2") && is(cache.fetch_many(Strings{"c"})[0], "3"));
  EXPECT(cache.read("a", [](std::string_view value) { EXPECT(value == "1"); }));
  const auto append = [](std::optional<std::string_view> held) {
    return std::string{held.value_or("")} + '!';
  };
  EXPECT(cache.update("a", append, {.keep_ttl = true}) && is(cache.get("a"), "1!") && cache.ttl("a") <= 30s);
  cache.erase_tag("red");
  EXPECT(!cache.contains("b") && cache.why("b").state == Why::State::tag_erased);

  std::size_t listed = 0;
  for (Cursor cursor{0}; !cursor.done();) listed += cache.scan(cursor, 10, "a").size();
  EXPECT(listed == 1);
  std::atomic<std::uint64_t> erased{0};
  Subscription subscription = cache.watch({"a"}, [&](const Event& event) { erased = event.key_hash; });
  cache.erase_many({"a", "b"});
  EXPECT(eventually([&] { return erased == cache.hash("a"); }));
  subscription.reset();

  const std::array<NamedCache, 1> named{{{"name", cache}}};
  EXPECT(prometheus_text(cache).find("geolru_hits_total") != std::string::npos);
  EXPECT(prometheus_text(named).find("\"name\"") != std::string::npos);
  EXPECT(std::string_view{prometheus_content_type}.starts_with("text/plain"));
}

void loads() {
  const auto clock = std::make_shared<ManualClock>();
  Cache cache{{.empty_ttl = 5s, .clock = clock}};
  EXPECT(is(cache.get_or_load(
                "plain", [] { return "1"; }, 1h),
            "1"));
  EXPECT(!cache.get_or_load("none", [] { return std::optional<std::string>{}; }));
  EXPECT(cache.why("none").state == Why::State::absent);
  const SetOptions options{.ttl = 10s, .refresh_after = 2s, .stale_if_error = 1h};
  EXPECT(is(cache.get_or_load(
                "row",
                [] {
                  return Loaded{"old", {.tags = {"red"}}};
                },
                options),
            "old"));
  clock->advance(3s);
  EXPECT(is(cache.get_or_load(
                "row", [] { return "new"; }, options),
            "new"));
  clock->advance(20s);
  const auto fail = []() -> std::string { throw std::runtime_error{"down"}; };
  EXPECT(is(cache.get_or_load("row", fail, options), "new") && clock->elapsed() == 23s);
  const auto many = [](const Strings& keys) { return std::map<std::string, Loaded>{{keys[0], {"2"}}}; };
  EXPECT(is(cache.get_or_load_many({"plain", "second"}, many)[1], "2"));
  const Stats stats = cache.stats();
  EXPECT(stats.loads_refreshing == 1 && stats.stale_served == 1 && stats.loads_not_stored == 0);
}

struct Task {
  struct promise_type {
    static Task get_return_object() { return {}; }
    static std::suspend_never initial_suspend() { return {}; }
    static std::suspend_never final_suspend() noexcept { return {}; }
    static void return_void() {}
    static void unhandled_exception() { std::terminate(); }
  };
};

void load_one(std::string_view /*key*/, LoadPromise promise) { promise.set_value("1"); }

Task await_all(Cache& cache, std::atomic<int>& done) {
  const std::optional<Value> loaded = co_await co_get_or_load(cache, "awaited", &load_one);
  const std::optional<Value> fetched = co_await co_fetch(cache, "awaited");
  const std::array<std::string_view, 1> keys{"awaited"};
  const Values all = co_await co_fetch_many(cache, keys);
  done += is(loaded, "1") && is(fetched, "1") && is(all[0], "1") ? 1 : 0;
}

void asynchronous_calls() {
  std::atomic<int> done{0};
  Cache cache;
  const auto count = [&](bool is_right) { done += is_right ? 1 : 0; };
  cache.get_or_load_async("a", &load_one,
                          [&](const std::optional<Value>& value, const std::exception_ptr& error) {
                            count(is(value, "1") && !error);
                          });
  EXPECT(eventually([&] { return done == 1; }));
  cache.fetch_async("a", [&](const std::optional<Value>& value) { count(is(value, "1")); });
  cache.fetch_many_async({"a", "b"}, [&](const Values& values) { count(is(values[0], "1") && !values[1]); });
  await_all(cache, done);
  EXPECT(eventually([&] { return done == 4; }));
}

void typed_calls() {
  Cache cache;
  TypedCache<int> numbers{cache, "n:"};
  numbers.set("a", 1, 30s);
  EXPECT(numbers.update("a", [](std::optional<int> held) { return held.value_or(0) + 1; }));
  EXPECT(numbers.fetch("a") == 2 && numbers.fetch_many({"a", "b"})[0] == 2);
  EXPECT(numbers.get_or_load("b", [] { return TypedLoaded<int>{3, {.tags = {"red"}}}; }) == 3);
  numbers.erase_tag("red");
  std::atomic<int> done{0};
  numbers.fetch_async("a", [&](std::optional<int> value) { done += value.value_or(0); });
  numbers.get_or_load_async(
      "b", [](std::string_view, TypedPromise<int> promise) { promise.set_value(40); },
      [&](std::optional<int> value, const std::exception_ptr&) { done += value.value_or(0); });
  EXPECT(eventually([&] { return done == 42; }));
  TypedCache<std::vector<float>> vectors{cache, "v:"};
  vectors.set("a", {1, 2});
  EXPECT(vectors.get("a") == std::vector<float>{1, 2});
}

}  // namespace

int main() {
  structs();
  configuration();
  reads_and_writes();
  loads();
  asynchronous_calls();
  typed_calls();
}
