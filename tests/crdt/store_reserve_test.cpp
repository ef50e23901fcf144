// The reserve: stubs that peers have not acknowledged, and values that links have not sent.
#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

constexpr Origin self{7}, east{1}, dead{2};
constexpr Ms hour{3'600'000};
constexpr Hlc all{~std::uint64_t{0}};

std::shared_ptr<const Stamps> shared(Stamps stamps) { return std::make_shared<Stamps>(std::move(stamps)); }

/// Erases `count` keys, 100 a millisecond from `from` on, and checks the bounds on the way.
void erase_many(Store& store, int count, int from) {
  for (int i = 0; i < count; ++i) {
    store.erase("gone " + std::to_string(from) + ' ' + std::to_string(i), at(from + i / 100));
    if (i % 500 != 0) continue;
    const StoreStats stats = store.stats();
    REQUIRE(stats.bytes <= stats.capacity_bytes);
    REQUIRE(stats.reserve_bytes <= store.options().reserve_bytes);
  }
}

TEST_CASE("reserve: unacknowledged stubs stay beyond the capacity until they are acknowledged", "[reserve]") {
  const std::size_t shards = GENERATE(1, 4);
  Store store{{.capacity_bytes = 128 << 10, .shards = shards, .reserve_bytes = 4 << 20}, self};
  store.keep_unacknowledged(shared({}));
  for (int i = 0; i < 100; ++i) store.set(std::to_string(i), std::string(100, 'v'), hour, at(0));
  erase_many(store, 30'000, 1);
  CHECK(store.gc_horizons().empty());
  CHECK(store.stats().stubs == 30'000);
  CHECK(store.stats().live == 100);
  CHECK(store.stats().reserve_bytes > 128 << 10);
  CHECK(store.check() == "");

  store.keep_unacknowledged(shared({{self, hlc(200)}}));
  for (int ms = 400; ms < 1'000; ms += 100) store.sweep(100'000, at(ms));
  CHECK(find_stamp(store.gc_horizons(), self) <= hlc(200));
  CHECK(store.stats().stubs >= 10'000);
  CHECK(store.stats().stubs <= 12'000);

  store.keep_unacknowledged(shared({{self, all}}));
  for (int ms = 1'000; ms < 2'000; ms += 100) store.sweep(100'000, at(ms));
  CHECK(store.stats().reserve_bytes == 0);
  CHECK(store.stats().live == 100);
  CHECK(store.check() == "");
}

TEST_CASE("reserve: a store that begins from nothing bounds its stubs at once", "[reserve]") {
  Store store{{.shards = 1, .stub_slots = 2, .stub_age_min = Ms{0}, .reserve_bytes = 4 << 10}, self};
  store.keep_unacknowledged(shared({}));
  erase_many(store, 100, 0);
  store.sweep(100, at(1'000));
  store.erase("last", at(1'000));
  store.begin_from_nothing(dead, at(2'000));
  for (int i = 0; i < 20; ++i) store.erase(std::to_string(i), at(2'000 + 10 * i));
  CHECK(store.stats().stubs <= 3);
}

TEST_CASE("reserve: old unacknowledged stubs displace no more values than the stub budget does",
          "[reserve]") {
  Store store{{.capacity_bytes = 256 << 10, .shards = 1, .reserve_bytes = 4 << 20}, self};
  store.keep_unacknowledged(shared({}));
  for (int i = 0; i < 1'200; ++i) store.set(std::to_string(i), std::string(100, 'v'), hour, at(0));
  for (int i = 0; i < 10'000; ++i) store.erase("gone " + std::to_string(i), at(100 * i));
  CHECK(store.gc_horizons().empty());
  CHECK(store.stats().live == 1'200);
  CHECK(store.stats().reserve_bytes > 0);
}

TEST_CASE("reserve: it is not used while acknowledged stubs can go", "[reserve]") {
  Store store{{.capacity_bytes = 128 << 10, .shards = 1, .reserve_bytes = 4 << 20}, self};
  store.keep_unacknowledged(shared({{self, all}}));
  erase_many(store, 10'000, 0);
  // The first write of its origin in this shard is older than stubs that are forgotten already.
  deliver(store, erase_of("relayed", hlc(1), east), at(100));
  erase_many(store, 10'000, 100);
  CHECK(store.stats().reserve_bytes == 0);
  CHECK(store.stats().stubs_dropped > 10'000);
  CHECK(store.peek(store.hash("relayed")));
  CHECK(find_stamp(store.gc_horizons(), east).is_zero());
}

/// A store without a reserve, which keeps sessions, and whose peers have acknowledged nothing.
struct CutOff {
  CutOff() {
    store.keep_uncovered(shared({{self, all}}));
    store.keep_unacknowledged(shared({}));
  }
  static StoreOptions options() {
    StoreOptions made{.shards = 1, .stub_slots = 200, .stub_age_min = Ms{0}};
    made.key_rules.add("session", KeyRule::none);
    return made;
  }
  Store store{options(), self};
};

TEST_CASE_METHOD(CutOff, "reserve: the stubs that may have ended a kept value outlast all ordinary ones",
                 "[reserve]") {
  store.erase("session ended", at(0));
  store.set("session expired", "v", Ms{1}, at(0));
  store.set("session large", std::string(limits::whole_value_bytes_max + 1, 'v'), Ms{1}, at(0));
  store.erase({}, store.hash("keyless"), at(0));
  store.erase_tag(store.tag("user"), at(0));
  store.erase("page", at(0));
  store.sweep(100'000, at(5));
  REQUIRE(store.stats().live == 0);
  erase_many(store, 3'000, 10);
  CHECK_FALSE(store.peek(store.hash("page")));
  for (const char* key : {"session ended", "session expired", "session large", "keyless"})
    CHECK(store.peek(store.hash(key)));
  CHECK(store.peek(tag_hash(store.tag("user"))));
  CHECK(store.kept_horizons().empty());
  CHECK(store.check() == "");

  store.keep_unacknowledged(shared({{self, hlc(8)}}));
  erase_many(store, 3'000, 100);
  CHECK_FALSE(store.peek(store.hash("session ended")));
  CHECK(find_stamp(store.kept_horizons(), self).ms() == at(0));
}

TEST_CASE_METHOD(CutOff, "reserve: when guarded stubs fill it, they go too, and the kept horizon covers them",
                 "[reserve]") {
  for (int i = 0; i < 1'000; ++i) store.erase("session" + std::to_string(i), at(i));
  CHECK(store.stats().stubs <= 200);
  const Hlc horizon = find_stamp(store.kept_horizons(), self);
  for (int i = 0; i < 1'000; ++i)
    CHECK(store.peek(store.hash("session" + std::to_string(i))).has_value() == (hlc(i) > horizon));
}

TEST_CASE("reserve: when it is full the oldest stubs go, but not the last writes of a dead node",
          "[reserve]") {
  const std::size_t reserve = GENERATE(0, 100'000);
  Store store{{.capacity_bytes = 128 << 10, .shards = 1, .reserve_bytes = reserve}, self};
  store.keep_uncovered(shared({{self, all}}));
  store.keep_unacknowledged(shared({}));
  deliver(store, erase_of("last words", hlc(0), dead), at(0));
  erase_many(store, 30'000, 1);
  CHECK_FALSE(store.peek(store.hash("gone 1 0")));
  CHECK(store.peek(store.hash("gone 1 27000")));
  CHECK(store.stats().reserve_bytes >= reserve * 3 / 4);
  CHECK(store.peek(store.hash("last words")));
  CHECK(find_stamp(store.gc_horizons(), dead).is_zero());
  CHECK(store.check() == "");
}

/// A store with room for ten values, and one link that has sent nothing yet.
struct Streaming {
  Store store{{.capacity_entries = 10, .shards = 1, .reserve_bytes = 128 << 10}, self};
  RingCursor cursor = cursor_now(store);

  Streaming() { tell(); }
  void tell() { store.keep_unsent(std::vector<Streamed>{{cursor.next[0], cursor.next[0]}}); }
  void write(int count, std::size_t bytes = 10) {
    for (int i = 0; i < count; ++i) store.set(std::to_string(i), std::string(bytes, 'v'), hour, at(0));
  }
  static long values_in(const std::vector<Outgoing>& records) {
    return std::ranges::count_if(records, [](const Outgoing& each) { return bool{each.block}; });
  }
};

TEST_CASE_METHOD(Streaming, "reserve: evicted values are sent, and then freed", "[reserve]") {
  write(100);
  CHECK(store.stats().live == 10);
  CHECK_FALSE(value_at(store, "0", at(0)));
  CHECK(store.has_unsent_values());
  CHECK(store.give(store.hash("0"), at(0)));
  CHECK(values_in(scanned(store, {}, at(0))) == 100);
  CHECK(values_in(drained(store, cursor, Changes::own)) == 100);
  CHECK(store.check() == "");
  tell();
  CHECK(store.stats().reserve_bytes == 0);
  CHECK_FALSE(store.has_unsent_values());
  store.set("one more", "v", hour, at(0));  // Evicts a value that was sent.
  CHECK(store.stats().reserve_bytes == 0);
}

TEST_CASE_METHOD(Streaming, "reserve: a value that is turned away is still relayed", "[reserve]") {
  write(10);
  for (int i = 0; i < 10; ++i) REQUIRE(value_at(store, std::to_string(i), at(0)));
  deliver(store, put_of("not relayed", "v", hlc(1), east), at(1));
  CHECK(store.stats().reserve_bytes == 0);
  deliver(store, put_of("relayed", "v", hlc(2), east), at(2), {.relay = true});
  CHECK(store.stats().turned_away == 2);
  CHECK(keys_of(drained(store, cursor, Changes::own_and_relayed)).back() == "relayed");
}

TEST_CASE_METHOD(Streaming, "reserve: when it is full the oldest values go", "[reserve]") {
  write(300, 1'000);
  CHECK(store.stats().reserve_bytes <= 128 << 10);
  CHECK_FALSE(store.show(store.hash("0"))->block);
  CHECK(store.show(store.hash("250"))->block);
  CHECK(store.check() == "");
}

TEST_CASE("reserve: stubs and values each leave the other an eighth", "[reserve]") {
  using enum Reserve::For;
  const auto [first, second] = GENERATE(std::pair{stubs, values}, std::pair{values, stubs});
  Reserve reserve{800};
  CHECK(reserve.take(700, first));
  CHECK_FALSE(reserve.take(1, first));
  CHECK(reserve.must_drop_values(100, second) == (first == values));
  CHECK(reserve.take(100, second));
  CHECK_FALSE(reserve.take(1, second));
}

TEST_CASE_METHOD(Streaming, "reserve: a value that was replaced, ended or doubted is not sent", "[reserve]") {
  write(11);
  REQUIRE(store.give(store.hash("0"), at(0)));
  WallMs now = at(1);
  SECTION("overwritten by a write without its value") {
    deliver(store, stub_of(put_of("0", "new", hlc(1), east)), now);
  }
  SECTION("overwritten by a value that is evicted in turn") {
    deliver(store, put_of("0", "new", hlc(1), east), now);
    for (int i = 0; i < 10; ++i) store.set("more " + std::to_string(i), "v", hour, now);
  }
  SECTION("cleared") { store.clear(now); }
  SECTION("expired") { now += hour; }
  SECTION("not confirmed by a resync") {
    ScanPoint from;
    Store::Dropped dropped;
    REQUIRE(store.drop_unconfirmed(hlc(1), {}, from, 100'000, &dropped));
    CHECK(dropped.values == 10);
  }
  CHECK_FALSE(store.give(store.hash("0"), now));
  CHECK(store.check() == "");
}

}  // namespace
}  // namespace geolru::crdt
