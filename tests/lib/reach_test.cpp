// The reach of single calls, fetches that return entries, and the first reads of a node that is joining.
#include <array>
#include <cstring>
#include <future>

#include <geolru.h>
#include <geolru/config.hpp>
#include <geolru/typed.hpp>

#include "tests/lib/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::test {
namespace {

std::string address_of(Cache& cache) { return "127.0.0.1:" + std::to_string(Inspector::loop(cache).port()); }

/// `east` holds the keys "0" to "19" with the value "41". `west` holds one value, and has stubs of these keys.
struct Coasts {
  Cache east{{.region = "east", .listen = "127.0.0.1:0"}};
  Cache west;

  explicit Coasts(Reach reach)
      : west{{.capacity_entries = 1,
              .region = "west",
              .seeds = {address_of(east)},
              .fetch_timeout = 20s,
              .reach = reach}} {
    REQUIRE(west.wait_ready(20s));
    for (int i = 0; i < 20; ++i) east.set(std::to_string(i), "41", {.ttl = 1h, .tags = {"numbers"}});
    REQUIRE(west.wait_applied(east.set("last", ""), 20s));
    west.set("own", "");
  }

  std::vector<std::optional<FetchedEntry>> fetch_entries(std::span<const EntryRequest> requests) {
    std::promise<std::vector<std::optional<FetchedEntry>>> entries;
    auto result = entries.get_future();
    west.fetch_entries_async(
        requests, [done = std::move(entries)](auto fetched) mutable { done.set_value(std::move(fetched)); });
    return result.get();
  }
};

TEST_CASE("reach: a single call replaces the cache's option", "[lib][net]") {
  Coasts coasts{Reach::region};
  Cache& west = coasts.west;
  const auto load = [](std::string_view) { return std::optional<std::string>{"loaded"}; };
  CHECK_FALSE(west.fetch("0"));
  CHECK_FALSE(west.fetch_many({"0"}).front());
  CHECK(west.get_or_load("1", load) == "loaded");
  CHECK(west.stats().remote_fetches == 0);

  CHECK(west.fetch("0", {.reach = Reach::everywhere}) == "41");
  CHECK(west.fetch_many({"2"}, {.reach = Reach::everywhere}).front() == "41");
  CHECK(west.get_or_load("3", load, {.reach = Reach::everywhere}) == "41");
  CHECK(TypedCache<std::string>{west}.fetch("4", {.reach = Reach::everywhere}) == "41");
  const Stats stats = west.stats();
  CHECK(stats.remote_fetches == 4);
  CHECK(stats.remote_fetches_found == 4);
  CHECK(stats.fetch_wait_us > 0);
}

TEST_CASE("reach: its text is forgiving, and a wrong one is named", "[lib]") {
  Options options;
  set_option(options, "reach", " Region\r\n");
  CHECK(options.reach == Reach::region);
  CHECK_THROWS_WITH(set_option(options, "reach", "global"),
                    Catch::Matchers::ContainsSubstring("write automatic, region or everywhere"));
}

TEST_CASE("entries: one round returns TTLs and tags, also of values that evict each other", "[lib][net]") {
  Coasts coasts{Reach::everywhere};
  const std::array<EntryRequest, 5> requests{{{"0"}, {"1"}, {"own"}, {"2", {Reach::region}}, {"none"}}};
  const auto entries = coasts.fetch_entries(requests);
  for (const auto& entry : std::span{entries}.first(2)) {
    REQUIRE(entry);
    CHECK(entry->value == "41");
    CHECK((entry->ttl > 50min && entry->ttl <= 1h));
    CHECK(entry->expires - entry->written == 1h);
    CHECK(entry->tags == std::vector{coasts.west.tag_hash("numbers")});
  }
  CHECK((entries[2] && !entries[3] && !entries[4]));
  CHECK(coasts.west.stats().hits == 1);
  CHECK(coasts.west.stats().misses == 4);
}

TEST_CASE("entries: an update continues from an evicted entry, unless that was invalidated", "[lib][net]") {
  Coasts coasts{Reach::everywhere};
  Cache& west = coasts.west;
  const std::optional<FetchedEntry> fetched = west.fetch_entry("0", {.rewrites = true});
  REQUIRE(fetched);
  west.set("own", "");
  REQUIRE(west.presence("0") == KeyPresence::elsewhere);
  const int invalidation = GENERATE(0, 1, 2, 3);
  if (invalidation == 1) west.erase("0");
  if (invalidation == 2) west.erase_tag("numbers");
  if (invalidation == 3) west.clear();
  CHECK(west.is_current(*fetched) == (invalidation == 0));

  const auto count = [](std::optional<std::string_view> held) {
    return std::optional<std::string>{held ? "42" : "1"};
  };
  REQUIRE(west.update("0", *fetched, count, {.keep_ttl = true}));
  const std::optional<FetchedEntry> updated = west.peek("0");
  REQUIRE(updated);
  CHECK(updated->value == (invalidation == 0 ? "42" : "1"));
  CHECK((updated->expires == fetched->expires) == (invalidation == 0));
  CHECK(updated->tags.size() == (invalidation == 0 ? 1 : 0));
}

TEST_CASE("entries: presence tells held, erased and unknown keys apart without a fetch", "[lib][net]") {
  Coasts coasts{Reach::everywhere};
  coasts.west.erase("1");
  CHECK(coasts.west.presence("own") == KeyPresence::held);
  CHECK(coasts.west.presence("0") == KeyPresence::elsewhere);
  CHECK(coasts.west.presence("1") == KeyPresence::absent);
  CHECK(coasts.west.stats().fetches == 0);

  Cache neighbour{
      {.region = "east", .listen = "127.0.0.1:0", .seeds = {address_of(coasts.east)}, .copies = 1}};
  CHECK(eventually(
      [&] { return !neighbour.health().joining && neighbour.presence("none") == KeyPresence::unknown; }));
}

TEST_CASE("joining: the first fetch or load of a new node finds the cluster's value", "[lib][net]") {
  Cache seed{{.region = "east", .listen = "127.0.0.1:0"}};
  seed.set("session", "Ada");
  const Options options{.region = "west", .seeds = {address_of(seed)}, .fetch_timeout = 20s};
  CHECK(Cache{options}.fetch("session") == "Ada");
  CHECK(Cache{options}.fetch_many({"session"}).front() == "Ada");
  CHECK(Cache{options}.get_or_load("session",
                                   [](std::string_view) { return std::optional<std::string>{}; }) == "Ada");
}

TEST_CASE("reach: C takes it for fetches and loads, and refuses an unknown one", "[lib]") {
  geolru_cache* cache = nullptr;
  REQUIRE(geolru_open(nullptr, &cache) == GEOLRU_OK);
  geolru_entry_options* const options = geolru_entry_options_new();
  CHECK(geolru_entry_options_set(options, "reach", "region") == GEOLRU_OK);
  CHECK(geolru_entry_options_set(options, "reach", "far") == GEOLRU_ERROR_ARGUMENT);
  CHECK(geolru_entry_options_set(options, "ttl", "1h") == GEOLRU_OK);
  CHECK(geolru_set_with(cache, "k", 1, "v", 1, options, nullptr) == GEOLRU_OK);
  geolru_value* value = nullptr;
  std::int64_t ttl_ms = 0;
  CHECK(geolru_fetch_entry(cache, "k", 1, {GEOLRU_REACH_REGION, false}, &value, &ttl_ms) == GEOLRU_OK);
  CHECK((ttl_ms > 3'000'000 && ttl_ms <= 3'600'000));
  geolru_value_free(value);
  const int unknown = 9;
  geolru_fetch_options bad{};
  std::memcpy(&bad.reach, &unknown, sizeof bad.reach);
  CHECK(geolru_fetch_with(cache, "k", 1, bad, &value) == GEOLRU_ERROR_ARGUMENT);
  geolru_entry_options_free(options);
  geolru_close(cache);
}

}  // namespace
}  // namespace geolru::test
