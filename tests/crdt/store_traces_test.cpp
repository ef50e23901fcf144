// Evictions that leave a fingerprint in place of a stub, while young stubs exceed their budget.
#include <memory>
#include <string>
#include <vector>

#include "tests/crdt/support.hpp"
#include "tests/support/catch.hpp"

namespace geolru::crdt {
namespace {

/// A store of 200 entries and 100 stubs. With one new key every 5 ms, an entry lives for a second.
struct Flooded {
  static constexpr Origin self{7}, east{1};
  static constexpr Ms ttl{3'600'000};

  Store store{{.capacity_bytes = 1 << 20,
               .capacity_entries = 200,
               .max_ttl = ttl,
               .retained_for = ttl,
               .shards = 1,
               .stub_slots = 100,
               .reserve_bytes = 1 << 20},
              self};
  std::int64_t now = 0;
  std::vector<Hlc> stamps;

  static std::string key(std::size_t number) { return "key" + std::to_string(number); }
  void write(std::size_t keys, std::int64_t pause = 5) {
    for (std::size_t i = 0; i < keys; ++i) {
      if (now / 100 != (now + pause) / 100) store.sweep(64, at(now + pause));
      now += pause;
      stamps.push_back(store.set(key(stamps.size()), "v", ttl, at(now)).stamp.hlc);
    }
  }
  /// Returns the number of the latest key that was evicted.
  std::size_t last_evicted() {
    std::size_t number = stamps.size() - 1;
    while (store.get_unused(key(number), at(now))) --number;
    return number;
  }
  bool has_stub(std::size_t number) { return store.peek(store.hash(key(number))).has_value(); }
  bool has_trace(std::size_t number) { return store.has_fingerprint(store.hash(key(number))); }
  Hlc horizon() { return find_stamp(store.gc_horizons(), self); }
};

TEST_CASE_METHOD(Flooded, "traces: evictions leave stubs until young stubs exceed their budget", "[traces]") {
  write(290);
  CHECK(has_stub(last_evicted()));
  CHECK(horizon().is_zero());
  write(200);
  const std::size_t stubs = store.stats().stubs;
  write(200);
  CHECK(store.stats().stubs == stubs);
  CHECK_FALSE(has_stub(last_evicted()));
  CHECK(has_trace(last_evicted()));
  CHECK(store.wanted(store.hash(key(last_evicted())), at(now)) == Version{});
  CHECK(store.stub_pressure().level == StubPressure::Level::flooded);
  CHECK(store.check().empty());
}

TEST_CASE_METHOD(Flooded, "traces: a GC horizon covers every write that has no stub", "[traces]") {
  write(500);
  for (int round = 0; round < 100; ++round) {
    write(3);
    REQUIRE(has_trace(last_evicted()));
    REQUIRE(horizon() >= stamps[last_evicted()]);
  }
  // So the older value of a peer that is behind the horizon is not served.
  const std::string gone = key(last_evicted());
  deliver(store, put_of(gone, "old", hlc(1), east), at(now), {.unsafe_up_to = horizon()});
  CHECK_FALSE(value_at(store, gone, at(now)));
}

TEST_CASE_METHOD(Flooded, "traces: the GC horizon rises in steps", "[traces]") {
  write(500);
  const std::uint64_t revision = store.gc_horizons_revision();
  write(256);  // 1,280 ms
  CHECK(store.gc_horizons_revision() - revision >= 9);
  CHECK(store.gc_horizons_revision() - revision <= 11);
}

TEST_CASE_METHOD(Flooded, "traces: a write that a peer has not acknowledged leaves a stub", "[traces]") {
  write(600);
  const std::size_t acknowledged = GENERATE(550, 560);
  store.keep_unacknowledged(std::make_shared<const Stamps>(Stamps{{self, stamps[acknowledged]}}));
  write(400);
  CHECK(has_trace(acknowledged));
  CHECK(horizon() == stamps[acknowledged]);
  for (std::size_t number = acknowledged + 1; number < stamps.size(); ++number) REQUIRE(has_stub(number));
}

TEST_CASE_METHOD(Flooded, "traces: a write that a link has yet to send keeps its stub and value",
                 "[traces]") {
  write(600);
  store.keep_unsent(std::vector{Streamed{.next = store.head(0), .next_large = store.head(0)}});
  write(400);
  const std::optional<Outgoing> unsent = store.show(store.hash(key(600)));
  REQUIRE(unsent);
  CHECK(unsent->block);
  CHECK(last_evicted() > 600);
}

TEST_CASE_METHOD(Flooded, "traces: no GC horizon comes near enough to keep a new load from being stored",
                 "[traces]") {
  const std::int64_t peer_ahead_by = GENERATE(0, 450);
  write(500);
  for (int round = 0; round < 60; ++round) {
    store.clock().lift(hlc(now + peer_ahead_by));
    write(20, 1 + round % 30 / 6);
    const std::string loaded = "load" + std::to_string(round);
    REQUIRE(store.finish_load(store.begin_load(loaded, at(now)), loaded, "v", ttl, at(now)));
  }
  CHECK_FALSE(horizon().is_zero());
}

TEST_CASE_METHOD(Flooded, "traces: a slow load is stored unless a write of its key came and was forgotten",
                 "[traces][load]") {
  write(500);
  Load slow = store.begin_load("slow", at(now));
  Load overwritten = store.begin_load("overwritten", at(now));
  store.set("overwritten", "new", ttl, at(now));
  write(400);
  REQUIRE(horizon() > slow.as_of());
  REQUIRE_FALSE(store.peek(store.hash("overwritten")));
  CHECK(store.finish_load(std::move(slow), "slow", "v", ttl, at(now)));
  CHECK_FALSE(store.finish_load(std::move(overwritten), "overwritten", "old", ttl, at(now)));
}

TEST_CASE_METHOD(Flooded, "traces: they displace the stubs during a flood, and stubs return after it",
                 "[traces]") {
  write(500);
  for (int second = 0; second < 25; ++second) {
    write(200);
    REQUIRE(has_trace(last_evicted()));
  }
  CHECK(store.stats().stubs == 0);
  CHECK(horizon() >= stamps[last_evicted()]);
  write(60, 500);
  CHECK(has_stub(last_evicted()));
}

TEST_CASE_METHOD(Flooded, "traces: few other keys match, and none that has a stub", "[traces]") {
  write(5'000);
  std::size_t matches = 0;
  for (std::size_t number = 10'000; number < 30'000; ++number) matches += has_trace(number) ? 1 : 0;
  CHECK(matches < 10);
  const std::size_t erased = last_evicted();
  store.erase(key(erased), at(now));
  CHECK_FALSE(has_trace(erased));
}

TEST_CASE_METHOD(Flooded, "traces: their filter counts against the capacity, and goes when its keys expire",
                 "[traces]") {
  constexpr std::size_t filter_bytes = (1 << 20) / 64;
  write(600);
  const auto bytes_when_idle_for = [&](std::int64_t ms) {
    store.clear(at(now));
    for (int i = 0; i < 100; ++i) store.sweep(1'000, at(now + ms + i));
    return store.stats().bytes;
  };
  CHECK(bytes_when_idle_for(20'000) > filter_bytes);
  const std::size_t with_filter = store.stats().bytes;
  CHECK(bytes_when_idle_for(2 * ttl.count()) + filter_bytes <= with_filter);
  CHECK(store.check().empty());
}

}  // namespace
}  // namespace geolru::crdt
