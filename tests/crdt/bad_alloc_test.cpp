#include <new>
#include <tuple>

#include "crdt/store/store_read.hpp"
#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"
#include "tests/support/failing_allocations.hpp"

namespace geolru::crdt {
namespace {

using test::frees_visibly;
using test::throws_when_failing;

constexpr Origin self{7};
constexpr Origin east{1};
constexpr Ms ttl{3'600'000};

/// The state of a store, as far as a user could tell.
std::map<KeyHash, std::pair<Stamp, bool>> seen_of(Store& store) {
  std::map<KeyHash, std::pair<Stamp, bool>> seen;
  store.for_each([&](const Outgoing& held) { seen[held.meta.hash] = {held.meta.stamp, bool{held.block}}; });
  return seen;
}

TEST_CASE("memory: no stub is lost where a bucket cannot be made, grown, split or joined", "[memory]") {
  const Arena::Owned arena{Arena::make(0)};  // on the heap
  StubTable table{*arena};
  const auto stays = [](const auto&) { return false; };
  const auto stub_at = [](std::uint64_t i) { return Stub{.place = Place{mix(i)}, .stamp = Hlc{i * i}}; };
  for (std::uint64_t i = 0; i < 600; ++i) {
    for (long nth = 0; throws_when_failing(nth, [&] { table.put(table.prepare(stub_at(i)), stub_at(i)); });
         ++nth) {
      table.sift(Place{}, Hlc{~std::uint64_t{0}}, stays);
      REQUIRE(table.size() == i);
      REQUIRE(table.is_sound());
    }
  }
  for (std::uint64_t i = 0; i < 600; ++i) {
    const StubTable::Spot spot = table.locate(stub_at(i).place);
    REQUIRE((spot.is_taken && table.at(spot) == stub_at(i)));
    REQUIRE_FALSE(throws_when_failing(static_cast<long>(i % 5), [&] { table.erase(spot); }));
    REQUIRE(table.is_sound());
  }
}

/// Makes a call with each of its allocations failing in turn, until none does.
template <typename Call>
void fail_each_allocation(Store& store, Call call) {
  for (long nth = 0;; ++nth) {
    const auto before = seen_of(store);
    const auto life_and_gc_horizons = std::pair{store.self(), store.gc_horizons()};
    const bool has_thrown = throws_when_failing(nth, call);
    INFO("allocation " << nth);
    REQUIRE(store.check() == "");
    if (!has_thrown) return;
    REQUIRE(seen_of(store) == before);
    REQUIRE(std::pair{store.self(), store.gc_horizons()} == life_and_gc_horizons);
    REQUIRE(nth < 100);
  }
}

TEST_CASE("memory: a call for which there is none throws, and nothing has changed", "[memory]") {
  for (std::uint64_t seed = 0; seed < 30; ++seed) {
    INFO("seed " << seed);
    Random random{seed};
    Store store{{.capacity_bytes = 40 * 1024, .shards = 1 + seed % 2, .stub_age_min = Ms{0}}, self};
    for (int step = 0; step < 200; ++step) {
      const std::int64_t now = 1'000 + step;
      const std::string key = std::to_string(random.below(120));
      const std::string value(random.below(400), 'v');
      switch (random.below(12)) {
        case 0:
          fail_each_allocation(store, [&] { store.erase(key, at(now)); });
          break;
        case 1: {
          const Write write = put_of(key, value, hlc(now), Origin{1 + random.below(50)});
          fail_each_allocation(store, [&] { deliver(store, write, at(now)); });
          break;
        }
        case 2: {
          const Write write = erase_of(key, hlc(now), east);
          fail_each_allocation(store, [&] { deliver(store, write, at(now)); });
          break;
        }
        case 3:
          fail_each_allocation(store, [&] {
            (void)store.finish_load(store.begin_load(key, at(now)), key, value, ttl, at(now));
          });
          break;
        case 4:
          fail_each_allocation(store, [&] { store.clear(at(now)); });
          break;
        case 5:
          if (const auto held = store.peek(store.hash(key)))
            fail_each_allocation(store, [&] { store.revive({held->meta, true, key, value}, {}, at(now)); });
          break;
        case 6: {
          const Write write = put_of(key, value, hlc(now), east);
          fail_each_allocation(store, [&] { deliver(store, write, at(now), {.confirms = Confirming{1}}); });
          if (random.one_in(2)) store.end_confirming();
          break;
        }
        case 7:
          fail_each_allocation(store, [&] { store.sweep(100, at(now)); });
          break;
        case 8:
          fail_each_allocation(store, [&] {
            Scan scan = store.begin_scan({});
            std::vector<Outgoing> sent;
            store.scan(scan, 1 << 20, at(now), sent);
          });
          break;
        default:
          fail_each_allocation(store, [&] { store.set(key, value, ttl, at(now)); });
          break;
      }
    }
  }
}

TEST_CASE("memory: a write for which the system has no pages throws, and nothing has changed", "[memory]") {
  std::optional<Store> store;
  for (long nth = 0; throws_when_failing(nth, [&] { store.emplace(one_shard(), self); });)
    REQUIRE(++nth < 100);
  // In a slab, in a slot of pages, and mapped by itself.
  for (const std::size_t bytes : {100, 100'000, 1'000'000}) {
    const std::string value(bytes, 'v');
    const auto set = [&] { store->set("k", value, ttl, at(0)); };
    const std::size_t resident = store->stats().resident_bytes;
    REQUIRE(throws_when_failing(0, set));
    REQUIRE(store->stats().resident_bytes == resident);
    fail_each_allocation(*store, set);
  }
  // The index grows into mapped tables, and then in steps.
  for (std::size_t i = 1; i < 20'000; ++i) {
    for (long nth = 0; throws_when_failing(nth, [&] { store->set(std::to_string(i), "v", ttl, at(0)); });
         ++nth) {
      REQUIRE(store->stats().live == i);
      REQUIRE(store->check() == "");
    }
  }
}

TEST_CASE("memory: a call of the engine for which there is none throws, and nothing has changed",
          "[memory]") {
  Store store{{.capacity_bytes = 256 * 1024, .shards = 4}, self};
  const RingCursor begin = cursor_now(store);
  for (int i = 0; i < 100; ++i) store.set(std::to_string(i), "v", ttl, at(1'000));
  fail_each_allocation(store, [&] {
    RingCursor cursor = begin;
    return drained(store, cursor, Changes::own);
  });
  fail_each_allocation(store, [&] {
    RingCursor cursor;
    return store.end_scan(store.begin_scan({}), cursor);
  });
  fail_each_allocation(store, [&] { return store.origins_held(); });
  fail_each_allocation(
      store, [&] { store.adopt_gc_horizons({{east, hlc(1)}, {Origin{2}, hlc(2)}, {Origin{3}, hlc(3)}}); });
  fail_each_allocation(store, [&] { return store.gc_horizons(); });
  fail_each_allocation(store, [&] { return cursor_now(store); });
  fail_each_allocation(store, [&] { return store.visited(store.begin_scan({}, {.heads = {1}})); });
  fail_each_allocation(store, [&] {
    AuditSums sums{.range = {.up_to = hlc(2'000)}};
    AuditList list{.range = sums.range, .parts = {0}, .most = 10};
    return store.resume(sums, 1 << 20) && store.resume(list, 1 << 20);
  });
  fail_each_allocation(store, [&] { return store.fingerprint({}, {{self, hlc(2'000)}}, 1); });
  // This call works in steps, and goes on after the last that it made.
  ScanPoint point;
  for (long nth = 0;
       throws_when_failing(nth, [&] { return store.drop_unconfirmed(hlc(2'000), {}, point, 1 << 20); });
       ++nth)
    REQUIRE(store.check() == "");
  CHECK(store.stats().live == 0);
  fail_each_allocation(store, [&] { store.begin_from_nothing(Origin{8}, at(0)); });
  CHECK(seen_of(store).empty());
}

TEST_CASE("memory: a read needs none, of an entry, of a stub or of an unknown key", "[memory]") {
  Store store{{.capacity_bytes = 256 * 1024, .shards = 4}, self};
  store.set("entry", "v", ttl, at(0));
  store.erase("stub", at(0));
  const std::string key = GENERATE("entry", "stub", "unknown");
  const KeyHash hash = store.hash(key);
  CHECK_FALSE(throws_when_failing(0, [&] {
    const auto held = store.peek(hash);
    store.prepare_writes({&hash, 1});
    return std::tuple{store.get(key, at(0)),
                      store.get_unused(key, at(0)),
                      store.give(hash, at(0)),
                      store.ttl(key, at(0)),
                      store.explain(key, at(0)),
                      held && store.serves(*held, at(0)),
                      store.wanted(hash, at(0)),
                      store.may_be_wanted(hash, at(0)),
                      store.awaits(hash, {}, at(0)),
                      store.orphan_summary(self, {}),
                      store.newest(self),
                      store.stats()};
  }));
  CHECK(test::allocations_failed == 0);
  fail_each_allocation(store, [&] { return store.find_or_begin_load(key, {}, at(0)); });
}

TEST_CASE("memory: a store takes new settings, frees and ends without any", "[memory]") {
  std::optional<Store> store{std::in_place, one_shard(), self};
  for (int i = 0; i < 1'000; ++i) store->set(std::to_string(i % 500), "v", ttl, at(0));
  const Write write = put_of("k", "v", hlc(0), east);
  deliver(*store, write, at(0), {.confirms = store->begin_confirming()});
  const auto owners =
      std::make_shared<const Owners>(std::vector<Owners::Member>{{self, 1}, {east, 1}}, self, 1);
  const auto closed = std::make_shared<const Stamps>(Stamps{{east, hlc(0)}});
  REQUIRE_FALSE(throws_when_failing(0, [&] {
    store->share_keys(owners);
    store->keep_uncovered(closed);
    store->void_loads(write.meta);
    store->new_incarnation(Origin{8});
    store->end_confirming();
    store->free_retired();
  }));
  CHECK(store->check() == "");
  CHECK(store->stats().live == 501);
  CHECK_FALSE(throws_when_failing(0, [&] { store.reset(); }));
}

TEST_CASE("memory: a value that compaction cannot move stays", "[memory]") {
  constexpr std::size_t count = 6'500;
  Store store{{.capacity_bytes = 32 << 20}, self};
  // Each size lies in areas of its own, so that a block moves to a new slab.
  const auto value_of = [](std::size_t i) { return std::string(1'000 + i, 'v'); };
  for (std::size_t i = 0; i < count; ++i) store.set(std::to_string(i), value_of(i), ttl, at(0));
  for (std::size_t i = 0; i < count; i += 2) store.erase(std::to_string(i), at(0));
  // These fit the capacity, but not beside slabs that are half used.
  const std::string large(60'000, 'l');
  for (int i = 0; i < 200; ++i) {
    CAPTURE(i);
    const std::string key = "large" + std::to_string(i);
    for (long nth = 0; throws_when_failing(nth, [&] { store.set(key, large, ttl, at(0)); }); ++nth)
      REQUIRE_FALSE(store.peek(store.hash(key)));
    throws_when_failing(0, [&] { store.sweep(1'000, at(0)); });
    if (i % 10 == 9) REQUIRE(store.check() == "");
  }
  CHECK(store.stats().evictions == 0);
  for (std::size_t i = 1; i < count; i += 2)
    REQUIRE(value_at(store, std::to_string(i), at(0)) == value_of(i));
}

TEST_CASE("memory: no origin is dropped without its floor where there is none", "[memory]") {
  Store store{one_shard(), self};
  for (std::uint64_t i = 0; i < limits::origins_per_shard_max; ++i)
    deliver(store, erase_of(std::to_string(i), hlc(5), Origin{1'000 + i}), at(10));
  const PriorityOf priority_of = [](Origin) { return RetentionPriority::stranger; };
  for (long nth = 0; throws_when_failing(nth, [&] { return store.evict_origins(priority_of); }); ++nth)
    REQUIRE(store.stats().stubs == limits::origins_per_shard_max);
  CHECK(store.gc_horizons() == Stamps{{Origin::others, hlc(5)}});
  CHECK(store.check() == "");
}

TEST_CASE("memory: the end of a resync passes over no entry where there is none", "[memory]") {
  Store store{one_shard(), self};
  for (int i = 0; i < 3'000; ++i) store.set(std::to_string(i), "v", ttl, at(0));
  ScanPoint point;
  long nth = 0;
  while (throws_when_failing(nth, [&] { return store.drop_unconfirmed(hlc(1), {}, point, 1 << 20); })) ++nth;
  CHECK(nth > 0);
  CHECK(store.stats().live == 0);
}

TEST_CASE("memory: a link is lost where there was none for a stub, and an older version came back",
          "[memory]") {
  Store store{{.capacity_bytes = 40 * 1024}, self};
  const Stamp older = store.set("k", "older", ttl, at(0)).stamp;
  RingCursor cursor = cursor_now(store);
  store.set("k", "newer", Ms{1}, at(0));
  REQUIRE_FALSE(throws_when_failing(0, [&] { store.sweep(100, at(1)); }));
  REQUIRE(deliver(store, stub_of(put_of("k", "older", older.hlc, self)), at(1)) == Applied::stubbed);
  CHECK(drained(store, cursor, Changes::own, Drained::lost).empty());
}

TEST_CASE("memory: entries and tables that a reader may look at stay as they are until it is done",
          "[memory]") {
  Store store{{.shards = 1}, self};
  const std::string value(100, 'v');
  for (const char* const key : {"overwritten", "erased", "moved"}) store.set(key, value, ttl, at(0));
  frees_visibly = true;
  {
    const EpochDomain::Guard reading = store.begin_reading();
    const auto find = [&](std::string_view key) {
      return store.find(reading, key, store.prepare(reading, key), at(0));
    };
    const Block* const overwritten = find("overwritten");
    const Block* const erased = find("erased");
    const Store::Lookup moved = store.prepare(reading, "moved");
    store.set("overwritten", "another", ttl, at(0));
    store.erase("erased", at(0));
    for (int i = 0; i < 5'000; ++i) store.set(std::to_string(i), "", ttl, at(0));  // the table grows
    for (const Block* const seen : {overwritten, erased}) {
      REQUIRE(seen->value() == value);
      REQUIRE(seen->expires() == at(0) + ttl);
    }
    REQUIRE(store.find(reading, "moved", moved, at(0))->value() == value);
    REQUIRE(find("overwritten")->value() == "another");
  }
  frees_visibly = false;
}

}  // namespace
}  // namespace geolru::crdt
