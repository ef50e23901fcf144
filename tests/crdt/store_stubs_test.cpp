#include <algorithm>
#include <set>

#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

constexpr Origin self{7};
constexpr Origin east{1};
constexpr Ms ttl{3'600'000};

/// Forgets stubs of any age.
StoreOptions forgetful(std::uint64_t secret = 0) {
  return {.capacity_entries = 20,
          .max_ttl = Ms{3'600'000},
          .retained_for = Ms{3'600'000},
          .placement_secret = secret,
          .shards = 1,
          .stub_slots = 1'000,
          .stub_age_min = Ms{0}};
}

/// What was sent, whatever the order.
std::set<std::pair<KeyHash, Stamp>> set_of(const std::vector<Outgoing>& sent) {
  std::set<std::pair<KeyHash, Stamp>> set;
  for (const Outgoing& each : sent) set.insert({each.meta.hash, each.meta.stamp});
  return set;
}

/// The same happens to two stores, in which keys lie elsewhere.
struct Twins {
  explicit Twins(std::uint64_t seed) : random{seed} {}

  void step() {
    now += random.one_in(3) ? 1 : 0;
    const std::string key = std::to_string(random.below(80));
    const std::uint64_t what = random.below(40);
    const std::uint64_t chance = random.next();
    const auto held = one.peek(one.hash(key));
    for (Store* store : {&one, &two}) {
      Random same{chance};
      if (what < 16) {
        store->set(key, "v", same.one_in(4) ? Ms{20} : ttl, at(now));
      } else if (what < 20) {
        store->erase(key, at(now));
      } else if (what < 30) {
        arrive(*store, key, same);
      } else if (what < 32) {
        (void)store->finish_load(store->begin_load(key, at(now)), key, "loaded", ttl, at(now));
      } else if (what < 36) {
        fetch(*store, key, held);
      } else if (what < 39) {
        store->sweep(200, at(now));
      } else if (same.one_in(20)) {
        store->clear(at(now));
      }
    }
    agree(key);
  }

  /// A write of another origin, seldom in order.
  void arrive(Store& store, const std::string& key, Random& same) const {
    const Hlc when =
        hlc(now - static_cast<std::int64_t>(same.below(50)), static_cast<std::uint16_t>(same.below(99)));
    Write write = put_of(key, "theirs", when, Origin{1 + same.below(3)}, Ms{1'000 << same.below(4)});
    if (same.one_in(4)) write = erase_of(key, when, write.meta.stamp.origin);
    if (same.one_in(4)) write.meta.as_of = Hlc{when.raw - same.below(1 << 20)};
    if (same.one_in(3)) write = stub_of(write);
    deliver(store, write, at(now), {.unsafe_up_to = same.one_in(9) ? when : Hlc{}, .relay = same.one_in(2)});
  }

  void fetch(Store& store, const std::string& key, const std::optional<Outgoing>& held) const {
    if (held) (void)store.revive({held->meta, true, key, "fetched"}, {.is_missed = true}, at(now));
  }

  void agree(const std::string& key) {
    const KeyHash hash = one.hash(key);
    REQUIRE(one.wanted(hash, at(now)) == two.wanted(hash, at(now)));
    REQUIRE(one.may_be_wanted(hash, at(now)) == two.may_be_wanted(hash, at(now)));
    REQUIRE(bool{one.get(key, at(now))} == bool{two.get(key, at(now))});
    const Explanation mine = one.explain(key, at(now));
    const Explanation other = two.explain(key, at(now));
    REQUIRE(mine.state == other.state);
    if (mine.state == Explanation::State::absent) REQUIRE(mine.absence == other.absence);
    REQUIRE(mine.provenance == other.provenance);
    REQUIRE(mine.arrived_after == other.arrived_after);
  }

  void agree_in_all() {
    // Which of the values that were cleared have gone so far depends on where they lie.
    for (Store* store : {&one, &two}) store->sweep(2'000, at(now));
    const auto mine = held_by(one);
    const auto other = held_by(two);
    REQUIRE(std::ranges::equal(mine, other, [](const auto& a, const auto& b) {
      return a.first == b.first && a.second.live == b.second.live &&
             a.second.meta.stamp == b.second.meta.stamp && a.second.meta.as_of == b.second.meta.as_of &&
             a.second.meta.ttl_ms == b.second.meta.ttl_ms && a.second.meta.deleted == b.second.meta.deleted;
    }));
    const StoreStats stats = one.stats();
    REQUIRE(stats.stubs == two.stats().stubs);
    REQUIRE(stats.horizon == two.stats().horizon);
    Stamps above, up_to;
    for (const Origin origin : {Origin{1}, Origin{2}, Origin{3}, self}) {
      raise_stamp(above, origin, hlc(now - static_cast<std::int64_t>(random.below(500))));
      raise_stamp(up_to, origin, hlc(now - static_cast<std::int64_t>(random.below(300))));
      const Hlc closed = find_stamp(above, origin);
      REQUIRE(one.orphan_summary(origin, closed).newest == two.orphan_summary(origin, closed).newest);
    }
    REQUIRE(one.fingerprint(above, up_to, 5) == two.fingerprint(above, up_to, 5));
    ScanFilter filter{.watermarks = above};
    if (random.one_in(2)) filter.resync_up_to = hlc(now - static_cast<std::int64_t>(random.below(500)));
    REQUIRE(set_of(scanned(one, filter, at(now))) == set_of(scanned(two, filter, at(now))));
  }

  Random random;
  Store one{forgetful(1), self};
  Store two{forgetful(2), self};
  std::int64_t now = 1'000;
};

TEST_CASE("stubs: an old one that comes is forgotten at once, though there is room for it", "[stubs]") {
  Store store{forgetful(), self};
  for (int i = 0; i < 1'020; ++i) store.erase(std::to_string(i), at(i));
  const std::size_t stubs = store.stats().stubs;
  REQUIRE(stubs < 990);
  deliver(store, erase_of("old", hlc(1), east), at(2'000));
  CHECK(find_stamp(store.gc_horizons(), east) == hlc(1));
  CHECK(store.stats().stubs == stubs);
}

TEST_CASE("stubs: a store answers alike wherever its keys lie", "[stubs]") {
  for (std::uint64_t seed = 0; seed < 60; ++seed) {
    INFO("seed " << seed);
    Twins twins{seed};
    for (int step = 0; step < 400; ++step) {
      twins.step();
      if (step % 25 == 0) twins.agree_in_all();
    }
    REQUIRE(twins.one.stats().stubs > 0);
    twins.now += 3'601'000;  // past the retention of it all
    for (Store* store : {&twins.one, &twins.two}) {
      for (int i = 0; i < 5; ++i) store->sweep(200, at(twins.now));
      REQUIRE(held_by(*store).empty());
    }
    REQUIRE(twins.one.check().empty());
  }
}

TEST_CASE("stubs: an older version does not come back over one", "[stubs]") {
  Store store{forgetful(), self};
  deliver(store, erase_of("k", hlc(5), east), at(5));
  deliver(store, erase_of("other", hlc(6), east), at(6));
  REQUIRE(deliver(store, put_of("k", "old", hlc(4), Origin{2}), at(6)) == Applied::unchanged);
  REQUIRE(deliver(store, put_of("k", "new", hlc(5), Origin{2}), at(6)) == Applied::stored);
  REQUIRE(value_at(store, "k", at(6)) == "new");
  REQUIRE(store.stats().stubs == 1);
}

/// A store that has evicted so much that stubs were dropped.
StoreStats after_evictions(std::size_t capacity, Ms age_min, int per_ms, Ms time) {
  Store store{{.capacity_bytes = capacity, .stub_age_min = age_min}, self};
  const std::string value(1'000, 'v');
  for (int ms = 0; ms < time.count(); ++ms) {
    for (int i = 0; i < per_ms; ++i) {
      store.set(std::to_string(ms * per_ms + i), value, ttl, at(ms));
      REQUIRE(store.stats().bytes <= capacity);
    }
  }
  return store.stats();
}

TEST_CASE("stubs: an eighth of the bytes remembers more than 40,000 stubs a MiB", "[stubs]") {
  const std::size_t capacity = 8 << 20;
  const StoreStats stats = after_evictions(capacity, Ms{100}, 5, Ms{20'000});
  REQUIRE(stats.stubs_dropped > 0);
  CHECK(stats.stubs > 40'000);
  // Five a millisecond, less those that still have their values.
  CHECK(at(20'000) - stats.horizon > Ms{9'000});
}

TEST_CASE("stubs: over the budget the oldest goes first", "[stubs]") {
  StoreOptions options = forgetful();
  options.stub_slots = 3;
  Store store{options, self};
  deliver(store, put_of("first", "v", hlc(1), east), at(0), {.relay = true});
  deliver(store, stub_of(put_of("second", "v", hlc(3), east)), at(3));
  deliver(store, stub_of(put_of("third", "v", hlc(4), east)), at(4));
  deliver(store, erase_of("first", hlc(2), east), at(4));
  deliver(store, erase_of("fourth", hlc(5), east), at(5));
  // Stubs are forgotten by the millisecond.
  REQUIRE(store.gc_horizons() == Stamps{{east, hlc(2)}});
  deliver(store, erase_of("fifth", hlc(6), east), at(6));
  REQUIRE(store.gc_horizons() == Stamps{{east, hlc(3)}});
  REQUIRE(store.stats().horizon == at(4));
}

TEST_CASE("stubs: an eighth goes at a time, also in a burst after a quiet day", "[stubs]") {
  constexpr int day = 86'400'000;
  Store store{{.capacity_bytes = 256 << 10, .max_ttl = Ms{2 * day}, .retained_for = Ms{2 * day}, .shards = 1},
              self};
  for (int ms = 0; ms < day; ms += day / 100) store.erase("quiet " + std::to_string(ms), at(ms));
  std::size_t most = 0;
  for (int i = 0; i < 30'000; ++i) {
    store.erase(std::to_string(i), at(day + i / 10));
    const std::size_t stubs = store.stats().stubs;
    most = std::max(most, stubs);
    if (stubs < most * 2 / 3) FAIL(stubs << " of " << most << " are left after " << i);
  }
  CHECK(store.stats().stubs_dropped > 10'000);
  CHECK(store.check() == "");
}

TEST_CASE("floors: without a reserve, unclosed stubs go only when they fill the room", "[stubs]") {
  StoreOptions options = forgetful();
  options.stub_slots = 10;
  Store store{options, self};
  store.keep_uncovered(std::make_shared<Stamps>(Stamps{{self, hlc(1'000)}}));
  const int unclosed = GENERATE(8, 10);
  for (int i = 0; i < unclosed; ++i)
    deliver(store, erase_of("east " + std::to_string(i), hlc(1), east), at(1));
  for (int i = 0; i < 20; ++i) store.erase(std::to_string(i), at(10 + i));
  CHECK(find_stamp(store.gc_horizons(), east) == (unclosed > 8 ? hlc(1) : Hlc{}));
}

TEST_CASE("stubs: those that were closed since go before those that are still unclosed", "[stubs]") {
  constexpr Origin dead{2};
  StoreOptions options = forgetful();
  options.stub_slots = 10;
  Store store{options, self};
  const auto close_east = [&](Hlc up_to) {
    store.keep_uncovered(std::make_shared<Stamps>(Stamps{{east, up_to}, {self, hlc(1'000)}}));
  };
  close_east(hlc(0));
  deliver(store, erase_of("last words", hlc(1), dead), at(1));
  for (int i = 0; i < 4; ++i) deliver(store, erase_of("cut off " + std::to_string(i), hlc(2), east), at(2));
  for (int i = 0; i < 6; ++i) store.erase(std::to_string(i), at(10 + i));
  REQUIRE(store.gc_horizons() == Stamps{{self, hlc(10)}});
  close_east(hlc(2));
  deliver(store, erase_of("more last words", hlc(3), dead), at(20));
  CHECK(store.gc_horizons() == Stamps{{east, hlc(2)}, {self, hlc(10)}});
}

TEST_CASE("stubs: a sweep takes about as many away as it may look at", "[stubs]") {
  Store store{{.max_ttl = ttl, .retained_for = ttl, .shards = 1}, self};
  for (int i = 0; i < 10'000; ++i) store.erase(std::to_string(i), at(0));
  store.sweep(2'000, at(0) + 2 * ttl);
  CHECK(store.stats().stubs <= 8'000);
  CHECK(store.stats().stubs >= 6'000);
}

TEST_CASE("stubs: changes that a link has yet to send are sent, in the newest version", "[stubs]") {
  Store store{forgetful(), self};
  RingCursor cursor = cursor_now(store);
  store.erase("a", at(0));
  store.erase("b", at(0));
  deliver(store, erase_of("c", hlc(0), east), at(0), {.relay = true});
  store.set("b", "again", ttl, at(1));
  auto own = cursor;
  REQUIRE(keys_of(drained(store, own, Changes::own)) == Strings{"stub", "b"});
  REQUIRE(keys_of(drained(store, cursor, Changes::own_and_relayed)) == Strings{"stub", "stub", "b"});
  // What is relayed, though nothing changed here, is queued without a slot.
  deliver(store, erase_of("c", hlc(0), east), at(2), {.relay = true});
  const auto sent = drained(store, cursor, Changes::own_and_relayed);
  REQUIRE(sent.size() == 1);
  REQUIRE(sent[0].meta.hash == store.hash("c"));
}

TEST_CASE("stubs: a key that is erased again and again is mostly sent once, also with many shards",
          "[stubs]") {
  Store store{{.capacity_bytes = 64 << 20, .shards = limits::shards_max}, self};
  RingCursor cursor = cursor_now(store);
  for (int i = 0; i < 10'000; ++i) store.erase(std::to_string(i % 1'000), at(0));
  CHECK(drained(store, cursor, Changes::own).size() < 2'000);
}

TEST_CASE("stubs: a link that has yet to send one that was dropped is lost, others are not", "[stubs]") {
  StoreOptions options = forgetful();
  options.stub_slots = 2;
  Store store{options, self};
  RingCursor relays = cursor_now(store);
  RingCursor own = relays;
  deliver(store, erase_of("a", hlc(0), east), at(0), {.relay = true});
  RingCursor later = cursor_now(store);
  store.erase("b", at(1));
  store.erase("c", at(1));
  store.sweep(100, at(1));
  REQUIRE(store.stats().stubs_dropped == 1);
  REQUIRE(drained(store, relays, Changes::own_and_relayed, Drained::lost).empty());
  REQUIRE(drained(store, own, Changes::own).size() == 2);
  REQUIRE(drained(store, later, Changes::own_and_relayed).size() == 2);
}

TEST_CASE("stubs: a link is lost also where an older version has taken the place of a dropped one",
          "[stubs]") {
  StoreOptions options = forgetful();
  options.stub_slots = 2;
  Store store{options, self};
  RingCursor cursor = cursor_now(store);
  store.erase("k", at(10));
  for (const char* const key : {"a", "b"}) store.erase(key, at(20));
  REQUIRE(deliver(store, put_of("k", "older", hlc(5), east), at(20)) == Applied::stored);
  REQUIRE(drained(store, cursor, Changes::own, Drained::lost).empty());
}

TEST_CASE("stubs: what is overwritten under a walk is sent by it", "[stubs]") {
  Store store{forgetful(), self};
  for (int i = 0; i < 50; ++i) {
    Write write = erase_of(std::to_string(i), hlc(100 + i), east);
    if (i == 40) write.meta.as_of = hlc(10);  // a load that took long
    deliver(store, write, at(200));
  }
  Scan scan = store.begin_scan({});
  std::vector<Outgoing> sent;
  while (sent.size() < 25) REQUIRE_FALSE(store.scan(scan, 1, at(200), sent));
  // Before its turn it is overwritten by one whose place is where the walk has been, of an origin unheard of.
  deliver(store, erase_of("40", hlc(50), Origin{2}), at(200));
  while (!store.scan(scan, 1, at(200), sent)) {
  }
  RingCursor cursor;
  REQUIRE(store.end_scan(std::move(scan), cursor).empty());
  REQUIRE(set_of(sent).size() == 50);
  REQUIRE(set_of(sent).contains({store.hash("40"), Stamp{hlc(50), Origin{2}}}));
}

TEST_CASE("stubs: what a walk has yet to visit is not lost when it gets its value back", "[stubs]") {
  Store store{forgetful(), self};
  for (int i = 0; i < 50; ++i)
    deliver(store, stub_of(put_of(std::to_string(i), "v", hlc(100 + i), east)), at(200));
  Scan scan = store.begin_scan({});
  std::vector<Outgoing> sent;
  while (sent.size() < 25) REQUIRE_FALSE(store.scan(scan, 1, at(200), sent));
  for (const int i : {10, 40}) {
    const Write write = put_of(std::to_string(i), "v", hlc(100 + i), east);
    REQUIRE(store.revive(write.incoming(), {.is_missed = true}, at(200)) == Applied::stored);
  }
  while (!store.scan(scan, 1, at(200), sent)) {
  }
  RingCursor cursor;
  REQUIRE(store.end_scan(std::move(scan), cursor).empty());
  REQUIRE(set_of(sent).size() == 50);
}

TEST_CASE("stubs: what is dropped before a walk comes to it is told", "[stubs]") {
  StoreOptions options = forgetful();
  options.stub_slots = 10;
  Store store{options, self};
  for (int i = 0; i < 10; ++i) deliver(store, erase_of(std::to_string(i), hlc(100 + i), east), at(200));
  Scan scan = store.begin_scan({.watermarks = {{east, hlc(104)}}});
  std::vector<Outgoing> sent;
  REQUIRE_FALSE(store.scan(scan, 1, at(200), sent));
  REQUIRE(sent.size() == 1);
  RingCursor cursor;
  for (int i = 0; i < 6; ++i) store.erase("more" + std::to_string(i), at(201));
  const auto ms_of_east = [](const Stamps& stamps) { return find_stamp(stamps, east).ms(); };
  REQUIRE(ms_of_east(store.gc_horizons()) == at(105));
  for (int i = 0; i < 2; ++i) store.erase("yet more" + std::to_string(i), at(201));
  REQUIRE(ms_of_east(store.end_scan(std::move(scan), cursor)) == at(107));
}

TEST_CASE("stubs: each is kept for its own retention, and hardly longer", "[stubs]") {
  Store store{{.max_ttl = Ms{100'000}, .retained_for = Ms{100'000}, .shards = 1}, self};
  store.erase("first", at(0));
  store.erase("second", at(40'000));
  const auto sweep_at = [&](std::int64_t ms) {
    for (int i = 0; i < 5; ++i) store.sweep(1'000, at(ms));
  };
  sweep_at(101'500);
  REQUIRE_FALSE(store.peek(store.hash("first")));
  REQUIRE(store.peek(store.hash("second")));
  sweep_at(140'999);
  REQUIRE(store.peek(store.hash("second")));
  sweep_at(141'500);
  REQUIRE_FALSE(store.peek(store.hash("second")));
}

TEST_CASE(
    "stubs: one that comes as old as those that were forgotten is forgotten at once, and its origin's floor "
    "rises",
    "[stubs]") {
  StoreOptions options = forgetful();
  options.stub_slots = 2;
  Store store{options, self};
  for (int i = 1; i <= 4; ++i) deliver(store, erase_of(std::to_string(i), hlc(10 * i), east), at(50));
  const Hlc gc_horizon = find_stamp(store.gc_horizons(), east);
  REQUIRE(gc_horizon >= hlc(20));
  const std::uint64_t revision = store.gc_horizons_revision();
  deliver(store, erase_of("old", hlc(10), Origin{2}), at(50));
  REQUIRE_FALSE(store.peek(store.hash("old")));
  REQUIRE(find_stamp(store.gc_horizons(), Origin{2}) >= hlc(10));
  REQUIRE(store.gc_horizons_revision() > revision);
  REQUIRE(store.stats().stubs == 2);
}

TEST_CASE("floors: an entry that is evicted too old to be a stub raises one", "[stubs]") {
  StoreOptions options = forgetful();
  options.stub_slots = 2;
  Store store{options, self};
  deliver(store, put_of("old", "v", hlc(1), east), at(1));
  for (int i = 1; i <= 4; ++i) store.erase(std::to_string(i), at(10 * i));
  for (int i = 0; i < 20; ++i) store.set("new" + std::to_string(i), "v", ttl, at(50));
  REQUIRE_FALSE(store.peek(store.hash("old")));
  REQUIRE(find_stamp(store.gc_horizons(), east) == hlc(1));
}

TEST_CASE("floors: none rises above a close while closed stubs can go", "[stubs]") {
  StoreOptions options = forgetful();
  options.stub_slots = 8;
  Store store{options, self};
  store.keep_uncovered(std::make_shared<Stamps>(Stamps{{east, hlc(1)}, {self, hlc(1'000)}}));
  deliver(store, erase_of("unclosed", hlc(2), east), at(2));
  for (int i = 1; i <= 20; ++i) store.erase(std::to_string(i), at(10 * i));
  REQUIRE(find_stamp(store.gc_horizons(), self) > hlc(2));
  REQUIRE(find_stamp(store.gc_horizons(), east) <= hlc(1));
  REQUIRE(store.peek(store.hash("unclosed")));
}

TEST_CASE("offers: a tail changes only by writes above the close", "[stubs]") {
  Store store{forgetful(), self};
  store.keep_uncovered(std::make_shared<Stamps>(Stamps{{east, hlc(5)}}));
  deliver(store, erase_of("last", hlc(9), east), at(9));
  const OrphanSummary tail = store.orphan_summary(east, hlc(5));
  deliver(store, erase_of("closed", hlc(4), east), at(9));
  REQUIRE(store.orphan_summary(east, hlc(5)) == tail);
  deliver(store, erase_of("unclosed", hlc(6), east), at(9));
  REQUIRE_FALSE(store.orphan_summary(east, hlc(5)) == tail);
}

TEST_CASE("offers: a write changes a tail also where the close has risen over another shard's", "[stubs]") {
  for (int i = 0; i < 32; ++i) {  // so that the keys fall into two shards in every way
    Store store{{.shards = 2}, self};
    const std::string name = std::to_string(i);
    deliver(store, erase_of("last" + name, hlc(9), east), at(9));
    deliver(store, erase_of("early" + name, hlc(6), east), at(9));
    const OrphanSummary sent = store.orphan_summary(east, hlc(5));
    deliver(store, erase_of("missed" + name, hlc(7), east), at(9));
    REQUIRE_FALSE(store.orphan_summary(east, hlc(8)) == sent);
  }
}

TEST_CASE("stubs: as soon as floors have risen those below are as if they had never been", "[stubs]") {
  StoreOptions options = forgetful();
  options.stub_slots = 2'000;
  Store store{options, self};
  int count = 0;
  for (; store.gc_horizons().empty(); ++count)
    deliver(store, erase_of(std::to_string(count), hlc(count), east), at(count));
  const Hlc gc_horizon = find_stamp(store.gc_horizons(), east);
  const auto is_below = [&](const Outgoing& one) { return one.meta.stamp.hlc <= gc_horizon; };
  REQUIRE(gc_horizon >= hlc(200));
  REQUIRE(store.stats().stubs > 1'900);  // most of their buckets have not been gone through
  const std::vector<Outgoing> sent = scanned(store, {.resync_up_to = hlc(10'000)}, at(count));
  REQUIRE(std::ranges::none_of(sent, is_below));
  REQUIRE(held_by(store).size() == sent.size());
  for (int i = 0; i < count; ++i)
    REQUIRE(store.peek(store.hash(std::to_string(i))).has_value() == (hlc(i) > gc_horizon));
  // Any version is news.
  REQUIRE(deliver(store, put_of("100", "v", hlc(50), Origin{2}), at(count)) == Applied::stored);
  REQUIRE(deliver(store, put_of("101", "v", hlc(2'000), Origin{2}), at(count)) == Applied::stored);
  REQUIRE(store.check().empty());
  for (int i = 0; i < 200; ++i) store.sweep(100, at(count));
  REQUIRE(store.stats().stubs == sent.size());
}

}  // namespace
}  // namespace geolru::crdt
