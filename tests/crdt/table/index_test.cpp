#include "crdt/table/index.hpp"

#include <map>
#include <string>

#include "crdt/register.hpp"
#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

/// An index of blocks whose keys say where they lie.
class Entries {
 public:
  explicit Entries(unsigned place_bits = 64) : place_bits_{place_bits} {}
  ~Entries() {
    for (const auto& [key, block] : blocks_) block->release();
  }

  [[nodiscard]] Place place_of(std::string_view key) const {
    const auto place = static_cast<std::uint64_t>(placement_.place_of(hash_key(key, 0)));
    return Place{place_bits_ == 64 ? place : place >> (64 - place_bits_) << (64 - place_bits_)};
  }
  [[nodiscard]] Place place_of(const Block& block) const { return place_of(block.key()); }
  [[nodiscard]] Index::Cell find(const std::string& key) const {
    return index.find(place_of(key), [&](const Block& block) { return block.has_key(key); });
  }
  [[nodiscard]] const Block* look_up(const std::string& key) const {
    return Index::look_up(index.probe_for(place_of(key)), place_of(key), key);
  }

  void put(const std::string& key) {
    if (index.is_full() || index.is_rebuilding()) rebuild();
    Block* const block = Block::make(key, "v");
    if (const Index::Cell cell = find(key)) {
      index.replace(cell, place_of(key), block);
      blocks_[key]->release();
    } else {
      index.insert(place_of(key), block);
    }
    blocks_[key] = block;
  }
  void rebuild() {
    (void)index.rebuild(
        index.groups_wanted(), step, [&](const Block& block) { return place_of(block); },
        [](std::size_t, std::size_t) {});
  }
  void erase(const std::string& key) {
    const auto it = blocks_.find(key);
    if (it == blocks_.end()) return;
    index.erase(find(key), place_of(key));
    it->second->release();
    blocks_.erase(it);
  }
  void check(std::uint64_t keys) const {
    REQUIRE(index.is_sound([&](const Block& block) { return place_of(block); }));
    REQUIRE(index.size() == blocks_.size());
    for (std::uint64_t i = 0; i < keys; ++i) {
      const auto it = blocks_.find(std::to_string(i));
      REQUIRE(look_up(std::to_string(i)) == (it == blocks_.end() ? nullptr : it->second));
    }
  }

  Index index;
  std::size_t step = Index::groups_per_step;

 private:
  Placement placement_{5};
  unsigned place_bits_;
  std::map<std::string, Block*> blocks_;
};

TEST_CASE("index: finds what is in it and nothing else, however it grows and shrinks", "[index]") {
  for (const unsigned place_bits : {64u, 3u}) {
    Entries entries{place_bits};
    Random random{place_bits};
    for (int round = 0; round < 40; ++round) {
      const bool fills = random.one_in(2);
      for (int i = 0; i < 50; ++i) {
        const std::string key = std::to_string(random.below(600));
        random.one_in(fills ? 4 : 2) ? entries.erase(key) : entries.put(key);
      }
      entries.check(600);
    }
  }
}

TEST_CASE("index: a rebuild in steps misses no change that is made between them", "[index]") {
  Entries entries;
  entries.step = 2;
  Random random{1};
  int between_steps = 0;
  for (int i = 0; i < 2'000; ++i) {
    const std::string key = std::to_string(random.below(600));
    const bool was_rebuilding = entries.index.is_rebuilding();
    between_steps += was_rebuilding;
    random.one_in(4) ? entries.erase(key) : entries.put(key);
    if (i % 20 == 0 || was_rebuilding != entries.index.is_rebuilding()) entries.check(600);
  }
  CHECK(between_steps > 100);
}

TEST_CASE("index: a resync or a new life may begin between the steps of a rebuild", "[index]") {
  // So many entries make a table of more than one step grow.
  Entries entries;
  int count = 0;
  while (!entries.index.is_rebuilding()) entries.put(std::to_string(count++));
  Store store{one_shard(), Origin{7}};
  const auto take = [&](int end, Confirming part) {
    for (int i = 0; i < end; ++i)
      deliver(store, put_of(std::to_string(i), "v", hlc(0), Origin{1}), at(0), {.confirms = part});
  };
  take(count, {});
  if (GENERATE(false, true)) {
    store.begin_from_nothing(Origin{8}, at(0));
    store.sweep(1 << 20, at(0));
  }
  const Confirming part = store.begin_confirming();
  take(count + 10, part);
  ScanPoint point;
  REQUIRE(store.drop_unconfirmed(hlc(1), {{part, part}}, point, 1 << 20));
  CHECK(store.stats().live == count + 10u);
  CHECK(store.check() == "");
}

TEST_CASE("index: no end of it gets overfull while all entries go", "[index]") {
  constexpr int count = 8'000;
  Store store{{.capacity_entries = count, .shards = 1}, Origin{7}};
  const auto set = [&](int i) { store.set(std::to_string(i), "v", Ms{60'000}, at(0)); };
  for (int i = 0; i < count; ++i) set(i);
  SECTION("for new ones") {
    store.clear(at(0));
    for (int i = 0; i < count; ++i) set(count + i);
  }
  SECTION("by the sweep") {
    store.clear(at(0));
    while (store.stats().live > count / 5) store.sweep(16, at(0));
  }
  SECTION("at the end of a resync") {
    for (ScanPoint point; store.stats().live > count / 5; store.sweep(16, at(0)))
      REQUIRE_FALSE(store.drop_unconfirmed(hlc(1), {}, point, 100));
  }
  CHECK(store.check() == "");
}

TEST_CASE("index: no end of it gets overfull after a resync that was given up", "[index]") {
  Store store{one_shard(), Origin{7}};
  const std::size_t entries =
      GENERATE(8'000u, 20'000u);  // A table that is rebuilt at once, and one in steps.
  for (std::size_t i = 0; i < entries; ++i) store.set(std::to_string(i), "v", Ms{60'000}, at(0));
  for (ScanPoint point; store.stats().live > entries * 3 / 20;)
    REQUIRE_FALSE(store.drop_unconfirmed(hlc(1), {}, point, 100));
  store.end_confirming();
  store.sweep(1 << 20, at(0));
  CHECK(store.check() == "");
}

TEST_CASE("index: it does not shrink during a resync", "[index]") {
  Store store{one_shard(), Origin{7}};
  for (int i = 0; i < 8'000; ++i) store.set(std::to_string(i), "v", Ms{60'000}, at(0));
  deliver(store, put_of("k", "v", hlc(0), Origin{1}), at(0), {.confirms = store.begin_confirming()});
  for (int i = 500; i < 8'000; ++i) store.erase(std::to_string(i), at(0));
  const auto sweep_frees_bytes = [&] {
    const std::size_t before = store.stats().bytes;
    store.sweep(1 << 20, at(0));
    return store.stats().bytes < before;
  };
  CHECK_FALSE(sweep_frees_bytes());
  store.end_confirming();
  CHECK(sweep_frees_bytes());
}

TEST_CASE("index: a write pays for one step of a growth, not for all of it", "[index]") {
  Store store{one_shard(), Origin{7}};
  std::size_t added_max = 0;
  for (int i = 0; i < 50'000; ++i) {
    const std::size_t before = store.unused_bytes();
    store.set(std::to_string(i), "v", Ms{60'000}, at(0));
    added_max = std::max(added_max, before - store.unused_bytes());
  }
  CHECK(added_max < Index::groups_per_step / 3 * line_bytes);
}

TEST_CASE("placement: the order of a store's entries and stubs differs with the secret", "[index]") {
  const bool erases = GENERATE(false, true);
  const auto order_with = [&](std::uint64_t secret) {
    Store store{{.placement_secret = secret, .shards = 4}, Origin{7}};
    for (int i = 0; i < 50; ++i)
      erases ? store.erase(std::to_string(i), at(0)) : store.set(std::to_string(i), "v", Ms{1}, at(0));
    std::vector<KeyHash> order;
    store.for_each([&](const Outgoing& held) { order.push_back(held.meta.hash); });
    return order;
  };
  CHECK(order_with(1) == order_with(1));
  CHECK(order_with(1) != order_with(2));
}

TEST_CASE("index: finds what is in it also where more passed by a group than it can count", "[index]") {
  Entries entries{1};
  for (int i = 0; i < 1'000; ++i) entries.put(std::to_string(i));
  entries.check(1'000);
  for (int i = 0; i < 990; ++i) entries.erase(std::to_string(i));
  entries.check(1'000);
}

TEST_CASE("index: groups are in the order of places, and each entry belongs to one", "[index]") {
  Entries entries;
  for (int i = 0; i < 1'000; ++i) entries.put(std::to_string(i));
  const Index& index = entries.index;
  std::size_t met = 0;
  for (std::size_t group = 0; group < index.groups(); ++group) {
    const Place begin = index.begin_of(group);
    REQUIRE(index.home_of(begin) == group);
    if (group > 0) REQUIRE(index.home_of(Place{static_cast<std::uint64_t>(begin) - 1}) == group - 1);
    index.visit_range({begin, index.begin_of(group + 1)}, [&](const Index::Cell& cell) {
      if (index.home_of(entries.place_of(*cell.block())) == group) ++met;
    });
  }
  REQUIRE(index.begin_of(index.groups()) == Place{});
  REQUIRE(met == 1'000);
}

TEST_CASE("placement: a bijection that differs with the secret", "[index]") {
  Random random{1};
  for (const std::uint64_t secret : {0u, 1u, 77u}) {
    const Placement placement{secret};
    for (int i = 0; i < 1'000; ++i) {
      const KeyHash hash{random.next()};
      REQUIRE(placement.hash_at(placement.place_of(hash)) == hash);
      REQUIRE(placement.place_of(hash) != Placement{secret + 1}.place_of(hash));
    }
  }
}

TEST_CASE("placement: hashes that agree in half of their bits are spread like others", "[index]") {
  const Placement placement{0x5eed};
  for (const unsigned shift : {0u, 32u}) {
    std::map<std::uint64_t, int> of_slice;
    for (std::uint64_t i = 0; i < 30'000; ++i)
      ++of_slice[static_cast<std::uint64_t>(placement.place_of(KeyHash{i << shift})) >> 54];
    REQUIRE(of_slice.size() > 1'000);
    for (const auto& [slice, count] : of_slice) REQUIRE(count < 120);  // 29 on average
  }
}

TEST_CASE("placement: keys whose hashes agree in half of their bits crowd no part of a store", "[index]") {
  constexpr std::uint64_t count = 30'000;
  const unsigned shift = GENERATE(0u, 32u);
  Store store{{.placement_secret = 0x5eed, .shards = 1}, Origin{7}};
  const auto key = [&](std::uint64_t i) {
    return key_with_hash(store.options().hash_seed, KeyHash{i << shift});
  };
  REQUIRE(store.hash(key(count)) == KeyHash{count << shift});
  for (std::uint64_t i = 1; i <= count; ++i) store.set(key(i), "v", Ms{60'000}, at(0));
  CHECK(store.stats().live == count);
  REQUIRE(store.check() == "");  // It finds a group that too many look-ups pass by.
  for (std::uint64_t i = 1; i <= count; ++i) store.erase(key(i), at(0));
  CHECK(store.stats().stubs == count);
  CHECK(store.check() == "");
}

TEST_CASE("placement: hashes that agree in any 49 bits in a row are spread over the shards", "[index]") {
  const Placement placement{0x5eed};
  for (int turn = 0; turn < 64; ++turn) {
    std::vector<int> of_shard(limits::shards_max);
    for (std::uint64_t i = 0; i < 30'000; ++i)
      ++of_shard[static_cast<std::uint64_t>(placement.place_of(KeyHash{std::rotl(i, turn)})) %
                 of_shard.size()];
    CAPTURE(turn);
    REQUIRE(std::ranges::max(of_shard) < 700);  // 469 on average
  }
}

TEST_CASE("index: one that has become sparse is made smaller, and is not sparse or full then", "[index]") {
  Entries entries;
  for (int i = 0; i < 5'000; ++i) entries.put(std::to_string(i));
  REQUIRE_FALSE(entries.index.is_sparse());
  const std::size_t before = entries.index.bytes();
  for (int i = 300; i < 5'000; ++i) entries.erase(std::to_string(i));
  REQUIRE(entries.index.is_sparse());
  entries.rebuild();
  entries.check(5'000);
  CHECK(entries.index.bytes() < before / 8);
  CHECK_FALSE(entries.index.is_sparse());
  CHECK_FALSE(entries.index.is_full());
}

}  // namespace
}  // namespace geolru::crdt
