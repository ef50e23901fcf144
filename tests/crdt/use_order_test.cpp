// tests/crdt/use_order_test.cpp – the walk in order of use, and entries that change their owner.
#include "crdt/shard/use_order.hpp"

#include <map>
#include <string>

#include "crdt/store/store.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

constexpr WallMs walk_time{Ms{1'700'000'000'000}};
constexpr Ms walk_ttl{60'000};

void write_numbers(Store& store, int from, int to) {
  for (int i = from; i < to; ++i) store.set(std::to_string(i), "value", walk_ttl, walk_time);
}

/// Walks the store, and calls `between` after each step. Returns the bands in which each key was yielded.
std::map<int, std::vector<unsigned>> bands_of_keys(Store& store, const std::function<void()>& between) {
  std::map<int, std::vector<unsigned>> bands;
  UseOrder order;
  for (bool is_done = false; !is_done; between()) {
    std::vector<Walked> some;
    is_done = store.walk_by_use(order, 1, walk_time, some);
    for (const Walked& each : some) bands[std::stoi(std::string{each.block->key()})].push_back(each.band);
  }
  return bands;
}

}  // namespace

TEST_CASE("a walk by use yields every value once, the most recently used first") {
  const Eviction eviction = GENERATE(Eviction::lru, Eviction::sieve);
  Store store{{.capacity_bytes = 8 << 20, .shards = 4, .eviction = eviction}, Origin{1}};
  write_numbers(store, 0, 4'000);
  static_cast<void>(store.get("0", walk_time));
  store.erase("1", walk_time);
  store.set("2", "expired", Ms{1}, walk_time - Ms{1});
  store.set("3", "value", walk_ttl, walk_time + Ms{5});
  const auto bands = bands_of_keys(store, [] {});
  CHECK(bands.size() == 3'998);
  CHECK(bands.at(0) == std::vector{0U});
  int misplaced = 0;
  for (int i = 4; i < 4'000; ++i) {
    const int expected = (3'999 - i) / 500;
    misplaced += bands.at(i).size() != 1 || std::abs(static_cast<int>(bands.at(i)[0]) - expected) > 1;
  }
  CHECK(misplaced == 0);
}

TEST_CASE("a walk by use misses no value that is read meanwhile, while the index grows") {
  Store store{{.capacity_bytes = 8 << 20, .shards = 2}, Origin{1}};
  write_numbers(store, 0, 2'000);
  int step = 0;
  const auto bands = bands_of_keys(store, [&] {
    for (int i = 0; i < 20; ++i) static_cast<void>(store.get(std::to_string(step * 20 + i), walk_time));
    write_numbers(store, 2'000 + step * 20, 2'020 + step * 20);
    ++step;
  });
  CHECK(std::distance(bands.begin(), bands.lower_bound(2'000)) == 2'000);
  CHECK(std::all_of(bands.lower_bound(2'000), bands.end(),
                    [](const auto& key) { return key.second.back() == 0; }));
}

TEST_CASE("a full store has spare room only while it holds entries that it does not own") {
  Store store{{.capacity_bytes = 8 << 20, .capacity_entries = 200, .shards = 1}, Origin{1}};
  store.share_keys(
      std::make_shared<const Owners>(std::vector<Owners::Member>{{Origin{1}}, {Origin{2}}}, Origin{1}, 1));
  write_numbers(store, 0, 200);
  CHECK(store.has_spare_room(store.hash("new")));
  for (int i = 0; i < 200; ++i) store.keep_spare(store.hash(std::to_string(i)));
  CHECK(store.has_spare_room(store.hash("new")));  // The copies are protected, but exceed their sixth.
  store.share_keys(std::make_shared<const Owners>(std::vector<Owners::Member>{{Origin{1}}}, Origin{1}, 1));
  for (int i = 0; i < 200; ++i) store.own(store.hash(std::to_string(i)));
  CHECK_FALSE(store.has_spare_room(store.hash("new")));
  for (int i = 0; i < 100; ++i) store.disown(store.hash(std::to_string(i)));
  CHECK(store.has_spare_room(store.hash("new")));
}

TEST_CASE("an entry that is offered or kept as a spare is not evicted as a copy while the owners change") {
  const auto owners = [](std::vector<Owners::Member> members) {
    return std::make_shared<const Owners>(std::move(members), Origin{1}, 1);
  };
  const auto with_joiner = owners({{Origin{1}}, {Origin{2}}});
  const std::string cause = GENERATE("offered back", "handed over", "kept as a spare");
  INFO(cause);
  Store store{{.capacity_bytes = 8 << 20, .capacity_entries = 200, .shards = 1}, Origin{1}};
  store.share_keys(cause == "handed over" ? with_joiner : owners({{Origin{1}}}));
  write_numbers(store, 0, 200);
  store.share_keys(with_joiner);
  for (int i = 0; i < 200; ++i) {
    const KeyHash hash = store.hash(std::to_string(i));
    cause == "kept as a spare" ? store.keep_spare(hash) : store.own(hash);
  }
  // Half of the keys belong to the joiner. As copies they would exceed their sixth, and count as spare room.
  CHECK_FALSE(store.has_spare_room(store.hash("new")));

  // The joiner never asks for them, and the review corrects their marks.
  for (Ms later{0}; later < Ms{10'000}; later += Ms{100}) store.sweep(1'000, walk_time + later);
  CHECK(store.has_spare_room(store.hash("new")));
}

TEST_CASE("an entry that was handed over in the last band is the first to be evicted") {
  Store store{{.capacity_bytes = 8 << 20, .capacity_entries = 50, .shards = 1}, Origin{1}};
  write_numbers(store, 0, 50);
  store.own(store.hash("49"), UseOrder::bands - 1, true);
  write_numbers(store, 50, 51);
  CHECK_FALSE(store.get("49", walk_time));
  CHECK(store.get("0", walk_time));
}

TEST_CASE("the date that a neighbour's offer gives an entry is not reported as a read") {
  Store store{{.capacity_bytes = 8 << 20, .shards = 1}, Origin{1}};
  write_numbers(store, 0, 50);
  store.own(store.hash("7"), 0, true);
  store.own(store.hash("8"), 0, true);
  REQUIRE(store.get("8", walk_time));
  CHECK(store.collect_hits() == std::vector{store.hash("8")});
}

TEST_CASE("a neighbour's offer of an idle copy does not age an entry that was used here since") {
  Store store{{.capacity_bytes = 8 << 20, .capacity_entries = 50, .shards = 1}, Origin{1}};
  write_numbers(store, 0, 50);
  store.own(store.hash("49"), UseOrder::bands - 1);
  write_numbers(store, 50, 90);
  CHECK(store.get("49", walk_time));
}

}  // namespace geolru::crdt
