// The work that evicting writes batch or leave for later: stubs, their erasure, and the room for large values.
#include <thread>

#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

constexpr Origin self{7}, east{1};
constexpr Ms ttl{3'600'000};
constexpr std::size_t mib = std::size_t{1} << 20;

void set_keys(Store& store, int from, int to, std::size_t bytes = 1) {
  const std::string value(bytes, 'v');
  for (int i = from; i < to; ++i) store.set(std::to_string(i), value, ttl, at(0));
}

TEST_CASE("batching: each key has one slot with its last write, whenever its old stub is erased", "[store]") {
  const Eviction eviction = GENERATE(Eviction::lru, Eviction::sieve, Eviction::s3fifo);
  const std::uint64_t seed = GENERATE(1, 2);
  CAPTURE(eviction, seed);
  Random random{seed};
  Store store{{.capacity_entries = 200, .shards = 1, .eviction = eviction}, self};
  std::map<KeyHash, Stamp> last;
  std::string key = "0";
  for (int i = 1; i <= 4'000; ++i) {
    if (!random.one_in(3)) key = std::to_string(random.below(600));
    const KeyHash hash = store.hash(key);
    if (random.one_in(8) && last.contains(hash)) {
      REQUIRE(deliver(store, put_of(key, "old", hlc(0), east), at(i)) == Applied::unchanged);
    } else if (random.one_in(20)) {
      last[hash] = store.erase(key, at(i)).stamp;
    } else {
      last[hash] = store.set(key, "v", random.one_in(20) ? Ms{3} : ttl, at(i)).stamp;
    }
    if (random.one_in(200)) store.sweep(1'000, at(i));
    if (!random.one_in(100)) continue;
    std::size_t slots = 0;
    std::size_t outdated = 0;
    store.for_each([&](const Outgoing& slot) {
      ++slots;
      outdated += slot.meta.stamp == last.at(slot.meta.hash) ? 0 : 1;
    });
    REQUIRE(outdated == 0);
    REQUIRE(slots == last.size());
    REQUIRE(store.stats().live + store.stats().stubs == last.size());
    REQUIRE(store.check().empty());
  }
}

TEST_CASE("batching: concurrent writers and readers leave a full store sound", "[store][threads]") {
  const Eviction eviction = GENERATE(Eviction::lru, Eviction::sieve, Eviction::s3fifo);
  CAPTURE(eviction);
  Store store{{.capacity_bytes = 2 * mib, .shards = 2, .eviction = eviction}, self};
  std::atomic<int> wrong{0};
  {
    std::vector<std::jthread> threads;
    threads.reserve(4);
    for (std::uint64_t seed = 0; seed < 4; ++seed) {
      threads.emplace_back([&, seed] {
        Random random{seed};
        for (int i = 0; i < 4'000; ++i) {
          const std::string key = std::to_string(random.below(random.one_in(2) ? 300 : 20'000));
          if (const BlockRef found = store.get(key, at(0))) {
            wrong += found->value().starts_with(key + ":") ? 0 : 1;
            continue;
          }
          store.set(key, key + ":" + std::string(random.one_in(500) ? 150'000 : 400, 'v'), ttl, at(0));
          if (random.one_in(300)) store.sweep(100, at(0));
        }
      });
    }
  }
  CHECK(wrong == 0);
  CHECK(store.stats().evictions > 2'000);
  CHECK(store.stats().bytes <= 2 * mib);
  CHECK(store.check().empty());
}

TEST_CASE("batching: a large local cache keeps stubs for erases and expiries, but not for evictions",
          "[store]") {
  Store store{{.capacity_entries = 2'000, .replicated = false, .shards = 1}, self};
  set_keys(store, 0, 3'000);
  CHECK(store.stats().stubs == 0);

  Load load = store.begin_load("written", at(0));
  store.set("written", "v", ttl, at(0));
  store.erase("erased", at(0));
  store.set("expired", "v", Ms{1}, at(0));
  for (int i = 0; i < 10; ++i) store.sweep(1'000, at(5));
  set_keys(store, 3'000, 7'000);
  CHECK(store.explain("erased", at(5)).state == Explanation::State::erased);
  CHECK(store.explain("expired", at(5)).state == Explanation::State::expired);
  REQUIRE_FALSE(store.peek(store.hash("written")));
  CHECK_FALSE(store.finish_load(std::move(load), "written", "older", ttl, at(5)));
}

TEST_CASE("batching: a large value leaves its evictions to later calls, up to a limit", "[store][memory]") {
  constexpr std::size_t capacity = 8 * mib;
  Store store{{.capacity_bytes = capacity, .replicated = false}, self};
  set_keys(store, 0, 19'000, 400);
  const auto evicted_by = [&](auto call) {
    const std::uint64_t before = store.stats().evictions;
    call();
    REQUIRE(store.stats().bytes <= capacity);
    return store.stats().evictions - before;
  };
  REQUIRE(store.stats().evictions > 0);
  const auto set_large = [&](const char* key) { store.set(key, std::string(120'000, 'l'), ttl, at(0)); };
  CHECK(evicted_by([&] { set_large("first"); }) < 32);
  CHECK(evicted_by([&] { set_large("second"); }) > 200);
  SECTION("to writes") {
    CHECK(evicted_by([&] { set_keys(store, 17'900, 19'000, 400); }) > 200);
  }
  SECTION("to sweeps") {
    CHECK(evicted_by([&] { store.sweep(8'192, at(0)); }) > 200);
  }
  CHECK(evicted_by([&] { set_large("third"); }) < 32);
  CHECK(store.check().empty());
}

TEST_CASE("memory: a small cache holds at most 1.15 times its capacity and 4 MiB", "[store][memory]") {
  constexpr std::size_t capacity = 12 * mib;
  Store store{{.capacity_bytes = capacity}, self};
  Random random{1};
  std::size_t most = 0;
  for (const std::size_t bytes : {1'000, 60'000, 3'000, 200'000}) {
    for (std::size_t i = 0; i < capacity / bytes; ++i) {
      store.set(std::to_string(random.next()), std::string(bytes, 'v'), ttl, at(0));
      // Entries that stay in use are spread over all slabs.
      if (bytes == 1'000 && i % 40 == 0)
        store.set("kept" + std::to_string(i / 40), std::string(bytes, 'k'), ttl, at(0));
      if (i % (1 + 200'000 / bytes) != 0) continue;
      for (int kept = 0; kept < 320; ++kept)
        static_cast<void>(store.get("kept" + std::to_string(kept), at(0)));
      most = std::max(most, store.stats().resident_bytes);
    }
  }
  CHECK(most <= capacity / 100 * 115 + 4 * mib);
}

}  // namespace
}  // namespace geolru::crdt
