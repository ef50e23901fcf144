// Unread entries age faster than those that were read, unless the region is a standby or reads them late.
#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt::aging_test {

constexpr Origin self{7}, east{1}, neighbour{2};
constexpr Ms hour{3'600'000};
constexpr int room = 2'048;

enum class Keys : std::uint8_t { without_owners, all_owned, divided };

/// A store that is full of entries that were all read. Each write of another region takes `pace` ms.
struct Full {
  Store store;
  const Owners owners;
  int now = 0, pace = 2, next_key = 0;
  Strings old, arrived;

  explicit Full(Keys kind, Eviction eviction = Eviction::lru, std::size_t shards = 1)
      : store{{.capacity_entries = room, .shards = shards, .eviction = eviction}, self},
        owners{{{self, 1}, {neighbour, 1}}, self, kind == Keys::divided ? 1U : 2U} {
    if (kind != Keys::without_owners) store.share_keys(std::make_shared<const Owners>(owners));
    while (std::ssize(old) < room) old.push_back(write_here());
  }
  std::string new_key(bool is_owned = true) {
    for (;;) {
      std::string key = "k" + std::to_string(next_key++);
      if (owners.owns(store.hash(key)) == is_owned) return key;
    }
  }
  std::string write_here() {
    std::string key = new_key();
    store.set(key, "v", hour, at(now));
    read(key);
    return key;
  }
  bool read(const std::string& key) {
    if (store.get(key, at(now))) return true;
    store.note_miss(store.hash(key));
    return false;
  }
  void arrive(bool is_load = false) {
    Write write = put_of(arrived.emplace_back(new_key()), "v", hlc(now += pace), east);
    if (is_load) write.meta.as_of = hlc(now - 1);
    deliver(store, write, at(now), {.is_from_afar = true});
  }
  long held(std::span<const std::string> keys) {
    return std::ranges::count_if(keys, [&](const auto& key) { return store.ttl(key, at(now)).has_value(); });
  }

  /// For eight turnovers, makes one own write for each four arrivals, and reads one in `share` of the arrivals
  /// half a turnover late. Returns the percentage of hits among the second half of those reads.
  int read_late(int share, bool are_loads) {
    constexpr int count = 8 * room, delay = room * 2 / 5;
    int reads = 0, hits = 0;
    for (int i = 0; i < count; ++i) {
      arrive(are_loads);
      if (i % 4 == 0) write_here();
      if (i < delay || i % share != 0) continue;
      const bool is_hit = read(arrived[i - delay]);
      reads += i >= count / 2 ? 1 : 0;
      hits += i >= count / 2 && is_hit ? 1 : 0;
    }
    return 100 * hits / reads;
  }
};

TEST_CASE("aging: a region that uses its cache keeps its entries for several turnovers", "[aging]") {
  const Keys kind = GENERATE(Keys::all_owned, Keys::divided);
  const std::size_t shards = GENERATE(1, 4);
  CAPTURE(kind, shards);
  Full full{kind, Eviction::lru, shards};
  for (int i = 0; i < 3 * room; ++i) {
    full.arrive();
    if (i % 16 == 0) full.write_here();
  }
  CHECK(full.held(std::span{full.old}.last(room / 2)) >= room / 2 * 9 / 10);
}

TEST_CASE("aging: reads of idle entries show that a region is in use", "[aging]") {
  Full full{GENERATE(Keys::without_owners, Keys::all_owned)};
  for (int i = 0; i < 3 * room; ++i) {
    full.arrive();
    if (i % 16 == 0) full.read(full.old[room - 1 - i / 16]);
  }
  CHECK(full.held(full.old) >= room * 3 / 4);
}

TEST_CASE("aging: a standby holds the latest writes after two turnovers, despite a health check", "[aging]") {
  const Keys kind = GENERATE(Keys::without_owners, Keys::all_owned, Keys::divided);
  const Eviction eviction = GENERATE(Eviction::lru, Eviction::sieve);
  const std::size_t shards = GENERATE(1, 4);
  CAPTURE(kind, eviction, shards);
  Full full{kind, eviction, shards};
  for (int i = 0; i < 2 * room; ++i) {
    full.arrive();
    if (i % 50 == 0) full.read(full.old.back());
  }
  // SIEVE takes an unread entry whenever its hand comes by, however new that is.
  CHECK(full.held(std::span{full.arrived}.last(500)) >= (eviction == Eviction::lru ? 490 : 300));
  if (eviction == Eviction::lru) CHECK(full.read(full.old.back()));
}

TEST_CASE("aging: remote writes never displace the entries that are read all the time", "[aging]") {
  const Keys kind = GENERATE(Keys::without_owners, Keys::all_owned, Keys::divided);
  const Eviction eviction = GENERATE(Eviction::lru, Eviction::sieve);
  const std::size_t shards = GENERATE(1, 4);
  CAPTURE(kind, eviction, shards);
  Full full{kind, eviction, shards};
  const auto hot = std::span{full.old}.last(200);
  for (int i = 0; i < 2 * room; ++i) {
    if (i % 50 == 0) std::ranges::for_each(hot, [&](const std::string& key) { full.read(key); });
    full.arrive();
  }
  CHECK(full.held(hot) >= (eviction == Eviction::lru ? 200 : 150));
}

TEST_CASE("aging: a burst does not make a standby", "[aging]") {
  Full full{GENERATE(Keys::without_owners, Keys::all_owned)};
  full.pace = 0;
  for (int i = 0; i < 3 * room; ++i) full.arrive();
  CHECK(full.held(full.old) >= room * 3 / 4);
}

TEST_CASE("aging: a region that makes many late reads keeps the unread entries", "[aging]") {
  CHECK(Full{Keys::without_owners}.read_late(5, false) >= 90);
  CHECK(Full{Keys::all_owned}.read_late(5, true) >= 90);
  CHECK(Full{Keys::divided}.read_late(5, true) >= 90);
}

TEST_CASE("aging: few late reads count only for values that may have no source", "[aging]") {
  CHECK(Full{Keys::all_owned}.read_late(50, false) >= 95);
  CHECK(Full{Keys::all_owned}.read_late(50, true) <= 5);
  CHECK(Full{Keys::divided}.read_late(50, false) <= 5);
}

TEST_CASE("aging: without owners, first reads of a node's own writes are no late reads", "[aging]") {
  Full full{Keys::without_owners};
  Strings written;
  for (int i = 0; i < room; ++i) full.store.set(written.emplace_back(full.new_key()), "v", hour, at(0));
  for (const std::string& key : written) full.read(key);
  for (int i = 0; i < room / 2; ++i) full.arrive();
  CHECK(full.held(written) >= room * 3 / 4);
}

TEST_CASE("aging: values that are handed over or reported do not end a standby", "[aging]") {
  Full full{Keys::divided};
  for (int i = 0; i < 2 * room; ++i) full.arrive();
  for (ScanPoint point; !full.store.protect_owned(point, room);) {
  }
  for (const std::string& key : full.arrived)
    static_cast<void>(full.store.note_read_elsewhere(full.store.hash(key)));
  for (int i = 0; i < room / 4; ++i) {
    const Write handed = put_of(full.new_key(), "v", hlc(full.now), east);
    deliver(full.store, stub_of(handed), at(full.now));
    REQUIRE(full.store.revive(handed.incoming(), {.is_missed = true}, at(full.now)) == Applied::stored);
  }
  for (int i = 0; i < room / 2; ++i) full.arrive();
  CHECK(full.held(std::span{full.arrived}.last(500)) >= 490);
}

TEST_CASE("aging: large unread values displace each other, and not the small entries that are read",
          "[aging]") {
  Store store{{.capacity_bytes = 8 << 20, .shards = 16}, self};
  store.share_keys(std::make_shared<const Owners>(std::vector<Owners::Member>{{self, 1}}, self, 2));
  const std::string page(200'000, 'p');
  int misses = 0;
  for (int i = 0; i < 10 * room; ++i) {
    if (i % 100 == 0)
      deliver(store, put_of("page" + std::to_string(i), page, hlc(i), east), at(i), {.is_from_afar = true});
    const std::string key = "row" + std::to_string(i % room);
    if (store.get(key, at(i))) continue;
    store.set(key, std::string(1'000, 'r'), hour, at(i));
    misses += i >= room ? 1 : 0;
  }
  CHECK(misses <= room / 100);
}

TEST_CASE("aging: a value that follows its record from afar is unread, unless it replaces a read one",
          "[aging]") {
  Full full{Keys::all_owned};
  full.pace = 0;
  const Strings keys{full.old.back(), full.new_key()};
  for (const std::string& key : keys) {
    const Write write = put_of(key, "large", hlc(1), east);
    deliver(full.store, stub_of(write), at(1), {.is_from_afar = true});
    REQUIRE(full.store.revive(write.incoming(), {.is_from_afar = true}, at(1)) == Applied::stored);
  }
  for (int i = 0; i < room; ++i) full.arrive();
  CHECK(full.store.ttl(keys[0], at(1)));
  CHECK_FALSE(full.store.ttl(keys[1], at(1)));
}

TEST_CASE("aging: own writes that a neighbour owns displace few entries", "[aging]") {
  Full full{Keys::divided};
  full.now += 5'000;
  for (int i = 0; i < 1'000; ++i) full.store.set(full.new_key(false), "v", hour, at(full.now));
  CHECK(full.held(full.old) >= room * 9 / 10);
}

}  // namespace geolru::crdt::aging_test
