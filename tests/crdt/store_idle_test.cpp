// Entries that were read once and have been idle since make way for new writes.
#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

constexpr Origin self{7}, east{1};
constexpr Ms hour{3'600'000};
constexpr int room = 2'048;

/// A store that is full of entries that were all read at time 0.
struct Full {
  Store store;
  const Owners owners{{{self, 1}, {east, 1}}, self, 1};
  int now = 0;

  Full(Eviction eviction, std::size_t shards, bool shares_keys)
      : store{{.capacity_entries = room, .shards = shards, .eviction = eviction}, self} {
    if (shares_keys) store.share_keys(std::make_shared<const Owners>(owners));
    for (const std::string& key : keys("old", room, true)) {
      store.set(key, "v", hour, at(0));
      static_cast<void>(store.get(key, at(0)));
    }
  }
  Strings keys(const std::string& prefix, std::size_t count, bool are_kept_here) const {
    Strings found;
    for (int i = 0; found.size() < count; ++i) {
      const std::string key = prefix + std::to_string(i);
      if (owners.owns(store.hash(key)) == are_kept_here) found.push_back(key);
    }
    return found;
  }
  /// Lets time pass, in which the keys `hot` are read.
  void wait(int ms, const Strings& hot = {}) {
    for (const int end = now + ms; now < end; now += 100) {
      store.sweep(1'024, at(now));
      for (const std::string& key : hot) static_cast<void>(store.get(key, at(now)));
    }
  }
  void arrive(const Strings& keys) {
    for (const std::string& key : keys)
      deliver(store, put_of(key, "v", hlc(now), east), at(now), {.is_from_afar = true});
  }
  long held(const Strings& keys) {
    return std::ranges::count_if(keys, [&](const auto& key) { return store.ttl(key, at(now)).has_value(); });
  }
};

TEST_CASE("idle: writes of other nodes displace idle entries, and not those in use", "[idle]") {
  const Eviction eviction = GENERATE(Eviction::lru, Eviction::sieve);
  const std::size_t shards = GENERATE(1, 4);
  const bool shares_keys = GENERATE(false, true);
  CAPTURE(eviction, shards, shares_keys);
  Full full{eviction, shards, shares_keys};
  const Strings hot = full.keys("old", 200, true);
  full.wait(3'000, hot);
  const Strings fresh = full.keys("new", 500, true);
  full.arrive(fresh);
  // SIEVE takes an unread entry whenever its hand comes by, however new that is.
  CHECK(full.held(fresh) >= (eviction == Eviction::lru ? 490 : 300));
  CHECK(full.held(hot) >= (eviction == Eviction::lru ? 200 : 150));
}

TEST_CASE("idle: a node that misses what it had read keeps its entries in a flood", "[idle]") {
  Full full{Eviction::lru, 1, false};
  const Strings used = full.keys("old", room, true);
  full.wait(3'000);
  full.arrive(full.keys("first", 200, true));
  for (const std::string& key : used) {
    if (full.held({key}) != 0) continue;
    full.store.set(key, "loaded again", hour, at(full.now));
    REQUIRE(full.store.get(key, at(full.now)));
  }
  const long before = full.held(used);
  full.wait(3'000);
  full.arrive(full.keys("second", 200, true));
  CHECK(full.held(used) >= before - 50);
}

TEST_CASE("idle: own writes that a neighbour keeps displace few idle entries", "[idle]") {
  Full full{Eviction::lru, 1, true};
  full.wait(5'000);
  for (const std::string& key : full.keys("written", 1'000, false))
    full.store.set(key, "v", hour, at(full.now));
  CHECK(full.held(full.keys("old", room, true)) >= room * 9 / 10);
}

}  // namespace
}  // namespace geolru::crdt
