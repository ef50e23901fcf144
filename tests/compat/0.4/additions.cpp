// tests/compat/0.4/additions.cpp – uses the members and calls that version 0.4 added, and a follower.
// The structs are initialised by position, so a new member compiles and passes only if it comes last.
#include <geolru/cache.hpp>
#include <geolru/config.hpp>
#include <geolru/testing.hpp>
#include <geolru/typed.hpp>

#include <algorithm>
#include <atomic>
#include <limits>
#include <stdexcept>

#include "../expect.hpp"

using namespace geolru;
using namespace std::chrono_literals;

namespace {

using Held = std::optional<std::string_view>;
using Outcome = Decided::Outcome;
using Wall = std::chrono::system_clock;

bool is(const std::optional<Value>& value, std::string_view text) { return value && value->view() == text; }

void structs() {
  for (const bool flag : {false, true}) {
    const Options o{1,    2,     3ms,           4ms,  nullptr, "",   "",   "",   "",      "",
                    {},   5ms,   6ms,           7ms,  {},      8ms,  {},   {},   {},      {},
                    9,    10ms,  "file",        11ms, 12ms,    13ms, 0.5,  true, nullptr, "snapshots",
                    14ms, false, Reach::region, true, false,   15ms, 0.25, flag, !flag,   16};
    EXPECT(o.source_lag == 15ms && o.verify_share == 0.25 && o.follower_bytes == 16);
    EXPECT(o.follow == flag && o.serve_followers == !flag);
  }
  const Options defaults;
  EXPECT(defaults.source_lag == 0ms && defaults.verify_share == 0 && defaults.follower_bytes == 0);
  EXPECT(!defaults.follow && !defaults.serve_followers);
  const SetOptions s{1ms, 2ms, 3ms, 4ms, 5ms, {"tag"}, false, Reach::everywhere, true, 6ms, 0.5};
  EXPECT(s.source_lag == 6ms && s.verify_share == 0.5);

  const Wall::time_point time{7s};
  const Loaded loaded{"value", {}, true, time};
  const TypedLoaded<int> typed{1, {}, time};
  EXPECT(loaded.as_of == time && typed.as_of == time && !Loaded{}.as_of);
  const auto is_short = [](std::string_view value) { return value.size() < 2; };
  const AtomicOptions a{{}, 2ms, false, false, false, false, false, false, is_short, true};
  EXPECT(a.can_read("a") && a.is_followed);
  const EntryChange change{EntryChange::Kind::set, "value", false, 3, time};
  EXPECT(change.expires == time);
  const LoadReport report{LoadReport::Outcome::refresh_due, std::nullopt, nullptr, true};
  EXPECT(report.is_verification);
  const Health health{true, true, {}, true, false, 3, "name"};
  EXPECT(health.followers == 3 && health.member == "name");
}

void configuration() {
  Options options;
  set_option(options, "source_lag", "2s");
  set_option(options, "verify_share", "25%");
  set_option(options, "follow", "true");
  set_option(options, "serve_followers", "true");
  set_option(options, "follower_bytes", "2MiB");
  EXPECT(options.source_lag == 2s && options.verify_share == 0.25 && options.follower_bytes == 2 << 20);
  EXPECT(options.follow && options.serve_followers);
}

/// A result is returned but not stored if its source may lack the commit of the key's last erase.
void lagging_sources(Cache& cache) {
  const auto as_of = [](Wall::time_point time) {
    return [time](std::string_view) { return Loaded{.value = "row", .as_of = time}; };
  };
  const auto plain = [](std::string_view) { return std::string{"row"}; };
  TypedCache<int> numbers{cache, "lagging:"};
  cache.erase_many({"stated", "bounded", "lagging:typed"});
  EXPECT(is(cache.get_or_load("stated", as_of(Wall::now() - 1min)), "row"));
  EXPECT(is(cache.get_or_load("bounded", plain, {.source_lag = 1min}), "row"));
  EXPECT(numbers.get_or_load("typed", [](std::string_view) {
    return TypedLoaded<int>{.value = 7, .as_of = Wall::now() - 1min};
  }) == 7);
  EXPECT(eventually([&] { return cache.stats().loads_behind == 3; }));
  EXPECT(!cache.contains("stated") && !cache.contains("bounded") && !numbers.contains("typed"));

  EXPECT(is(cache.get_or_load("never erased", as_of(Wall::now() - 1min)), "row"));
  EXPECT(eventually([&] { return cache.contains("never erased"); }));
  EXPECT(throws<std::invalid_argument>([&] { (void)cache.get_or_load("bad", plain, {.source_lag = -1s}); }));
}

void verification() {
  Cache cache{{.verify_share = 1}};
  const auto loader = [](std::string_view) { return std::string{"row"}; };
  EXPECT(
      eventually([&] { return is(cache.get_or_load("key", loader), "row") && cache.stats().verifications; }));
  EXPECT(cache.stats().verify_mismatches == 0);
  EXPECT(throws<std::invalid_argument>([&] { (void)cache.get_or_load("bad", loader, {.verify_share = 2}); }));
}

void asynchronous_writes(Cache& cache) {
  TypedCache<int> numbers{cache, "async:"};
  std::atomic<int> done = 0;
  const auto count = [&done](WriteToken token) { done += token != WriteToken{}; };
  cache.set_async("kept", "value", WriteCallback{count}, {.ttl = 1min});
  cache.set_async("erased", "value", count);
  cache.erase_async("erased", count);
  numbers.set_async("kept", 7, count, {.ttl = 1min});
  numbers.set_async("erased", 7, count);
  numbers.erase_async("erased", count);
  cache.wait_async(cache.set("awaited", "value"), WaitFor{}, 30s, [&done](bool has_all) { done += has_all; });
  EXPECT(eventually([&] { return done == 7; }));
  EXPECT(is(cache.get("kept"), "value") && cache.ttl("kept") <= 61s && !cache.get("erased"));
  EXPECT(numbers.get("kept") == 7 && !numbers.get("erased"));
}

void atomic_calls_with_a_ttl(Cache& cache) {
  TypedCache<int> numbers{cache, "typed:"};
  EXPECT(cache.add("added", "value", 1min) && is(cache.increment("sum", 2, 60s).value, "2"));
  EXPECT(cache.modify(
      "changed", [](Held) { return std::optional<std::string>{"value"}; }, 1min));
  EXPECT(numbers.add("added", 1, 1min) && numbers.increment("sum", 2, 60s).value == 2);
  EXPECT(numbers
             .modify(
                 "changed", [](std::optional<int>) { return std::optional{3}; }, 1min)
             .value == 3);
  for (const char* key : {"added", "sum", "changed", "typed:added", "typed:sum", "typed:changed"})
    EXPECT(cache.ttl(key) > 0s && cache.ttl(key) <= 61s);
}

void calls_for_bindings() {
  Cache cache;
  cache.set("key", "value");
  std::string seen;
  EXPECT(cache.read(
      "key", [&](std::string_view value) { seen = value; }, [&] { seen = "waited"; }));
  EXPECT(seen == "value");
  EXPECT(cache.take("key", {.can_read = [](std::string_view) { return false; }}).outcome ==
         Outcome::declined);

  std::atomic<int> done = 0;
  const auto expecting = [&done](Outcome wanted) {
    return [&done, wanted](std::optional<std::int64_t> sum, Decided decided) {
      done += decided.outcome == wanted && sum.has_value() == (wanted == Outcome::written);
    };
  };
  Cache still{{.clock = std::make_shared<ManualClock>()}};  // Both counts fall into one window.
  still.count_checked_async("rate", std::numeric_limits<std::int64_t>::max(), 1h,
                            expecting(Outcome::written));
  still.count_checked_async("rate", 1, 1h, expecting(Outcome::declined));
  EXPECT(eventually([&] { return done == 2; }));
}

void follower() {
  Cache member{{.name = "lasting", .listen = "127.0.0.1:0", .serve_followers = true}};
  Cache cache{{.seeds = {member.members().front().address}, .follow = true, .follower_bytes = 2 << 20}};
  EXPECT(cache.wait_ready(30s) && cache.health().member == "lasting" && member.health().member.empty());
  EXPECT(eventually([&] { return member.health().followers == 1 && member.stats().followers == 1; }));
  EXPECT(cache.stats().capacity_bytes == 2 << 20);

  EXPECT(cache.confirm(cache.set("key", "first")) && is(member.get("key"), "first"));
  EXPECT(is(cache.get("key"), "first") && cache.peek("key"));
  member.set("key", "second");
  EXPECT(eventually([&] { return is(cache.fetch("key"), "second"); }));
  cache.erase("key");
  EXPECT(!member.get("key") && !cache.get("key"));
  lagging_sources(cache);
  asynchronous_writes(cache);
  atomic_calls_with_a_ttl(cache);
  EXPECT(is(member.get("sum"), "2") && cache.drain(30s));

  member.close();
  EXPECT(eventually([&] { return !cache.health().ready; }));
  EXPECT(std::ranges::count(cache.health().problems, "no_member", &Problem::code) == 1);
  EXPECT(!cache.peek("sum"));
}

}  // namespace

int main() {
  structs();
  configuration();
  Cache local;
  lagging_sources(local);
  asynchronous_writes(local);
  atomic_calls_with_a_ttl(local);
  verification();
  calls_for_bindings();
  follower();
}
