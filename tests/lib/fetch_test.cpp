// Fetches of more values than the engine, a send window or the cache itself holds.
#include <array>
#include <atomic>
#include <latch>

#include "tests/lib/async_support.hpp"

namespace geolru::test {
namespace {

using Texts = std::vector<std::string>;

/// Two regions of one node each. `east` holds every value, and `west` only has stubs for the keys in `missing`.
struct Regions {
  const std::string value = std::string(1'000, 'v');
  Cache east{{.region = "east", .listen = "127.0.0.1:0", .fetch_timeout = 20s}};
  Cache west;
  Texts missing;

  Regions(std::size_t west_entries, std::size_t keys)
      : west{{.capacity_entries = west_entries,
              .region = "west",
              .seeds = {"127.0.0.1:" + std::to_string(Inspector::loop(east).port())},
              .fetch_timeout = 20s}} {
    WriteToken last;
    for (std::size_t i = 0; i < west_entries + keys; ++i) last = east.set(std::to_string(i), value);
    REQUIRE(west.wait_applied(last, 20s));
    for (std::size_t i = 0; missing.size() < keys; ++i) {
      if (!west.contains(std::to_string(i))) missing.push_back(std::to_string(i));
    }
  }
};

TEST_CASE("fetch: more calls than the engine runs at once all find their values", "[lib][net]") {
  constexpr std::size_t keys = 6'000;
  std::atomic<std::size_t> ended{0}, found{0};
  Regions regions{5'000, keys};
  for (const std::string& key : regions.missing) {
    regions.west.fetch_async(key, [&](const std::optional<Value>& got) {
      found += got == regions.value ? 1 : 0;
      ++ended;
    });
  }
  CHECK(eventually([&] { return ended == keys; }));
  CHECK(found == keys);
}

TEST_CASE("fetch: one call returns more values than the cache and a send window hold", "[lib][net]") {
  Regions regions{10, 3'000};
  const auto values = regions.west.fetch_many(regions.missing);
  CHECK(std::ranges::count_if(values, [&](const auto& got) { return got == regions.value; }) == 3'000);
}

TEST_CASE("fetch: an asynchronous batch mixes unknown, remote and local keys", "[lib][net]") {
  Results results;
  Regions regions{10, 1};
  regions.west.set("own", "v");
  regions.west.fetch_many_async(std::array<std::string_view, 3>{"unknown", regions.missing[0], "own"},
                                [&](const std::vector<std::optional<Value>>& values) {
                                  for (const auto& each : values) results.callback()(each);
                                });
  CHECK(results.await(3) == Texts{"nothing", regions.value, "v"});
}

TEST_CASE("fetch: a reader that runs late gets an evicted value, but not an invalidated one", "[lib][net]") {
  Results results;
  std::latch is_blocked{1}, may_go_on{1};
  Regions regions{10, 2};
  Cache& west = regions.west;
  // The call begins while east's loop stands still, so that it cannot end on this thread.
  const auto fetch = [&](const std::string& key, FetchCallback done) {
    Inspector::loop(regions.east).with_engine([&](auto&, auto) { west.fetch_async(key, std::move(done)); });
  };
  fetch(regions.missing[0], [&](const std::optional<Value>&) {
    is_blocked.count_down();
    may_go_on.wait();
  });
  is_blocked.wait();
  const std::string& key = regions.missing[1];
  fetch(key, results.callback());
  CHECK(eventually([&] { return west.stats().fetches_found == 2; }));

  std::string expected = "nothing";
  SECTION("evicted") { expected = regions.value; }
  SECTION("erased") { west.erase(key); }
  SECTION("overwritten") {
    west.set(key, expected = "later");
    REQUIRE(
        eventually([&] { return regions.east.contains(key) && regions.east.get(key)->view() == "later"; }));
  }
  SECTION("cleared") { west.clear(); }
  for (int i = 0; west.contains(key); ++i) west.set("other" + std::to_string(i), "v");
  may_go_on.count_down();
  CHECK(results.await(1) == Texts{expected});
}

}  // namespace
}  // namespace geolru::test
