#include <malloc.h>

#include <cmath>
#include <cstdlib>
#include <map>
#include <random>
#include <string>
#include <thread>
#include <vector>

#include "crdt/shard/shard.hpp"
#include "crdt/store/store_read.hpp"
#include "tests/bench/local/memory.hpp"
#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"
#include "tests/support/seed.hpp"

namespace geolru::crdt {
namespace {

constexpr Origin self{7};
constexpr Ms ttl{3'600'000};
constexpr std::size_t mib = std::size_t{1} << 20;

struct Sizes {
  double least, most;
};
// Small, then large, then small again: each leaves the memory of the one before in pieces.
constexpr Sizes phases[] = {
    {1, 40},       {60'000, 60'000}, {100, 100},     {10, 30'000},         {1'000, 1'000},
    {10, 200'000}, {4'000, 4'000},   {1'300, 1'300}, {300'000, 1'000'000}, {100, 1'000}};

}  // namespace

TEST_CASE("memory: whatever sizes follow each other, no more than 1.15 times the capacity is held",
          "[store][memory][slow][campaign]") {
  const std::uint64_t seed = geolru::tests::seed_of_run();
  CAPTURE(seed);
  std::mt19937_64 random{seed};
  const std::size_t capacity = 192 * mib;
  const double most = 1.15;
  Store store{{.capacity_bytes = capacity, .replicated = true}, self};
  std::map<std::string, std::pair<std::size_t, char>> model;
  for (const Sizes& sizes : phases) {
    CAPTURE(capacity, sizes.least, sizes.most);
    double held_most = 0;
    for (auto left = static_cast<double>(capacity); left > 0;) {
      const double at_random = static_cast<double>(random() >> 11) * 0x1p-53;
      const auto size = static_cast<std::size_t>(sizes.least * std::pow(sizes.most / sizes.least, at_random));
      left -= static_cast<double>(size + 60);
      const std::string key = "k" + std::to_string(random() % 100'000);
      const auto fill = static_cast<char>('a' + random() % 26);
      store.set(key, std::string(size, fill), ttl, at(0));
      model[key] = {size, fill};
      if (random() % 64 == 0)
        held_most = std::max(held_most, static_cast<double>(store.stats().resident_bytes));
    }
    CHECK(held_most <= most * static_cast<double>(capacity));
    CHECK(store.check().empty());
    for (int i = 0; i < 100; ++i) store.sweep(10'000, at(0));
    CHECK(static_cast<double>(store.stats().resident_bytes) <= (most - 0.05) * static_cast<double>(capacity));
  }
  std::size_t held = 0;
  for (const auto& [key, value] : model) {
    const auto found = value_at(store, key, at(0));
    if (!found) continue;
    ++held;
    REQUIRE(*found == std::string(value.first, value.second));
  }
  CHECK(held == store.stats().live);
}

TEST_CASE("memory: a small cache with all sizes keeps its recent values, and its bound", "[store][memory]") {
  const std::uint64_t seed = geolru::tests::seed_of_run();
  const std::size_t capacity = mib * GENERATE(1, 4, 8, 32);
  CAPTURE(seed, capacity);
  std::mt19937_64 random{seed};
  const std::size_t recent = capacity / mib * 32;  // These fill an eighth of the cache.
  Store store{{.capacity_bytes = capacity, .replicated = false}, self};
  std::size_t written = 0, dropped = 0, most = 0;
  const auto write = [&](std::size_t size) {
    store.set(std::to_string(++written), std::string(size, 'v'), ttl, at(0));
    dropped += written > recent && !store.ttl(std::to_string(written - recent), at(0));
    if (written % 16 == 0) most = std::max(most, store.stats().resident_bytes);
  };
  const auto any_size = [&] {
    return static_cast<std::size_t>(std::exp2(3 + 12 * static_cast<double>(random() >> 11) * 0x1p-53));
  };
  while (written < 20 * recent + 4'000) write(any_size());
  // The smaller of these sizes may borrow the blocks that the larger leaves.
  for (const std::size_t size : {16'000, 10'000}) {
    for (std::size_t i = 0; i < 8 * recent; ++i) write(i % 2 == 0 ? size : any_size() / 4);
  }
  CHECK(dropped == 0);
  CHECK(most <= capacity / 100 * 115 + 4 * mib);
}

TEST_CASE("memory: a small cache holds no slab for each size", "[store][memory]") {
  constexpr std::size_t capacity = mib / 2;
  Store store{{.capacity_bytes = capacity}, self};
  for (std::size_t size = 1; size < 16'000; size += size / 8 + 1)
    store.set(std::to_string(size), std::string(size, 'v'), ttl, at(0));
  CHECK(store.stats().resident_bytes >= store.stats().bytes);
  CHECK(store.stats().resident_bytes <= capacity);
}

TEST_CASE("memory: stubs that lie among values keep no area from going back", "[store][memory]") {
  constexpr std::size_t capacity = 32 * mib;
  Store store{{.capacity_bytes = capacity}, self};
  for (int i = 0; i < 300'000; ++i) {
    store.erase(std::to_string(i), at(i / 100));
    if (i % 10 == 0) store.set("v" + std::to_string(i), std::string(900 + i % 1'000, 'v'), ttl, at(i / 100));
  }
  for (int i = 0; i < 1'000; ++i)
    store.set("large" + std::to_string(i), std::string(60'000, 'l'), ttl, at(20'000));
  for (int i = 0; i < 100; ++i) store.sweep(10'000, at(20'000));
  CHECK(store.stats().pinned_bytes == 0);
  CHECK(store.stats().resident_bytes <= capacity / 100 * 110);
  CHECK(store.check().empty());
}

TEST_CASE("memory: the least capacity holds a small entry beside young stubs", "[store][memory]") {
  const std::size_t capacity = Store::capacity_min({});
  Store store{{.capacity_bytes = capacity}, self};
  for (int i = 0; i < 100; ++i) {
    store.set(std::to_string(i), "value", ttl, at(25 * i));
    REQUIRE(store.stats().bytes <= capacity);
    REQUIRE(value_at(store, std::to_string(i), at(25 * i)) == "value");
  }
}

TEST_CASE("expiry: the sweep goes on after the index has grown", "[store]") {
  Store store{one_shard(), self};
  for (int i = 0; i < 1'000; ++i) store.set(std::to_string(i), "v", Ms{1}, at(0));
  store.sweep(700, at(1));
  const std::uint64_t expired = store.stats().expirations;
  for (int i = 0; i < 2'000; ++i) store.set("new" + std::to_string(i), "v", ttl, at(1));
  store.sweep(200, at(1));
  CHECK(store.stats().expirations > expired);
}

TEST_CASE("clear: a look-up that began before a life from nothing does not serve what was cleared",
          "[store]") {
  Store store{one_shard(), self};
  store.set("cleared", "v", ttl, at(0));
  store.clear(at(0));
  const EpochDomain::Guard reading = store.begin_reading();
  const Store::Lookup begun = store.prepare(reading, "cleared");
  store.begin_from_nothing(Origin{8}, at(0));
  CHECK(store.find(reading, "cleared", begun, at(0)) == nullptr);
}

TEST_CASE("memory: a sweep frees a cleared entry that an eviction had spared", "[store][memory]") {
  const Arena::Owned arena{Arena::make(0)};
  EpochDomain readers{{.of_kind = {[](Retired& block, void*) noexcept { Block::of(block).release(); }}}};
  Reserve reserve{0};
  const ErasedTags erased_tags{0, 0, 0, std::nullopt};
  UnownedBudget copy_budget{0, 0, 1};
  Shard shard{{.retention = ttl}, readers, *arena, reserve, erased_tags, copy_budget};
  const Write write = put_of("k", "v", hlc(0), self);
  const LookupKey key{write.meta.hash, Placement{0}.place_of(write.meta.hash), "k"};
  const Block* const spared = shard.put(write.meta, key, {}, BlockRef{Block::make("k", "v")}, {});
  shard.clear({hlc(1), self});
  REQUIRE(shard.evict({.spare = spared}, at(1)) == 0);
  shard.sweep(at(1), 100);
  CHECK(shard.live() == 0);
}

TEST_CASE("memory: room that many small entries took up is there for large ones",
          "[store][memory][campaign]") {
  constexpr std::size_t capacity = 32 * mib;
  Store store{{.capacity_bytes = capacity, .replicated = false}, self};
  int small = 0;
  for (; store.stats().evictions == 0; small += 100) {
    for (int i = small; i < small + 100; ++i) store.set(std::to_string(i), "v", ttl, at(0));
  }
  const std::size_t before = store.stats().live;
  SECTION("that push them out") {
    for (int i = 0; i < 2'000; ++i)
      store.set("large" + std::to_string(i), std::string(60'000, 'l'), ttl, at(0));
    CHECK(store.stats().live * 60'000 > capacity / 100 * 95);
  }
  SECTION("as they are erased") {
    for (int i = 0; i < small; ++i) store.erase(std::to_string(i), at(0));
    for (int i = 0; i < 100; ++i) store.sweep(10'000, at(0));
    CHECK(store.stats().bytes < before);
  }
  CHECK(store.check().empty());
}

TEST_CASE("memory: what callers held moves once they let go of it, and stays in the cache",
          "[store][memory]") {
  Store store{{.capacity_bytes = 32 * mib}, self};
  std::vector<std::string> kept;
  std::vector<BlockRef> pinned;
  for (int i = 0; i < 200'000; ++i) {
    const std::string key = std::to_string(i);
    store.set(key, std::string(100, static_cast<char>('a' + i % 26)), ttl, at(0));
    if (i < 150'000 || i % 500 != 0) continue;
    kept.push_back(key);
    pinned.push_back(store.get(key, at(0)));
  }
  int written = 0;
  const auto found = [&] {
    std::size_t count = 0;
    for (std::size_t i = 0; i < kept.size(); ++i) {
      const BlockRef block = store.get(kept[i], at(0));
      if (!block) continue;
      ++count;
      if (!pinned.empty()) REQUIRE(block.get() == pinned[i].get());  // not moved
    }
    return count;
  };
  const auto write_large = [&](int count) {
    for (int i = 0; i < count; ++i) {
      if (i % 4 == 0) static_cast<void>(found());
      store.set("large" + std::to_string(written++), std::string(60'000, 'l'), ttl, at(0));
    }
  };
  write_large(1'000);
  const StoreStats before = store.stats();
  CHECK(before.pinned_bytes > 2 * mib);
  pinned.clear();
  write_large(10'000);
  CHECK(found() == kept.size());
  const StoreStats after = store.stats();
  CHECK(after.pinned_bytes <= before.pinned_bytes / 4);
  CHECK(after.resident_bytes <= after.capacity_bytes / 100 * 115);
  CHECK(store.check().empty());
}

TEST_CASE("memory: what callers hold is pinned, and stays as it was", "[store][memory]") {
  Store store{{.capacity_bytes = 32 * mib}, self};
  std::vector<BlockRef> pinned;
  for (int i = 0; i < 200'000; ++i) {
    const std::string key = std::to_string(i);
    store.set(key, std::string(100, static_cast<char>('a' + i % 26)), ttl, at(0));
    if (i % 500 == 0) pinned.push_back(store.get(key, at(0)));
  }
  for (int i = 0; i < 2'000; ++i)
    store.set("large" + std::to_string(i), std::string(60'000, 'l'), ttl, at(0));
  for (int i = 0; i < 100; ++i) store.sweep(10'000, at(0));
  const StoreStats stats = store.stats();
  CHECK(stats.pinned_bytes > 0);
  CHECK(stats.resident_bytes <= stats.capacity_bytes / 100 * 115 + stats.pinned_bytes);
  for (std::size_t i = 0; i < pinned.size(); ++i)
    REQUIRE(pinned[i]->value() == std::string(100, static_cast<char>('a' + i * 500 % 26)));
  pinned.clear();
  for (int i = 0; i < 100; ++i) store.sweep(10'000, at(0));
  CHECK(store.stats().pinned_bytes == 0);
  CHECK(store.check().empty());
}

TEST_CASE("memory: pinned areas take new entries before the system is asked for more", "[store][memory]") {
  Store store{{.capacity_bytes = 32 * mib}, self};
  std::vector<BlockRef> pinned;
  const auto fill = [&](std::size_t bytes, bool pins) {
    for (std::size_t i = 0; i < 48 * mib / bytes; ++i) {
      const std::string key = std::to_string(bytes) + ":" + std::to_string(i);
      store.set(key, std::string(bytes, 'v'), ttl, at(0));
      if (pins && i % 300 == 0) pinned.push_back(store.get(key, at(0)));
    }
  };
  fill(2'000, true);
  fill(60'000, false);
  REQUIRE(store.stats().pinned_bytes > 16 * mib);
  fill(3'000, false);
  CHECK(store.stats().resident_bytes < 46 * mib);
}

TEST_CASE("memory: one sweep does a bounded part of a round of compaction", "[store][memory]") {
  Store store{{.capacity_bytes = 32 * mib}, self};
  for (int i = 0; i < 12'000; ++i) store.set(std::to_string(i), std::string(2'000, 'v'), ttl, at(0));
  for (int i = 0; i < 12'000; i += 2) store.erase(std::to_string(i), at(0));
  const auto addresses = [&] {
    std::vector<const Block*> blocks;
    for (int i = 1; i < 12'000; i += 2) blocks.push_back(store.get(std::to_string(i), at(0)).get());
    return blocks;
  };
  const Store::Draft held[] = {store.draft("a", std::string(4 * mib, 'v')),
                               store.draft("b", std::string(4 * mib, 'v'))};
  const auto before = addresses();
  store.sweep(65'536, at(0));
  const auto after = addresses();
  std::size_t moved = 0;
  for (std::size_t i = 0; i < before.size(); ++i) moved += before[i] != after[i] ? 2'000 : 0;
  CHECK(moved > 0);
  CHECK(moved < 2 * mib);
}

TEST_CASE("memory: one sweep sifts a bounded part of many stubs", "[store][memory]") {
  Store store{{.max_ttl = ttl, .retained_for = ttl, .shards = 1}, self};
  for (int i = 0; i < 40'000; ++i) store.erase(std::to_string(i), at(i < 400 ? 0 : ttl.count()));
  store.sweep(2'000, at(ttl.count() * 3 / 2));
  CHECK(store.stats().stubs < 40'000);
  CHECK(store.stats().stubs > 39'800);
}

TEST_CASE("memory: the hand keeps its pace while stubs are sifted", "[store][memory]") {
  Store store{{.max_ttl = ttl, .retained_for = ttl, .shards = 1}, self};
  const int stubs = GENERATE(4'000, 40'000);
  for (int i = 0; i < stubs; ++i) store.erase(std::to_string(i), at(i < 400 ? 0 : ttl.count()));
  for (int i = 0; i < 1'000; ++i) store.set("k" + std::to_string(i), "v", Ms{1}, at(ttl.count()));
  store.sweep(2'500, at(ttl.count() * 3 / 2));
  CHECK(store.stats().live == 0);
}

TEST_CASE("memory: the sweep frees the retired blocks of a thread that rests", "[store][memory]") {
  Store store{{}, self};
  {
    const auto reading = store.begin_reading();
    std::jthread{[&] {
      for (int i = 0; i < 5; ++i) store.set("k", std::string(mib, 'v'), ttl, at(0));
    }}.join();
  }
  const std::size_t before = store.stats().resident_bytes;
  store.sweep(1, at(0));
  CHECK(before - store.stats().resident_bytes >= 4 * mib);
}

TEST_CASE("memory: an empty arena of 256 GiB takes few pages", "[memory]") {
  const std::size_t before = bench::untrimmed_resident_bytes();
  mallopt(M_PERTURB, 0);  // Meson makes the allocator write to all memory.
  const Arena::Owned arena{Arena::make(256 * 1024 * mib)};
  if (const char* const byte = std::getenv("MALLOC_PERTURB_")) mallopt(M_PERTURB, std::stoi(byte));
  CHECK(bench::untrimmed_resident_bytes() < before + 100 * mib);  // A sanitizer's shadow takes some.
}

}  // namespace geolru::crdt
