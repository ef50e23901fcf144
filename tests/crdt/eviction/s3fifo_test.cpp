#include "crdt/eviction/ghosts.hpp"

#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

struct WithS3Fifo {
  Store store;

  explicit WithS3Fifo(std::size_t entries, bool replicated = false, std::size_t shards = 1)
      : store{{.capacity_entries = entries,
               .replicated = replicated,
               .shards = shards,
               .eviction = Eviction::s3fifo},
              Origin{7}} {}

  /// Reads the keys, and sets those that miss.
  void request(const std::string& prefix, int count) {
    for (int i = 0; i < count; ++i) {
      const std::string key = prefix + std::to_string(i);
      if (!store.get(key, at(0))) store.set(key, "v", Ms{1'000}, at(0));
    }
  }
  int held(const std::string& prefix, int count) {
    int found = 0;
    for (int i = 0; i < count; ++i) found += store.ttl(prefix + std::to_string(i), at(0)) ? 1 : 0;
    return found;
  }
};

TEST_CASE("s3fifo: a scan evicts no entry that was read", "[eviction]") {
  const bool replicated = GENERATE(false, true);
  const auto [entries, shards] = GENERATE(std::pair{20, 1}, std::pair{500, 1}, std::pair{2'048, 4});
  CAPTURE(replicated, entries);
  WithS3Fifo cache{static_cast<std::size_t>(entries), replicated, static_cast<std::size_t>(shards)};
  for (int round = 0; round < 2; ++round) cache.request("read", entries / 2);
  cache.request("scanned", 3 * entries);
  CHECK(cache.held("read", entries / 2) == entries / 2);
  CHECK(cache.store.check().empty());
}

TEST_CASE("s3fifo: a key that returns soon after its eviction skips the small queue", "[eviction]") {
  WithS3Fifo cache{200};
  for (int round = 0; round < 2; ++round) cache.request("old", 200);
  cache.request("returns", 10);
  cache.request("between", 40);
  REQUIRE(cache.held("returns", 10) == 0);
  cache.request("returns", 10);
  cache.request("scanned", 400);
  CHECK(cache.held("returns", 10) == 10);
}

TEST_CASE("s3fifo: entries that are no longer read give way to those that are", "[eviction]") {
  const int entries = GENERATE(1, 2, 30, 400);
  CAPTURE(entries);
  WithS3Fifo cache{static_cast<std::size_t>(entries), entries >= 200};  // A local one would evict in pairs.
  for (int round = 0; round < 8; ++round) cache.request("old", entries);
  const int wanted = (entries + 1) / 2;
  for (int round = 0; round < 8; ++round) {
    cache.request("new", wanted);
    REQUIRE(cache.store.stats().live == static_cast<std::size_t>(entries));
  }
  CHECK(cache.held("new", wanted) == wanted);
}

TEST_CASE("s3fifo: the main queue keeps the entries that are still read", "[eviction]") {
  WithS3Fifo cache{400};
  for (int round = 0; round < 2; ++round) cache.request("popular", 100);
  for (int wave = 0; wave < 60; ++wave) {
    for (int round = 0; round < 2; ++round) cache.request("wave" + std::to_string(wave) + ":", 20);
    if (wave % 4 != 0) continue;
    REQUIRE(cache.held("popular", 100) == 100);
    cache.request("popular", 100);
  }
}

TEST_CASE("s3fifo: its queues count against the capacity, and stay bounded", "[eviction]") {
  WithS3Fifo cache{1'000};
  const std::size_t empty = cache.store.stats().bytes;
  for (int i = 0; i < 5'000; ++i) {
    cache.request("k", 1);
    cache.store.erase("k0", at(0));
  }
  CHECK(cache.store.stats().bytes > empty + 1'024);
  CHECK(cache.store.stats().bytes < empty + 4'096);
}

TEST_CASE("ghosts: recent keys are remembered once, and old ones are forgotten", "[eviction]") {
  Ghosts ghosts;
  ghosts.fit(1'000);
  Random random{1};
  std::vector<Place> places;
  while (places.size() < 5'000) ghosts.add(places.emplace_back(Place{random.next()}));
  const auto taken = [&](int first) {
    return std::count_if(places.begin() + first, places.begin() + first + 200,
                         [&](Place place) { return ghosts.take(place); });
  };
  CHECK(taken(0) <= 1);
  CHECK(taken(4'800) >= 195);
  CHECK(taken(4'800) == 0);
}

}  // namespace
}  // namespace geolru::crdt
