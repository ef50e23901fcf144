// Eviction from shards that are large enough for a cutoff.
#include "crdt/shard/cutoff.hpp"

#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

struct Large {
  static constexpr int room = 8'192;
  static constexpr Origin self{1};
  static constexpr Ms hour{3'600'000};

  static std::string key(int number) { return std::to_string(number); }
  /// Ten keys are written in each millisecond.
  [[nodiscard]] WallMs now() const { return at(written / 10); }
  void write(int count, Ms ttl = hour) {
    for (const int end = written + count; written < end; ++written) store.set(key(written), "v", ttl, now());
  }
  int held(int first, int end) {
    int count = 0;
    for (int i = first; i < end; ++i) count += store.ttl(key(i), now()) ? 1 : 0;
    return count;
  }
  void share_keys() {
    store.share_keys(
        std::make_shared<Owners>(std::vector<Owners::Member>{{self}, {Origin{2}}, {Origin{3}}}, self, 2));
  }

  Store store{{.capacity_entries = room, .shards = 2}, self};
  int written = 0;
};

TEST_CASE_METHOD(Large, "cutoff: new keys displace only the oldest entries, and all of those", "[eviction]") {
  for (int round = 0; round < 4; ++round) {
    write(2 * room + 500);
    CHECK(held(written - room * 2 / 3, written) == room * 2 / 3);
    CHECK(held(0, written - room * 3 / 2) == 0);
  }
  CHECK(store.check().empty());
}

TEST_CASE_METHOD(Large, "cutoff: keys that are read stay through a flood", "[eviction]") {
  if (GENERATE(false, true)) share_keys();
  for (write(room / 4); written < 4 * room; write(room / 10)) {
    for (int i = 0; i < room / 4; ++i) REQUIRE(store.get(key(i), now()));
  }
}

TEST_CASE_METHOD(Large, "cutoff: entries that were all read in one tick still go first", "[eviction]") {
  write(2 * room);
  for (int i = 0; i < written; ++i) static_cast<void>(store.get(key(i), now()));
  write(room / 2);
  CHECK(held(2 * room, written) == room / 2);
  CHECK(store.stats().live <= room);
}

TEST_CASE_METHOD(Large, "cutoff: unread copies go long before owned entries", "[eviction]") {
  share_keys();
  write(4 * room);
  // The node owns two thirds of the keys, so those fill it if the copies stay only briefly.
  CHECK(held(written - room, written - room * 3 / 10) < room * 7 / 10 * 69 / 100);
  CHECK(held(written - room * 6 / 5, written - room) > room / 5 * 62 / 100);
}

TEST_CASE("cutoff: many small keys in use stay through a flood of a few large values", "[eviction]") {
  Store store{{.capacity_bytes = 16 << 20}, Large::self};
  for (int i = 0; i < 4'000; ++i) store.set(Large::key(i), std::string(200, 'v'), Large::hour, at(0));
  for (int page = 1; page <= 600; ++page) {
    store.set(Large::key(-page), std::string(100'000, 'v'), Large::hour, at(0));
    for (int i = 0; page % 12 == 0 && i < 4'000; ++i) REQUIRE(store.get(Large::key(i), at(0)));
  }
}

TEST_CASE("cutoff: a few short TTLs leave hardly any expired entry among the live ones", "[eviction]") {
  constexpr int room = 65'536, all = 3 * room;
  Store store{{.capacity_entries = room, .replicated = false, .shards = 2}, Large::self};
  for (int i = 0; i < all; ++i) store.set(Large::key(i), "v", i % 50 == 0 ? Ms{1} : Large::hour, at(i / 10));
  CHECK(all / 50 - store.stats().expirations < room / 400);
}

TEST_CASE("cutoff: the hand skips an entry as often as its link says, while readers find it", "[eviction]") {
  Index index;
  BlockRef block{Block::make("key", "v")};
  const Index::Cell cell = index.insert(Place{}, block.get());
  const unsigned skips = GENERATE(0, 1, 2, 3);
  cell.set_skips(skips);
  std::array<Index::Cell, Index::cells_of(1)> cells;
  for (unsigned pass = 0; pass < 6; ++pass) {
    CHECK(Index::look_up(index.probe_for(Place{}), Place{}, "key") == block.get());
    CHECK(index.gather_due(0, cells.data()) == (pass < skips ? 0 : 1));
  }
  CHECK(cells.front() == cell);
}

}  // namespace
}  // namespace geolru::crdt
